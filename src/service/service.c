/* Assembles the service from the core and the features, and passes the node's events to both. */
#include <string.h>

#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/counts.h"
#include "service/core/operations.h"
#include "service/core/read.h"
#include "service/core/read_index.h"
#include "service/core/route.h"
#include "service/feature_list.h"

enum { OBSERVE_MS = 100 }; /* between two notices that only indexes have moved */

struct service *service_new(const struct service_options *options) {
    struct service *service = xcalloc(1, sizeof *service);

    service->host = options->host;
    service->member = options->member;
    service->state = options->state;
    service->reader_lanes = options->reader_lanes;
    service->access = options->access;
    service->identity = options->identity;
    service->asks_to_join = options->joins;
    service->node = options->node;
    service->observe_at = UINT64_MAX;
    service->retry_at = UINT64_MAX;
    service->forwards.sequence = options->host->random(options->host);
    service->index_asked.number = options->host->random(options->host) / 2; /* never wraps */
    list_init(&service->calls);
    list_init(&service->clients);
    list_init(&service->lingering);
    list_init(&service->arrived);
    list_init(&service->waiting);
    list_init(&service->waiting_forwarded);
    list_init(&service->forwards.reads);
    list_init(&service->forwards.writes);
    list_init(&service->read_index_gathering);
    list_init(&service->index_rounds.all);
    list_init(&service->index_asked.gathering);
    list_init(&service->index_asked.reads);
    list_init(&service->index_asked.applying);
    list_init(&service->behind);
    list_init(&service->authors.list);
    read_init(service, options->read_slice_work);
    kv_pins_init(&service->pinning.pins);
    quotas_init(&service->quotas);
    write_queue_init(&service->write_queue);
    flow_control_init(&service->flow_control);
    forward_answers_init(&service->forward_answers);
    stats_init(service);
    operations_init(service);
    member_get_view(service->member, &service->seen);
    service->seen_configuration = member_configuration(service->member)->index;
    member_note_access(service->member, kv_access_version(service->access));
    write_queue_follow(service, route_wait);
    roles_init(service, options->leader_grace_ms);
    service_note_condition(service);
    service->features = service_features;
    for (unsigned body = 0; body < REQUEST_BODY_LIMIT; body++)
        service->handlers[body] = features_find_handler(body);
    FEATURES_CALL(service, init, options);
    return service;
}

struct service *service_free(struct service *service) {
    if (!service)
        return NULL;
    service->draining = true;
    while (!list_empty(&service->calls))
        call_abort(container_of(service->calls.next, struct call, all));
    /* What proposals and jobs still hold is freed by their done(). */
    LIST_DRAIN (struct call, call, &service->lingering, all)
        call->service = NULL;
    LIST_EACH (struct author, author, &service->authors.list, link)
        author_forget(author);
    FEATURES_CALL(service, deinit);
    read_index_deinit(service);
    read_deinit(service);
    kv_pins_deinit(&service->pinning.pins);
    forward_answers_deinit(&service->forward_answers);
    deadlines_deinit(&service->deadlines);
    operations_deinit(service);
    stats_deinit(service);
    loads_deinit(&service->loads);
    write_queue_deinit(&service->write_queue);
    tenants_deinit(&service->tenants);
    kv_access_unref(service->access);
    free(service->forwards.places);
    free(service);
    return NULL;
}

/* A call that nobody waits for: whose caller is gone, or of a node that asks again elsewhere. */
static struct call *find_unawaited(const struct service *service) {
    LIST_EACH (struct call, call, &service->calls, all)
        if (call->orphaned || (call->caller.door && strcmp(call->caller.door, DOOR_JOIN) == 0))
            return call;
    return NULL;
}

size_t service_drain(struct service *service) {
    struct call *call;
    size_t unfinished;

    service->draining = true;
    service->quotas.has_capacity |= service->quotas.waiting.count > 0;
    FEATURES_CALL(service, drain);
    while ((call = find_unawaited(service)))
        call_abort(call);
    unfinished = service->unanswered + service->forward_answers.count;
    for (const struct feature *const *each = service->features; *each; each++)
        unfinished += (*each)->delays_stop && (*each)->delays_stop(service);
    return unfinished;
}

uint64_t service_next_deadline(const struct service *service) {
    const struct deadline_entry *first = deadlines_first(&service->deadlines);
    uint64_t next = first ? first->time : UINT64_MAX;

    if (service->quotas.has_capacity)
        return service->host->now(service->host);
    if (service->retry_at < next)
        next = service->retry_at;
    if (roles_deadline(service) < next)
        next = roles_deadline(service);
    if (pinning_deadline(service) < next)
        next = pinning_deadline(service);
    if (read_queue_deadline(service) < next)
        next = read_queue_deadline(service);
    if (slow_deadline(service) < next)
        next = slow_deadline(service);
    if (operations_deadline(service) < next)
        next = operations_deadline(service);
    for (const struct feature *const *each = service->features; *each; each++) {
        uint64_t due = (*each)->deadline ? (*each)->deadline(service) : UINT64_MAX;

        if (due < next)
            next = due;
    }
    return service->observe_at < next ? service->observe_at : next;
}

void service_tick(struct service *service) {
    uint64_t now = service->host->now(service->host);
    struct deadline_entry *first;

    /* Some obstacles come with time, or from the node, while the member does not change. */
    if (service_condition_is_news(service, service_condition(service)))
        service_member_changed(service);
    slow_tick(service);
    while ((first = deadlines_first(&service->deadlines)) && first->time <= now)
        call_expire(container_of(first, struct call, deadline));
    if (service->retry_at <= now) {
        service->retry_at = UINT64_MAX;
        route_waiting(service);
    }
    if (read_queue_tick(service))
        read_submit(service);
    roles_tick(service);
    pinning_tick(service);
    operations_tick(service);
    FEATURES_CALL(service, tick);
    if (service->observe_at <= now) {
        service->observe_at = UINT64_MAX;
        if (service->observer)
            service->observer(service->observer_data);
    }
}

void service_member_changed(struct service *service) {
    uint64_t configuration = member_configuration(service->member)->index;
    uint64_t now = service->host->now(service->host);
    struct member_view old = service->seen, *view = &service->seen;
    bool has_new_condition;

    member_get_view(service->member, view);
    roles_update(service);
    due_note(&service->due, view, now);
    has_new_condition = service_note_condition(service);
    read_index_applied(service);
    read_wake_behind(service);
    if (view->stalled && !old.stalled)
        read_refuse_queued(service);
    if (view->state == old.state && view->role == old.role && view->term == old.term &&
        view->leader == old.leader && view->serving == old.serving &&
        view->withdrawing == old.withdrawing && !has_new_condition &&
        configuration == service->seen_configuration) {
        service_notice_at(service, now + OBSERVE_MS);
        return;
    }
    service->seen_configuration = configuration;
    if (view->leader != old.leader || view->term != old.term)
        failed_writes_reset(&service->failed_writes, now);
    write_queue_follow(service, route_wait);
    FEATURES_CALL(service, view_changed);
    service_notice_at(service, now);
    route_waiting(service);
}

/* Takes over the reference. */
static void change_access(struct service *service, struct kv_access *access) {
    kv_access_unref(service->access);
    service->access = access;
    member_note_access(service->member, kv_access_version(access));
    FEATURES_CALL(service, access_changed);
    roles_update(service);
}

/* The last change of users or roles in the batch counts. */
static void follow_access(struct service *service, const struct service_batch *batch) {
    struct kv_access *access = NULL;

    for (size_t i = 0; i < batch->count; i++)
        if (batch->results[i].access)
            access = batch->results[i].access;
    if (access)
        change_access(service, kv_access_ref(access));
}

void service_applied(struct service *service, const struct service_batch *batch) {
    follow_access(service, batch);
    FEATURES_CALL(service, applied, batch);
}

void service_state_replaced(struct service *service, uint64_t index, struct kv_access *access) {
    FEATURES_CALL(service, state_replaced, index);
    change_access(service, access);
}
