/* This node's IDs, term and applied index. Cheap enough to get for every response. */
#pragma once

#include "service/service.h"

struct service_position {
    uint64_t cluster_id;
    uint64_t member_id; /* as returned by service_public_id() */
    uint64_t term;
    uint64_t leader; /* the leader's ID; 0: no leader is known */
    uint64_t applied;
};

struct service_position service_position(const struct service *service);
/* Returns the IDs of the clusters that this cluster replaces after a recovery or a restore. */
const struct cluster_ids *service_replaced_clusters(const struct service *service);
/* Returns the ID under which etcd's clients know the member `id`. If the member has filled a
 * reservation, that is the reservation's ID. */
uint64_t service_public_id(const struct service *service, uint64_t id);
