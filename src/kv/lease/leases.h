/*
 * kv/lease: leases and their lists of keys, as the state stores them. It never expires a lease by
 * itself; the leader proposes a command for that. May use kv/core and kv/mvcc.
 */
#pragma once

#include "cluster/key_lease_ids.h"
#include "kv/mvcc/list.h"

/* A lease as it is stored in the state. The leader keeps track of its remaining time
 * (src/service). */
struct kv_lease {
    uint64_t id;
    uint64_t ttl_ms;
    uint64_t keys;                            /* the number of its keys */
    uint64_t bytes;                           /* the size of its keys and their values */
    uint64_t user;                            /* as in Command */
    uint64_t expires_at, idle_ms, cluster_id; /* as in StoredLease */
    uint64_t granted;                         /* the revision of the grant */
    bool is_key_lease; /* false if a leader before 0.11.0 has generated such an ID by chance */
};
/* Reads the value that the lease clock had at the last checkpoint, or 0 if there was none. */
[[nodiscard]] int kv_read_lease_clock(struct state *state, uint64_t *ret);
/* Visits the keys of a lease in order, until the callback returns false. It may visit keys that a
 * range delete has deleted but not yet removed. */
typedef bool (*kv_visit_key)(void *data, struct bytes key);
[[nodiscard]] int kv_walk_lease_keys(struct state *state, uint64_t lease, kv_visit_key visit,
                                     void *data);
/* Reads at most `count` leases into the caller's array `ret`, in the order of their IDs, starting
 * at the ID `from`. *ret_count is their number. */
[[nodiscard]] int kv_read_leases(struct state *state, uint64_t from, size_t count,
                                 struct kv_lease *ret, size_t *ret_count);
/* Lists at most `count` keys of a lease, starting at `from`. The items have only their keys. The
 * list is empty if the lease does not exist. */
[[nodiscard]] int kv_read_lease_keys(struct state *state, uint64_t lease, struct bytes from,
                                     size_t count, struct kv_list *ret);
