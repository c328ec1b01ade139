/*
 * kv/write: puts, deletes and range deletes, with their effects on leases and the history, and the
 * sessions that make a write take effect once. It never starts or commits a transaction of the
 * state. May use kv/core, kv/mvcc, kv/lease and kv/access.
 */
#pragma once

#include "store/state/state.h"

/* Limits how much of a range one log entry removes: a number of keys, and the bytes of those keys
 * and their values. The last key may exceed `bytes`. */
struct kv_step {
    uint32_t keys;
    uint64_t bytes;
};

/* Finds the revision of the oldest range delete that still has keys to remove, or 0 if none has. */
[[nodiscard]] int kv_next_range_delete(struct state *state, uint64_t *ret_revision);

/* Identifies a write of a session. */
struct kv_session_write {
    uint64_t session, number, answered; /* as in Request */
};
