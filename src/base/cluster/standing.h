/* What members need to know of each other after disks were rolled back; see
 * docs/internals/rollbacks.md. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

/* Part of a node's identity. Identity in proto/peer.proto describes the fields. */
struct standing {
    uint64_t last_term, last_index;
    bool accepted;
    uint64_t contradicted;
    uint64_t refused[MEMBERS_MAX]; /* 0: unused */
};
