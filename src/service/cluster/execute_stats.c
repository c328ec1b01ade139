/* stats: what this node has counted and measured. The node around the service reads what only its
 * lanes know; then all that ask at the moment are answered. */
#include <stdio.h>

#include "base/check.h"
#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/cluster/cluster.h"
#include "service/core/core.h"

/* ---- what the member counts ---- */

static void add_peers(const struct service *service, struct statistics *statistics) {
    const struct configuration *configuration = member_configuration(service->member);
    uint64_t now = service->host->now(service->host), match, last_contact;

    for (size_t i = 0; i < configuration->count; i++) {
        const struct server *server = &configuration->servers[i];

        if (server->id == service->identity->member_id)
            continue;
        statistics_add(statistics, STATISTIC_RAFT_PEER_REACHABLE, server->name,
                       service->host->linked(service->host, server->id));
        if (!member_progress(service->member, server->id, &match, &last_contact))
            continue;
        statistics_add(statistics, STATISTIC_RAFT_PEER_MATCH, server->name, match);
        if (last_contact > 0)
            statistics_add(statistics, STATISTIC_RAFT_PEER_CONTACT, server->name,
                           now - last_contact);
    }
}

static void add_raft(const struct service *service, struct statistics *statistics) {
    struct member_statistics counted;
    struct member_view view;

    member_get_view(service->member, &view);
    member_get_statistics(service->member, &counted);
    statistics_add(statistics, STATISTIC_RAFT_TERM, NULL, view.term);
    statistics_add(statistics, STATISTIC_RAFT_COMMIT_INDEX, NULL, view.commit_index);
    statistics_add(statistics, STATISTIC_RAFT_APPLIED_INDEX, NULL, view.applied_index);
    statistics_add(statistics, STATISTIC_RAFT_FIRST_INDEX, NULL, view.first_index);
    statistics_add(statistics, STATISTIC_RAFT_LAST_INDEX, NULL, view.last_index);
    if (view.state != MEMBER_LEADER && counted.leader_heard > 0)
        statistics_add(statistics, STATISTIC_RAFT_LEADER_CONTACT, NULL,
                       service->host->now(service->host) - counted.leader_heard);
    add_peers(service, statistics);
    statistics_add(statistics, STATISTIC_RAFT_ELECTIONS, NULL, counted.elections);
    statistics_add(statistics, STATISTIC_RAFT_ELECTIONS_WON, NULL, counted.elections_won);
    statistics_add(statistics, STATISTIC_RAFT_TRANSFERS, NULL, counted.transfers);
    statistics_add(statistics, STATISTIC_RAFT_TRANSFERS_FAILED, NULL, counted.transfers_failed);
}

/* ---- the request ---- */

void service_set_doors(struct service *service, service_doors doors, void *data) {
    service->cluster->doors = doors;
    service->cluster->doors_data = data;
}

static void answer(struct call *call, struct statistics *statistics) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;

    response.body_case = RAFTKV__V1__RESPONSE__BODY_STATS;
    response.stats = statistics_to_message(statistics);
    call_answer(call, &response);
    raftkv__v1__stats_response__free_unpacked(response.stats, NULL);
}

static const struct stage stage_measuring = {.name = "measuring"};

static void execute_stats(struct call *call) {
    struct service *service = call->service;

    if (!service->node || !service->node->measure) {
        call_fail_with(call, ERROR_UNSUPPORTED, "This node does not provide statistics.");
        return;
    }
    call->stage = &stage_measuring;
    list_append(&service->cluster->measuring, &call->link);
    service->node->measure(service->node->data);
}

void service_measured(struct service *service) {
    struct statistics statistics = {0};
    struct list calls, *element;

    add_raft(service, &statistics);
    FEATURES_CALL(service, add_statistics, &statistics);
    quotas_add_statistics(&service->quotas, &statistics);
    if (service->cluster->doors)
        service->cluster->doors(service->cluster->doors_data, &statistics);
    list_init(&calls);
    list_move(&calls, &service->cluster->measuring);
    while ((element = list_pop(&calls))) {
        struct call *call = container_of(element, struct call, link);

        call->stage = &stage_routing;
        answer(call, &statistics);
    }
    statistics_deinit(&statistics);
}

const struct request_handler stats_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_STATS,
        .needs = NEEDS_NOTHING,
        .execute = execute_stats,
    },
    {0},
};
