#include "node/storage/timeline.h"

#include <string.h>

void timeline_add(struct timeline *timeline, struct timeline_mark mark, uint64_t resolution) {
    if (timeline->count > 0 && (uint64_t)(mark.time - timeline->opened) < resolution) {
        timeline->marks[timeline->count - 1] = mark;
        return;
    }
    if (timeline->count == TIMELINE_MARKS_MAX) {
        timeline->count /= 2;
        for (size_t i = 0; i < timeline->count; i++)
            timeline->marks[i] = timeline->marks[2 * i + 1];
    }
    timeline->opened = mark.time;
    timeline->marks[timeline->count++] = mark;
}

void timeline_forget(struct timeline *timeline, uint64_t revision) {
    size_t dropped = 0;

    while (dropped < timeline->count && timeline->marks[dropped].revision <= revision)
        dropped++;
    if (dropped == 0)
        return;
    timeline->count -= dropped;
    memmove(timeline->marks, timeline->marks + dropped, timeline->count * sizeof *timeline->marks);
}

uint64_t timeline_revision_at(const struct timeline *timeline, int64_t time) {
    uint64_t revision = 0;

    for (size_t i = 0; i < timeline->count && timeline->marks[i].time <= time; i++)
        revision = timeline->marks[i].revision;
    return revision;
}
