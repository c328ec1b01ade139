/*
 * Remembers the last index that the log had a few seconds ago. A member that has not applied up to
 * that index is stuck, whatever the cause. The distance between the last and the applied index
 * would not prove that, because it depends on the write rate.
 */
#pragma once

#include "raft/member.h"

enum { DUE_MS = 5000, DUE_STEP_MS = 1000, DUE_MARKS = DUE_MS / DUE_STEP_MS + 2 };

/* Samples of the log's last index over the past few seconds, about one for each DUE_STEP_MS. Valid
 * when zeroed. */
struct due {
    uint64_t term;
    uint64_t step_end; /* host time until which marks[0] is updated in place */
    struct {
        uint64_t time, last_index;
    } marks[DUE_MARKS]; /* the newest first */
};

/* Records where the log ends now. Call it whenever the member's view may have changed. */
void due_note(struct due *due, const struct member_view *view, uint64_t now);
/* The last index that the log had DUE_MS ago, or up to DUE_STEP_MS before that; 0: unknown. */
uint64_t due_index(const struct due *due, uint64_t now);
