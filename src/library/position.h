/* position: the progress of a watch. It filters out changes that a new connection repeats. */
#pragma once

#include "proto/unpack.h"

struct position {
    uint64_t next; /* the first revision that has not arrived completely; 0 if not known yet */
    /* The revision of the last change received. More changes of that revision may follow. */
    uint64_t partly;
    size_t taken; /* how many changes of revision `partly` have arrived */
    /* How many changes of the revision `partly` have arrived on the current connection. */
    size_t seen;
};

/* Prepares for a new connection, on which the watch starts at position->next if that is known. */
void position_resume(struct position *position);
/* Advances the position past the changes in a response. Returns how many of the response's first
 * changes had already arrived on an earlier connection; the caller must skip them. */
size_t position_take(struct position *position, const Raftkv__V1__WatchResponse *answer);
/* When a node ends a watch with an error, it may name the revision at which to resume. This
 * function advances the position to that revision. The revisions that are skipped had no changes of
 * the watched keys. */
void position_skip(struct position *position, uint64_t resume_revision);
