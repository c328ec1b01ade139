/*
 * Adds up versions by prefix, and keeps the largest groups. Keys arrive in order, so the keys of a
 * group are adjacent, and memory depends on the limit rather than on the number of groups.
 */
#pragma once

#include "base/memory.h"
#include "proto/unpack.h"

/* A zeroed structure is not initialized, but may be passed to usage_groups_deinit(). */
struct usage_groups {
    size_t prefix_size, depth, limit;
    uint8_t separator;
    struct buffer name; /* of the current group */
    Raftkv__V1__Usage current, total;
    Raftkv__V1__UsageResponse result;
};

/* The request must be valid, and outlive the groups. */
void usage_groups_init(struct usage_groups *groups, const Raftkv__V1__UsageRequest *request);
/* Returns the counters to which the caller adds a version of this key. */
Raftkv__V1__Usage *usage_groups_select(struct usage_groups *groups, struct bytes key);
/* The result belongs to the groups. */
Raftkv__V1__UsageResponse *usage_groups_finish(struct usage_groups *groups);
void usage_groups_deinit(struct usage_groups *groups);
