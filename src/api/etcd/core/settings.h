/* What the configuration decides about the etcd port. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct etcd_settings {
    uint64_t token_lifetime_ms; /* 0: unlimited */
    bool status_requires_user;
    bool renews_tokens; /* with access_rules */
    bool access_rules;  /* EtcdAccessRules= */
    size_t max_write_bytes;
    size_t max_txn_operations;
    uint64_t progress_ms; /* 0: sooner if the revision has changed */
    uint64_t quota_bytes; /* only to report it; 0: none */
};
