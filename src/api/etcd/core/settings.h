/* The settings of the etcd port, taken from the node's configuration. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct etcd_settings {
    uint64_t token_lifetime_ms; /* 0: unlimited */
    bool status_requires_user;
    bool renews_tokens; /* a token's lifetime counts from its last use; only with access_rules */
    bool access_rules;  /* EtcdAccessRules= */
    size_t max_write_bytes;
    size_t max_txn_operations;
    /* The interval between a watch's progress notifications. 0 selects the default interval, which
     * is shorter if the revision has changed since the last notification. */
    uint64_t progress_ms;
    /* The directory in which a snapshot is converted to etcd's format; borrowed. NULL: snapshots
     * have raftkv's format. */
    const char *spool_directory;
    uint64_t reserve_bytes; /* ReserveBytes= */
    uint64_t quota_bytes;   /* reported to clients, but not enforced here; 0: no quota */
};
