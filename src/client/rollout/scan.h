/* Reads a prefix page by page. Functions return as transport_call_checked() does, so that the
 * caller can tolerate a refusal. `revision` is 0 for the latest, which is also used if that
 * revision has been compacted. */
#pragma once

#include "client/core/invocation.h"
#include "client/rollout/version.h"

struct prefix_scan {
    const char *prefix;
    uint64_t revision;
    void (*take)(void *data, const struct raftkv_item *item);
    void *data;
};

int scan_prefix(struct invocation *invocation, struct prefix_scan scan, struct failure *failure);
int scan_version(struct invocation *invocation, const char *prefix, uint64_t revision,
                 struct rollout_version *ret, struct failure *failure);
