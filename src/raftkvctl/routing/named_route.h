/* named_route: applies --cluster= and $RAFTKV_CLUSTER (config/named_clusters.h). A name becomes the
 * equivalent of --config= here, so the rest of routing needs no rule for it. */
#pragma once

#include "raftkvctl/core/invocation.h"

/* If the option or the variable selects a cluster for the command, sets arguments->cluster, and
 * replaces the settings that came from other variables with those of that cluster. Call this before
 * route_resolve(). Returns 0, or an error code with `failure` set. */
[[nodiscard]] int named_route_select(struct arguments *arguments, struct failure *failure);

/* Sets route->cluster if the resolved route leads to a named cluster. That is also the case if the
 * settings come from a parent raftkvctl. */
void named_route_find_name(const struct arguments *arguments, struct route *route);
