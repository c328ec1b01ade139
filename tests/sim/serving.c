#include "serving.h"

#include "network.h"
#include "oracle.h"
#include "proto/health.h"
#include "service/condition.h"

enum { LINKS_S = 15 };

const char *serving_obstacle(const struct machine *machine) {
    if (!machine || !machine_up(machine))
        return "it is down";
    return service_refuses(node_service(machine->node), USE_PROBE_LINEARIZABLE)
               ?: service_refuses(node_service(machine->node), USE_PROBE_STALE);
}

bool serving_has_alarm(const struct machine *machine, enum alarm alarm) {
    Raftkv__V1__MemberStatus *status;
    bool is_raised;

    if (!machine->node)
        return false;
    status = service_local_status(node_service(machine->node));
    is_raised = health_has_alarm(status, alarm);
    raftkv__v1__member_status__free_unpacked(status, NULL);
    return is_raised;
}

static const char *find_obstacle(const char **ret_name) {
    const struct machine *leader = oracle_leader();
    const struct configuration *members;
    const char *obstacle = NULL;

    *ret_name = "the cluster";
    if (!leader)
        return "there is no leader";
    members = member_configuration(node_member(leader->node));
    for (size_t i = 0; i < members->count && !obstacle; i++) {
        *ret_name = members->servers[i].name;
        obstacle = serving_obstacle(machine_of_address(members->servers[i].peer_address));
    }
    return obstacle;
}

void serving_check(uint64_t limit) {
    uint64_t end = world_now() + limit;
    const char *name, *obstacle;

    while ((obstacle = find_obstacle(&name))) {
        must(world_now() < end, "%s does not serve after the faults: %s", name, obstacle);
        must(world_step(), "nothing is left to happen");
    }
}

/* Whether all members have links to each other. If not, it returns the names of a pair without a
 * link. */
static bool are_all_linked(const char **ret_from, const char **ret_to) {
    const struct machine *leader = oracle_leader();
    const struct configuration *members;

    *ret_from = "the cluster";
    *ret_to = "a leader";
    if (!leader)
        return false;
    members = member_configuration(node_member(leader->node));
    for (size_t pair = 0; pair < members->count * members->count; pair++) {
        const struct server *from = &members->servers[pair / members->count];
        const struct server *to = &members->servers[pair % members->count];

        *ret_from = from->name;
        *ret_to = to->name;
        if (from != to && !network_delivers(machine_of_address(from->peer_address), to->id))
            return false;
    }
    return true;
}

void serving_check_links(void) {
    uint64_t end = world_now() + LINKS_S * (uint64_t)SECOND;
    const char *from, *to;

    while (!are_all_linked(&from, &to)) {
        must(world_now() < end, "%s is not linked to %s after the faults", from, to);
        must(world_step(), "nothing is left to happen");
    }
}
