/* history: what was changed lately, a part of the state that only this node has. On the state lane.
 */
#pragma once

#include "store/state/state.h"

/* A change: its revision, and how many others that revision has before it. */
struct change_place {
    uint64_t revision;
    uint32_t number;
};

/*
 * The history of changes, for watches. It belongs to the node: no snapshot, backup or hash has it.
 * A piece of it holds some changes, the last one of this place; what is in it is the caller's. In
 * the open transaction, which then ends the history with its last revision: what is applied without
 * that makes it begin anew at the next start.
 */
void state_add_changes(struct state *state, struct change_place last, const void *data,
                       size_t size);
void state_end_changes(struct state *state, uint64_t last_revision);
/* Nobody needs the changes below this revision any more. */
void state_forget_changes(struct state *state, uint64_t first_revision);
/* From this revision on all changes are known. */
uint64_t state_first_changes(const struct state *state);
/* Visits pieces from the one on that holds the first change at this place or behind it, until the
 * callback returns false. ERROR_COMPACTED: the history begins later. */
typedef bool (*state_visit_changes)(void *data, struct change_place last, const uint8_t *changes,
                                    size_t size);
int state_walk_changes(struct state *state, struct change_place from, state_visit_changes visit,
                       void *data);
