/*
 * Routes a call that needs a leader:
 *
 *   The leader is           A call from a client             A call from another member
 *   this node               is executed                      is executed
 *   this node, not serving  waits                            waits
 *   another member          is forwarded, or is read here    fails with NotLeader
 *   unreachable             waits                            fails with NotLeader
 *
 * A call thus makes at most one hop. It fails instead of waiting if this node is in no cluster, or
 * if it needs disk space that the cluster lacks.
 */
#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/forward.h"
#include "service/core/operations.h"
#include "service/core/read_index.h"
#include "service/core/route.h"

enum leader_state {
    LEADER_UNREACHABLE, /* or unknown */
    LEADER_NOT_SERVING, /* this member, which cannot serve yet or is stepping down */
    LEADER_LOCAL,
    LEADER_REMOTE, /* view->leader */
};

static enum leader_state find_leader(struct service *service, struct member_view *ret_view) {
    member_get_view(service->member, ret_view);
    if (ret_view->state == MEMBER_LEADER)
        return ret_view->serving && !ret_view->withdrawing ? LEADER_LOCAL : LEADER_NOT_SERVING;
    if (ret_view->leader == 0 || ret_view->leader == ret_view->id ||
        !service->host->linked(service->host, ret_view->leader) ||
        forward_is_leaving(service, ret_view->leader))
        return LEADER_UNREACHABLE;
    return LEADER_REMOTE;
}

void route_arm_retry(struct service *service) {
    if (service->retry_at == UINT64_MAX)
        service->retry_at = service->host->now(service->host) + RETRY_MS;
}

static void expire_waiting(struct call *call) {
    call_fail_with(call, ERROR_NO_LEADER,
                   "No leader was reachable within %llu ms; nothing happened.",
                   (unsigned long long)call_time_allowed(call));
}

static void report_waiting(struct call *call) {
    operation_report(call, call->phase->name, 0, 0, NULL);
}

static const struct phase phase_waiting = {
    .name = "waiting for a leader",
    .nothing_begun = true,
    .expire = expire_waiting,
    .report = report_waiting,
};

void route_wait(struct call *call) {
    struct service *service = call->service;

    call_wait(call, &phase_waiting, call->from ? &service->waiting_forwarded : &service->waiting);
    route_arm_retry(service);
}

void service_stop_waiting(struct call *call) {
    if (call->phase == &phase_waiting)
        call_fail_with(call, ERROR_NO_LEADER, "No leader is reachable; nothing happened.");
}

static void refuse_forwarded(struct call *call) {
    call_fail_with(call, ERROR_NOT_LEADER, "Member %s is not the leader; nothing happened.",
                   call->service->identity->name);
}

/* A node that is no member will have no leader, however long the caller waits. */
static void wait_if_member(struct call *call) {
    struct failure failure;

    if (service_check_use(call->service, USE_WAIT_FOR_LEADER, &failure) == 0) {
        route_wait(call);
        return;
    }
    failure.code = ERROR_NO_LEADER;
    call_fail(call, &failure);
}

/* Returns false, with the reason, if this node's roles do not allow the call. A read is authorized
 * later, by the state that it reads. */
static bool try_execute(struct call *call, struct failure *failure) {
    if ((call->writes || !call->handler->reads_state) && call_authorize(call, failure) != 0)
        return false;
    if (!call->writes || !write_queue_delays(call))
        call->handler->execute(call);
    return true;
}

/* The leader may have committed a permission that it has not applied yet. So before it refuses a
 * call, it waits for the read index and checks again. */
void call_execute(struct call *call) {
    bool is_final = call->rechecks_roles || !call->needs_leader;
    _uninitialized_ struct failure failure;

    call->rechecks_roles = false;
    if (try_execute(call, &failure))
        return;
    if (is_final) {
        call->service->authorizer->refuse(call, &failure);
        return;
    }
    call->rechecks_roles = true;
    read_index_wait(call);
}

/* Without disk space this leader may never serve, so a write that needs some is executed, which
 * refuses it. Checking the roles again has to wait until the leader serves. */
static void wait_until_serving(struct call *call, const struct member_view *view) {
    struct failure failure;

    if (!call->grows || !view->growth_refused)
        wait_if_member(call);
    else if (!try_execute(call, &failure))
        route_wait(call);
}

static void route(struct call *call, enum leader_state leader, const struct member_view *view) {
    call->phase = &phase_routing;
    call->rechecks_roles = false;
    if (leader == LEADER_LOCAL)
        call_execute(call);
    else if (leader == LEADER_NOT_SERVING)
        wait_until_serving(call, view);
    else if (call->from)
        refuse_forwarded(call);
    else if (leader == LEADER_UNREACHABLE)
        wait_if_member(call);
    else if (read_index_suffices(call) &&
             !read_avoids_own_state(call, call->service->seen_condition))
        call_execute(call);
    else
        forward_call(call, view->leader);
}

void route_call(struct call *call) {
    struct member_view view;
    enum leader_state leader = find_leader(call->service, &view);

    route(call, leader, &view);
}

void route_call_again(struct call *call, uint64_t refused_by) {
    struct member_view view;
    enum leader_state leader = find_leader(call->service, &view);

    call->phase = &phase_routing;
    if (call->from) {
        refuse_forwarded(call);
        return;
    }
    /* If this node still takes that member for the leader, the call waits before it is retried. */
    if ((leader == LEADER_LOCAL && refused_by == view.id) ||
        (leader == LEADER_REMOTE && refused_by == view.leader))
        leader = LEADER_UNREACHABLE;
    route(call, leader, &view);
}

static void route_list(struct list *waiting, enum leader_state leader,
                       const struct member_view *view) {
    LIST_DRAIN (struct call, call, waiting, link)
        route(call, leader, view);
}

void route_waiting(struct service *service) {
    struct member_view view;
    enum leader_state leader = find_leader(service, &view);
    bool reads_wait;

    forward_recall_reads(service, leader == LEADER_REMOTE ? view.leader : 0);
    forward_give_up_lost(service, view.leader);
    reads_wait = read_index_look_again(service, leader == LEADER_REMOTE ? view.leader : 0);
    if (leader != LEADER_NOT_SERVING || view.growth_refused)
        route_list(&service->waiting_forwarded, leader, &view);
    if (leader == LEADER_LOCAL || leader == LEADER_REMOTE || view.growth_refused ||
        service_refuses(service, USE_WAIT_FOR_LEADER))
        route_list(&service->waiting, leader, &view);
    if (!list_empty(&service->waiting) || !list_empty(&service->waiting_forwarded) ||
        !list_empty(&service->forwards.reads) || !list_empty(&service->forwards.writes) ||
        reads_wait)
        route_arm_retry(service);
}
