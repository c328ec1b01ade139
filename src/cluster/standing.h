/* A standing is the summary of its log that a node sends to other nodes. Members need it after a
 * disk was rolled back to an older state; see docs/internals/repair.md#rolled-back-disks. */
#pragma once

#include <stdint.h>

#include "base/limits.h"

/* The lineage has space for STANDING_TERMS_MAX terms, each of at most 40 bytes. */
enum { STANDING_TERMS_MAX = 48, STANDING_LINEAGE_SIZE = 2048 };

/* Part of a node's identity. Identity in proto/peer.proto describes the fields. */
struct standing {
    uint64_t last_term, last_index;
    bool accepted;
    uint64_t contradicted;
    uint64_t refused[MEMBERS_MAX]; /* 0: unused */
    bool superseded;
    uint64_t commit_index, configuration_index;
    uint32_t member_count, lineage_size;
    uint64_t members[MEMBERS_MAX];
    uint8_t lineage[STANDING_LINEAGE_SIZE];
};
