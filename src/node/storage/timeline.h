/*
 * timeline: records when this node applied the retained changes, by its monotonic clock. A change
 * may be older than the timeline says, but never younger.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { TIMELINE_MARKS_MAX = 2048 };

struct timeline_mark {
    uint64_t revision; /* all revisions up to this one were applied by `time` */
    int64_t time;      /* host time; may precede the start of the clock */
};

/* The marks are ordered oldest first. A zeroed timeline is empty. */
struct timeline {
    struct timeline_mark marks[TIMELINE_MARKS_MAX];
    size_t count;
    int64_t opened; /* when the last mark was added */
};

/* Adds a mark. Marks that are added within `resolution` milliseconds are combined into one. */
void timeline_add(struct timeline *timeline, struct timeline_mark mark, uint64_t resolution);
/* Drops the marks up to a revision. */
void timeline_forget(struct timeline *timeline, uint64_t revision);
/* The last revision known to have been applied by this time; 0: none. */
uint64_t timeline_revision_at(const struct timeline *timeline, int64_t time);
