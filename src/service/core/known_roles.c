#include "service/core/known_roles.h"

#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/feature.h"

static bool are_known(const struct service *service) {
    const struct member_view *view = &service->seen;

    return view->readable && view->role != MEMBER_NONE && !view->installing &&
           view->access_revision <= kv_access_version(service->access) &&
           service->roles.grace_until == 0;
}

void roles_init(struct service *service, uint64_t grace_ms) {
    list_init(&service->roles.waiting);
    if (grace_ms > 0)
        service->roles.grace_until = service->host->now(service->host) + grace_ms;
    service->roles.known = are_known(service);
}

void roles_update(struct service *service) {
    if (service->seen.leader != 0)
        service->roles.grace_until = 0;
    if (service->roles.known == are_known(service))
        return;
    service->roles.known = !service->roles.known;
    FEATURES_CALL(service, roles_known_changed);
}

static struct call *oldest_call(const struct known_roles *roles) {
    return list_empty(&roles->waiting) ? NULL
                                       : container_of(roles->waiting.next, struct call, link);
}

static uint64_t due_at(const struct known_roles *roles, const struct call *call) {
    return roles->known ? call->begun : call->begun + ROLES_WAIT_MS;
}

uint64_t roles_deadline(const struct service *service) {
    const struct known_roles *roles = &service->roles;
    const struct call *call = oldest_call(roles);

    if (roles->grace_until > 0)
        return roles->grace_until;
    return call ? due_at(roles, call) : UINT64_MAX;
}

void roles_tick(struct service *service) {
    struct known_roles *roles = &service->roles;
    uint64_t now = service->host->now(service->host);
    struct call *call;

    if (roles->grace_until > 0 && roles->grace_until <= now) {
        roles->grace_until = 0;
        roles_update(service);
    }
    while ((call = oldest_call(roles)) && due_at(roles, call) <= now) {
        const struct phase *phase = call->phase;

        list_remove(&call->link);
        call->phase = &phase_routing;
        if (roles->known)
            phase->resume(call);
        else
            roles_expire(call);
    }
}

bool roles_known_for(const struct service *service, const struct asker *asker) {
    return service->roles.known || asker->machine;
}

bool roles_must_wait(const struct call *call) {
    struct member_view view;

    if (roles_known_for(call->service, &call->caller.asker) ||
        (request_needs_leader(call->request) && !call->caller.asker.objection) ||
        (handler_needs(call->handler, call->request) == NEEDS_NOTHING &&
         !call->handler->shows_roles))
        return false;
    member_get_view(call->service->member, &view);
    /* Do not wait on a new node, which has nothing to protect. A member in repair is empty too, but
     * has lost its roles with its state. */
    if (view.applied_index == 0 &&
        !condition_has(service_condition(call->service), OBSTACLE_REPAIRING))
        return false;
    /* A read does not wait while the state is unreadable, because it is refused anyway. */
    return view.readable || !call->handler->reads_state;
}

void roles_explain(const struct service *service, struct failure *failure) {
    failure_set(failure, ERROR_UNAVAILABLE,
                "Node %s has not caught up with the cluster, so it cannot check permissions yet; "
                "try again later, or use another node.",
                service->identity->name);
}

void roles_expire(struct call *call) {
    struct failure failure;

    roles_explain(call->service, &failure);
    call_fail(call, &failure);
}
