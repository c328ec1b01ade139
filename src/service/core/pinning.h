/*
 * Passes the oldest of the node's pins (kv/mvcc/pins.h) to the state, and lets pins expire. Each
 * job that reads the state or applies entries also passes on the oldest pin. So a separate job is
 * needed only when the state retains compacted history that is no longer pinned.
 */
#pragma once

#include "kv/mvcc/pins.h"
#include "service/service.h"

struct pinning {
    struct kv_pins pins;
    uint64_t retained; /* the oldest pinned revision, as last passed to the state */
    uint64_t check_at; /* host time */
};

/* Whether this node is known to have compacted the revision. */
bool pinning_is_compacted(const struct service *service, uint64_t revision);
/* Sets a pin that expires after this time, or when half of the free disk space has been used up. */
void pinning_set_expiring(struct service *service, struct kv_pin *pin, uint64_t revision,
                          uint64_t milliseconds);

uint64_t pinning_deadline(const struct service *service);
void pinning_tick(struct service *service);
