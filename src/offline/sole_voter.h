/* What a restore and a recovery have in common. Nobody else includes this. */
#pragma once

#include "offline/offline.h"

static inline void close_state(struct state **state) {
    state_close(*state);
}

static inline void close_log(struct log_store **log) {
    log_store_close(*log);
}

/* Opens the log as the start of a node does, for this state, in a new incarnation. */
int offline_open_log(struct directory *directory, struct state *state, struct log_store **ret,
                     struct log_recovery *ret_recovery, struct failure *failure);

/* Fills the failure with what could not be written. Returns its code. */
int offline_unwritten(const char *path, int error, struct failure *failure);

/* Moves to the start of a backup that is read more than once. */
int offline_rewind_backup(int backup, struct failure *failure);

/* Raises options->last_user_id to the IDs of the users in a chunk of a backup. */
void offline_note_user_ids(struct revision_options *options, const struct snapshot_chunk *chunk);

/*
 * Makes the node the only member of its cluster, as if by an entry with this index and term. The
 * index is above the applied one. The log and the history of watches start after it, so the whole
 * log must have been applied. `securing` is as for kv_begin_cluster().
 */
int offline_make_sole_voter(struct directory *directory, const struct identity *identity,
                            uint64_t index, uint64_t term, struct kv_securing *securing,
                            struct failure *failure);
