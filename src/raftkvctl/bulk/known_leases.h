/* Looks up the leases of many keys in few round trips. Each key with a TTL has a lease of its own.
 */
#pragma once

#include "raftkvctl/bulk/batch.h"

enum { KNOWN_LEASES_CACHED = 1021 };

/* Valid when zeroed. */
struct known_leases {
    struct {
        uint64_t id;
        struct lease_identity found;
    } cache[KNOWN_LEASES_CACHED]; /* of single look-ups */
    unsigned misses;
    struct buffer listed; /* of struct lease_identity, sorted: all leases below `next` */
    uint64_t next;
    bool has_all, may_not_list;
};

/* Like lease_look_up(), but the result may be from an earlier call. */
int known_leases_find(struct known_leases *known, struct invocation *invocation, uint64_t lease,
                      struct lease_identity *ret);
void known_leases_deinit(struct known_leases *known);
