#include "service/core/due.h"

#include <string.h>
#include <sys/param.h>

static void forget_above(struct due *due, uint64_t index) {
    for (size_t i = 0; i < DUE_MARKS; i++)
        due->marks[i].last_index = MIN(due->marks[i].last_index, index);
}

void due_note(struct due *due, const struct member_view *view, uint64_t now) {
    /* In a new term, or after the log has shrunk, only committed entries stay due. A new leader may
     * replace the other entries, and needs time to commit those that it keeps. */
    if (view->term != due->term || view->last_index < due->marks[0].last_index)
        forget_above(due, view->commit_index);
    due->term = view->term;
    if (view->last_index == due->marks[0].last_index)
        return;
    if (now >= due->step_end) {
        memmove(&due->marks[1], &due->marks[0], (DUE_MARKS - 1) * sizeof due->marks[0]);
        due->step_end = now + DUE_STEP_MS;
    }
    due->marks[0].time = now;
    due->marks[0].last_index = view->last_index;
}

uint64_t due_index(const struct due *due, uint64_t now) {
    for (size_t i = 0; i < DUE_MARKS; i++)
        if (due->marks[i].time + DUE_MS <= now)
            return due->marks[i].last_index;
    return 0;
}
