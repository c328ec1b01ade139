/* Reads the keys of a prefix at a revision, page by page. If the revision is 0 or has been
 * compacted, the latest keys are read. Functions return 0, or an error of transport_call_checked().
 * They do not fail the command, so the caller can ignore an error such as PermissionDenied. */
#pragma once

#include "raftkvctl/core/invocation.h"
#include "raftkvctl/rollout/version.h"

struct prefix_scan {
    const char *prefix;
    uint64_t revision;
    void (*take)(void *data, const struct raftkv_item *item);
    void *data;
};

[[nodiscard]] int scan_prefix(struct invocation *invocation, struct prefix_scan scan,
                              struct failure *failure);
[[nodiscard]] int scan_version(struct invocation *invocation, const char *prefix, uint64_t revision,
                               struct rollout_version *ret, struct failure *failure);
