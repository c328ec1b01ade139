/*
 * stage: a state that arrives from elsewhere, chunk by chunk, in a directory of its own beside the
 * current one, and the switch to it. Until the switch the current state knows nothing of it; a
 * crash at any time leaves the one or the other whole, and state_open() removes what `current`
 * does not name. The stage's functions run one at a time, on any lane; state_switch() on the state
 * lane.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "store/state/snapshot.h"
#include "store/state/state.h"

struct stage;

/* Starts a stage, with options and errors as for loader_open(). The header is copied. */
int stage_open(struct stage **ret, const struct state_options *options,
               const struct snapshot_header *header);

/*
 * Takes the next chunk. -EBADMSG with the reason: this is not the chunk expected, or it is damaged;
 * the stage is as before and waits for that chunk. After any other error (-ENOSPC among them) the
 * stage can only be discarded: it is filled without transactions, so nothing is undone. Nothing is
 * durable before stage_finish().
 */
int stage_put_chunk(struct stage *stage, const void *data, size_t size, struct failure *failure);

/* How far it has come: chunks is the sequence number of the next chunk expected (where to resume).
 */
struct stage_position {
    uint64_t chunks;
    uint64_t records;
    uint64_t bytes; /* of keys and values */
    bool complete;  /* the last chunk is there: stage_finish() may be called */
};
void stage_position(const struct stage *stage, struct stage_position *ret);
/* Owned by the stage. */
const struct snapshot_header *stage_header(const struct stage *stage);

/*
 * After the last chunk: makes everything durable, with the header's index and term as applied, its
 * configuration, and its index as the installed one. Takes a while (syncs the whole of it). After
 * an error, with a failure, it can only be discarded.
 */
int stage_finish(struct stage *stage, struct failure *failure);

/* Removes the stage and its directory, unless it was switched to. Takes NULL; returns NULL. */
struct stage *stage_discard(struct stage *stage);

/* loader_make_current() and loader_switch() for a finished stage. The caller discards the stage
 * after success and failure. */
int stage_make_current(struct stage *stage, bool *ret_done);
int state_switch(struct state *state, struct stage *stage, struct failure *failure);
