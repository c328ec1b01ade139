/* Provides the statistics about the leader and the peers, as this raft member sees them. */
#include "metrics/statistics.h"
#include "service/core/core.h"
#include "service/monitor/monitor.h"

void leadership_view_changed(struct service *service) {
    if (service->seen.leader == 0 || service->seen.term == service->monitor->led_term)
        return;
    service->monitor->led_term = service->seen.term;
    service->monitor->leader_changes++;
}

static void add_progress(const struct service *service, const struct server *server,
                         uint64_t commit_index, struct statistics *statistics) {
    uint64_t match, last_contact;

    if (!member_progress(service->member, server->id, &match, &last_contact))
        return;
    statistics_add(statistics, STATISTIC_RAFT_PEER_MATCH, server->name, match);
    statistics_add(statistics, STATISTIC_RAFT_PEER_LAG, server->name,
                   commit_index > match ? commit_index - match : 0);
    if (last_contact > 0)
        statistics_add(statistics, STATISTIC_RAFT_PEER_CONTACT, server->name,
                       service->host->now(service->host) - last_contact);
}

static void add_peers(const struct service *service, uint64_t commit_index,
                      struct statistics *statistics) {
    const struct configuration *configuration = member_configuration(service->member);
    uint64_t voters = 0, reachable_voters = 0;

    for (size_t i = 0; i < configuration->count; i++) {
        const struct server *server = &configuration->servers[i];
        bool self = server->id == service->identity->member_id;
        bool reachable = self || service->host->linked(service->host, server->id);

        voters += server->role == MEMBER_VOTER;
        reachable_voters += server->role == MEMBER_VOTER && reachable;
        if (self) {
            statistics_add(statistics, STATISTIC_IS_NONVOTER, NULL, server->role != MEMBER_VOTER);
            continue;
        }
        statistics_add(statistics, STATISTIC_RAFT_PEER_REACHABLE, server->name, reachable);
        add_progress(service, server, commit_index, statistics);
    }
    statistics_add(statistics, STATISTIC_RAFT_VOTERS, NULL, voters);
    statistics_add(statistics, STATISTIC_RAFT_VOTERS_REACHABLE, NULL, reachable_voters);
}

void leadership_add_statistics(const struct service *service, struct statistics *statistics) {
    struct member_statistics counted;
    struct member_view view;

    member_get_view(service->member, &view);
    member_get_statistics(service->member, &counted);
    statistics_add(statistics, STATISTIC_RAFT_HAS_LEADER, NULL, view.leader != 0);
    statistics_add(statistics, STATISTIC_RAFT_IS_LEADER, NULL, view.state == MEMBER_LEADER);
    statistics_add(statistics, STATISTIC_RAFT_LEADER_CHANGES, NULL,
                   service->monitor->leader_changes);
    statistics_add(statistics, STATISTIC_RAFT_TERM, NULL, view.term);
    statistics_add(statistics, STATISTIC_RAFT_COMMIT_INDEX, NULL, view.commit_index);
    statistics_add(statistics, STATISTIC_RAFT_APPLIED_INDEX, NULL, view.applied_index);
    statistics_add(statistics, STATISTIC_RAFT_APPLY_LAG, NULL,
                   view.commit_index - view.applied_index);
    statistics_add(statistics, STATISTIC_RAFT_FIRST_INDEX, NULL, view.first_index);
    statistics_add(statistics, STATISTIC_RAFT_LAST_INDEX, NULL, view.last_index);
    if (view.state != MEMBER_LEADER && counted.leader_heard > 0)
        statistics_add(statistics, STATISTIC_RAFT_LEADER_CONTACT, NULL,
                       service->host->now(service->host) - counted.leader_heard);
    add_peers(service, view.commit_index, statistics);
    statistics_add(statistics, STATISTIC_RAFT_ELECTIONS, NULL, counted.elections);
    statistics_add(statistics, STATISTIC_RAFT_ELECTIONS_WON, NULL, counted.elections_won);
    statistics_add(statistics, STATISTIC_RAFT_TRANSFERS, NULL, counted.transfers);
    statistics_add(statistics, STATISTIC_RAFT_TRANSFERS_FAILED, NULL, counted.transfers_failed);
}
