/* Derives the node's condition from what the member, the service and the node know. */
#include "service/core/core.h"

enum { DISK_DEAD_MS = 30000 }; /* the unit's WatchdogSec= */

#define WHEN(test, name) ((test) ? UINT64_C(1) << OBSTACLE_##name : 0)

static bool lacks_data(const struct member_view *view) {
    if (view->role == MEMBER_NONE || view->applied_index == 0)
        return true;
    if (view->impairments & IMPAIRMENT_LOG_ONLY)
        return true; /* the member runs without its state */
    /* A member that has only requested a repair still has its data. A member that is finishing its
     * repair has its data again. */
    return (view->impairments & IMPAIRMENT_REPAIRING) && !view->readable;
}

static uint64_t of_membership(const struct service *service, const struct member_view *view,
                              const struct node_facts *facts) {
    bool is_empty = service->identity->cluster_id == 0;
    bool is_unlisted = view->role == MEMBER_NONE && view->leader == 0 && !facts->listed;

    /* clang-format off */
    return WHEN(facts->duplicate, DUPLICATE)
        ?: WHEN(view->removed || view->awaits_adding, REMOVED)
        ?: WHEN(facts->rolled_back, ROLLED_BACK)
        ?: WHEN(facts->in_repair && lacks_data(view), REPAIRING)
        ?: WHEN(is_unlisted && is_empty && !service->asks_to_join, NEW)
        ?: WHEN(facts->stranded && facts->turned_away, LEFT_BEHIND)
        ?: WHEN(is_unlisted, JOINING);
    /* clang-format on */
}

static uint64_t of_storage(const struct service *service, const struct member_view *view,
                           const struct node_facts *facts, bool reaches_leader) {
    bool is_wrong = (view->impairments & IMPAIRMENT_DATA_DIFFERS) &&
                    (view->state != MEMBER_LEADER || view->withdrawing);

    return WHEN(facts->longest_job_ms > DISK_DEAD_MS, DISK_DEAD) |
           WHEN(facts->blocking_job_ms > DUE_MS, DISK_HANGS) | WHEN(view->stalled, DISK_STALLED) |
           WHEN(service->data_differs, DATA_DIFFERS) | WHEN(is_wrong, STATE_WRONG) |
           WHEN(is_wrong && !reaches_leader, NO_SOURCE) |
           WHEN(facts->damaged && !lacks_data(view), DAMAGED);
}

/* Returns the last index of the current leader's log when this node first heard from that leader,
 * or 0 if the index is unknown. */
static uint64_t backlog_end(const struct service *service, const struct member_view *view) {
    return service->backlog.term == view->term && service->backlog.end != 0
               ? service->backlog.end
               : view->leader_last_index;
}

bool service_is_backlog(const struct service *service, uint64_t term, uint64_t index) {
    struct member_view view;

    member_get_view(service->member, &view);
    return view.leader == 0 || term < view.term || index <= backlog_end(service, &view);
}

static uint64_t of_progress(const struct service *service, const struct member_view *view) {
    uint64_t now = service->host->now(service->host);

    return WHEN(view->installing, INSTALLING) | WHEN(!view->readable, REPLAYING) |
           WHEN(!service->roles.known, ROLES_UNKNOWN) | WHEN(view->lagging, LAGGING) |
           WHEN(view->applied_index < backlog_end(service, view), BACKLOG) |
           WHEN(view->applied_index < due_index(&service->due, now), WRITES_WAIT) |
           WHEN(failed_writes_persist(&service->failed_writes, now), WRITES_FAIL);
}

static uint64_t of_leader(const struct service *service, const struct member_view *view,
                          const struct node_facts *facts, bool reaches_leader) {
    const struct configuration *members = member_configuration(service->member);

    if (view->leader == 0)
        return WHEN(true, NO_LEADER) | WHEN(facts->stranded, STRANDED);
    return WHEN(view->role == MEMBER_NONE || !configuration_find(members, view->leader),
                OLD_MEMBER_LIST) |
           WHEN(view->state == MEMBER_LEADER && !view->serving, LEADER_STARTS) |
           WHEN(!reaches_leader, LEADER_UNLINKED);
}

static struct node_condition derive(const struct service *service, const struct member_view *view) {
    const struct node_facts facts = service->node->get_facts(service->node->data, view);
    bool reaches_leader = view->state == MEMBER_LEADER ||
                          (view->leader != 0 && service->host->linked(service->host, view->leader));

    return (struct node_condition){
        .obstacles = of_membership(service, view, &facts) |
                     of_storage(service, view, &facts, reaches_leader) |
                     of_leader(service, view, &facts, reaches_leader) | of_progress(service, view) |
                     WHEN(service->identity->cluster_id == 0 && facts.turned_away, TURNED_AWAY) |
                     WHEN(service->draining, STOPPING) |
                     WHEN(view->role != MEMBER_VOTER, NOT_VOTER),
        .repair_proceeds = (view->impairments & IMPAIRMENT_REPAIRING) &&
                           !(view->impairments & IMPAIRMENT_NO_SPACE) && !view->stalled,
    };
}

struct node_condition service_condition(const struct service *service) {
    struct member_view view;

    member_get_view(service->member, &view);
    return derive(service, &view);
}

int service_check_use(const struct service *service, enum use use, struct failure *failure) {
    return condition_check(service_condition(service), use, service->identity, failure);
}

bool service_condition_is_news(const struct service *service, struct node_condition condition) {
    condition.obstacles ^= service->seen_condition.obstacles;
    return condition_refuses(condition, USE_STALE_READ | USE_OWN_STATE | USE_WATCH | USE_VERDICT);
}

bool service_note_condition(struct service *service) {
    const struct node_condition condition = derive(service, &service->seen);
    bool is_news = service_condition_is_news(service, condition);

    service->backlog.end = backlog_end(service, &service->seen);
    service->backlog.term = service->seen.term;
    service->seen_condition = condition;
    return is_news;
}
