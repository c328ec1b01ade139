/*
 * kv/lease: leases and their lists of keys, as the state stores them. It never lets a lease expire;
 * the leader proposes that. May use kv/core and kv/mvcc.
 */
#pragma once

#include "kv/mvcc/list.h"

/* A lease as the state has it: time is the leader's business (src/service). */
struct kv_lease {
    uint64_t id;
    uint64_t ttl_ms;
    uint64_t keys, bytes;                     /* of keys, and of them and their values */
    uint64_t user;                            /* as in Command */
    uint64_t expires_at, idle_ms, cluster_id; /* as in StoredLease */
    uint64_t granted;                         /* the revision of the grant */
};
/* The lease clock at the last checkpoint; 0 before the first. */
int kv_read_lease_clock(struct state *state, uint64_t *ret);
/* The keys of a lease, in their order, until the callback returns false. One that belongs to a
 * deleted range may still be there. */
typedef bool (*kv_visit_key)(void *data, struct bytes key);
int kv_walk_lease_keys(struct state *state, uint64_t lease, kv_visit_key visit, void *data);
/* Leases in the order of their ids, from this one on, at most `count`; returns how many in
 * *ret_count. The last argument is the caller's array. */
int kv_read_leases(struct state *state, uint64_t from, size_t count, struct kv_lease *ret,
                   size_t *ret_count);
/* The keys of a lease that are >= from, at most `count`; the items have nothing else. None when
 * there is no such lease. */
int kv_read_lease_keys(struct state *state, uint64_t lease, struct bytes from, size_t count,
                       struct kv_list *ret);
