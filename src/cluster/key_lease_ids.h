/* 2^32 IDs are for key leases: those that the leader grants for puts with a TTL. The state machine
 * treats them like all other leases. The range has no round number that a program might choose. */
#pragma once

#include <stdint.h>

constexpr uint64_t KEY_LEASE_FIRST = 8927643575517184;

static inline bool is_key_lease_id(uint64_t id) {
    return id - KEY_LEASE_FIRST <= UINT32_MAX;
}
