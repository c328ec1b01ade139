/* Looks up the leases of many keys in one round trip. Each key with a TTL has a lease of its own,
 * and listing all leases would need the permission inspect. */
#pragma once

#include "raftkvctl/compare/key_stream.h"

enum { KNOWN_LEASES_MAX = TRANSPORT_CALLS_MAX };

/* Empty when zeroed. */
struct known_leases {
    uint64_t ids[KNOWN_LEASES_MAX];
    struct lease_identity found[KNOWN_LEASES_MAX];
    size_t count;
};

/* Adds a lease for known_leases_look_up(). Ignores 0, and a lease that has been added before. */
void known_leases_add(struct known_leases *known, uint64_t lease);
/* Returns an exit status. */
[[nodiscard]] int known_leases_look_up(struct known_leases *known, struct invocation *invocation);
/* Returns a lease that has been added and looked up, or NULL if it does not exist or is not visible
 * to the user. */
const struct lease_identity *known_leases_find(const struct known_leases *known, uint64_t lease);
