/*
 * kv/write: puts, deletes and range deletes, with their effects on leases and the history, and the
 * sessions that make a write take effect once. It never starts or commits a transaction of the
 * state. May use kv/core, kv/mvcc, kv/lease and kv/access.
 */
#pragma once

#include "store/state/state.h"

/* The most that one entry removes of a range: a number of keys, and the bytes of those keys and
 * their values. The last key may exceed `bytes`. */
struct kv_step {
    uint32_t keys;
    uint64_t bytes;
};

/* The revision of the oldest delete of a range that has keys left to remove; 0: there is none. */
int kv_next_range_delete(struct state *state, uint64_t *ret_revision);

/* Identifies a write of a session. */
struct kv_session_write {
    uint64_t session, number, answered; /* as in Request */
};
