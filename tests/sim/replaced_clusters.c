#include "replaced_clusters.h"

#include "machine.h"
#include "node/parts.h"
#include "oracle.h"

enum { REPLACED_ID = 0xc1, LIMIT_S = 150 };

/* Returns a follower that is still a member. Another peer would not do, because the leader soon
 * stops contacting a server that it has removed. */
static struct machine *find_follower(const struct machine *leader) {
    const struct configuration *members = member_configuration(leader->node->member);

    for (unsigned i = 1; i <= machine_count; i++)
        if (&machines[i] != leader && machine_up(&machines[i]) &&
            configuration_find(members, machines[i].node->identity.member_id))
            return &machines[i];
    return NULL;
}

static bool has_saved_it(const struct machine *machine) {
    return machine_up(machine) &&
           cluster_ids_have(&machine->node->directory.replaces, REPLACED_ID) &&
           cluster_ids_have(&machine->node->identity.replaces, REPLACED_ID);
}

void replaced_clusters_check(void) {
    uint64_t limit = world_now() + LIMIT_S * (uint64_t)SECOND;
    struct machine *leader = oracle_leader();
    struct machine *follower = leader ? find_follower(leader) : NULL;

    if (!follower)
        return;
    /* The simulator runs no offline tools, so it sets what a recovery would have recorded. */
    cluster_ids_add(&leader->node->identity.replaces, REPLACED_ID);
    machine_crash(follower, "to exchange new hellos");
    machine_start(follower);
    while (!has_saved_it(follower))
        must(world_now() < limit && world_step(), "%s does not learn of a replaced cluster",
             follower->name);
}
