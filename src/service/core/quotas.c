#include "service/core/quotas.h"

#include <search.h>

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/core/core.h"

static const struct {
    const char *name;
    struct quota_amount limit;
} kinds[QUOTA_KINDS] = {
    [QUOTA_REQUESTS] = {"requests", {USER_REQUESTS_MAX, USER_REQUESTS_BYTES_MAX}},
    [QUOTA_WAITING] = {"waiting requests", {USER_OVER_QUOTA_MAX, USER_OVER_QUOTA_BYTES_MAX}},
    [QUOTA_WATCHES] = {"watches", {USER_WATCHES_MAX, USER_WATCH_KEYS_BYTES_MAX}},
};

void quotas_init(struct quotas *quotas) {
    list_init(&quotas->over_quota);
}

/* ---- charges ---- */

static bool fits(const struct tenant *tenant, enum quota_kind kind, size_t bytes) {
    const struct quota_amount *used = &tenant->used[kind], *limit = &kinds[kind].limit;

    return used->count < limit->count && used->bytes + bytes <= limit->bytes;
}

static struct quota_charge charge_to(struct tenant *tenant, enum quota_kind kind, size_t bytes) {
    tenant->used[kind].count++;
    tenant->used[kind].bytes += bytes;
    tenant->references++;
    return (struct quota_charge){tenant, kind, bytes};
}

void quota_report_refusal(struct service *service, const char *user, const char *what) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_USER_AT_LIMIT);

    service->quotas.refused++;
    member_event(&event, service->member, NULL);
    journal_field(&event, "RAFTKV_USER=%s", user);
    complain(&service->quotas.complaints, service->host->now(service->host), &event,
             "Refusing further %s of user %s, because a limit is reached.", what, user);
}

/* Counts a refusal. The first one takes a reference, so that the user stays in the statistics. */
static void count_refusal(struct service *service, struct tenant *tenant, enum quota_kind kind) {
    quota_report_refusal(service, tenant->key.user, kinds[kind].name);
    if (tenant->refused++ == 0)
        tenant->references++;
}

static int refuse(struct service *service, struct tenant *tenant, enum quota_kind kind,
                  struct failure *failure) {
    const struct quota_amount *used = &tenant->used[kind], *limit = &kinds[kind].limit;

    count_refusal(service, tenant, kind);
    return failure_set(failure, ERROR_BUSY,
                       "User %s has %zu %s (%zu bytes) open on member %s; the limit per user "
                       "is %zu (%zu bytes). The request had no effect.",
                       tenant->key.user, used->count, kinds[kind].name, used->bytes,
                       service->identity->name, limit->count, limit->bytes);
}

int quota_charge(struct service *service, const struct asker *asker, enum quota_kind kind,
                 size_t bytes, struct quota_charge *ret, struct failure *failure) {
    struct tenant *tenant = tenant_of_user(service, asker);
    int r = 0;

    if (!tenant)
        *ret = (struct quota_charge){0};
    else if (fits(tenant, kind, bytes))
        *ret = charge_to(tenant, kind, bytes);
    else
        r = refuse(service, tenant, kind, failure);
    tenant_release(&service->tenants, tenant);
    return r;
}

void quota_release(struct service *service, const struct quota_charge *charge) {
    struct tenant *tenant = charge->tenant;

    if (!tenant)
        return;
    tenant->used[charge->kind].count--;
    tenant->used[charge->kind].bytes -= charge->bytes;
    service->quotas.has_capacity |= !list_empty(&tenant->over_quota.calls);
    tenant_release(&service->tenants, tenant);
}

/* ---- calls above the quota ---- */

static void stop_waiting(struct call *call) {
    struct service *service = call->service;

    rotation_remove(&call->tenant->over_quota, &call->link);
    quota_release(service, &call->charge);
    call->charge = (struct quota_charge){0};
    service->quotas.waiting.count--;
    service->quotas.waiting.bytes -= call->bytes;
    service->count++;
    service->bytes += call->bytes;
    if (call->caller.flow)
        flow_control_release_request(call);
}

static void expire(struct call *call) {
    unsigned long long allowed = call_time_allowed(call);

    if (call->service->seen.leader == 0 && call->needs_leader) {
        call_fail_with(call, ERROR_NO_LEADER,
                       "No leader was available within %llu ms; the request had no effect.",
                       allowed);
        return;
    }
    count_refusal(call->service, call->tenant, QUOTA_REQUESTS);
    call_fail_with(call, ERROR_BUSY,
                   "Earlier requests of user %s used up their share on member %s for %llu ms; the "
                   "request had no effect.",
                   call->tenant->key.user, call->service->identity->name, allowed);
}

static const struct phase phase_over_quota = {
    .name = "waiting for the user's share",
    .nothing_begun = true,
    .leave = stop_waiting,
    .expire = expire,
};

void quota_detach_flow(struct call *call) {
    if (call->phase == &phase_over_quota && call->caller.flow)
        flow_control_release_request(call);
    call->caller.flow = NULL;
}

static void start_waiting(struct call *call) {
    struct service *service = call->service;

    call->phase = &phase_over_quota;
    rotation_add(&service->quotas.over_quota, &call->tenant->over_quota, &call->link);
    call->charge = charge_to(call->tenant, QUOTA_WAITING, call->bytes);
    service->quotas.waiting.count++;
    service->quotas.waiting.bytes += call->bytes;
    service->count--;
    service->bytes -= call->bytes;
    if (call->caller.flow)
        call->caller.flow->waiting_bytes += call->bytes;
}

/* Checks whether a call above its quota may wait. A caller without a user never may, because the
 * memory for waiting calls is meant for the bursts of users. */
static int check_may_wait(const struct call *call, struct failure *failure) {
    struct service *service = call->service;
    const struct quota_amount *waiting = &service->quotas.waiting;

    if (tenant_is_anonymous(call->tenant))
        return refuse(service, call->tenant, QUOTA_REQUESTS, failure);
    if (!fits(call->tenant, QUOTA_WAITING, call->bytes))
        return refuse(service, call->tenant, QUOTA_WAITING, failure);
    if (waiting->count < OVER_QUOTA_MAX && waiting->bytes + call->bytes <= OVER_QUOTA_BYTES_MAX)
        return 0;
    count_refusal(service, call->tenant, QUOTA_WAITING);
    return failure_set(
        failure, ERROR_BUSY,
        "User %s has used up their share on member %s, where %zu requests "
        "(%zu bytes) already wait; the limit is %d (%d bytes). The request had no effect.",
        call->tenant->key.user, service->identity->name, waiting->count, waiting->bytes,
        OVER_QUOTA_MAX, OVER_QUOTA_BYTES_MAX);
}

bool quota_admits(struct call *call) {
    struct tenant *tenant = call->tenant = tenant_of_user(call->service, &call->caller.asker);
    _uninitialized_ struct failure failure;

    if (!tenant)
        return true;
    if (list_empty(&tenant->over_quota.calls) && fits(tenant, QUOTA_REQUESTS, call->bytes)) {
        call->charge = charge_to(tenant, QUOTA_REQUESTS, call->bytes);
        return true;
    }
    if (check_may_wait(call, &failure) == 0)
        start_waiting(call);
    else
        call_fail(call, &failure);
    return false;
}

void quotas_resume(struct service *service, void (*admit)(struct call *call)) {
    struct quotas *quotas = &service->quotas;
    struct list remaining, *link;

    list_init(&remaining);
    list_move(&remaining, &quotas->over_quota);
    quotas->has_capacity = false;
    while ((link = list_pop(&remaining))) {
        struct tenant_queue *queue = container_of(link, struct tenant_queue, link);
        struct call *call = container_of(queue->calls.next, struct call, link);

        if (!call_is_too_late(call) && !fits(call->tenant, QUOTA_REQUESTS, call->bytes)) {
            list_append(&quotas->over_quota, link);
            continue;
        }
        list_append(&remaining, link);
        if (call_is_too_late(call)) {
            call_refuse_stopping(call);
            continue;
        }
        stop_waiting(call);
        call->phase = &phase_routing;
        call->charge = charge_to(call->tenant, QUOTA_REQUESTS, call->bytes);
        admit(call);
    }
}

/* ---- statistics ---- */

static void add_statistics(const void *node, VISIT visit, void *statistics) {
    const struct tenant *tenant = *(const struct tenant *const *)node;
    const struct quota_amount *used = tenant->used;
    const char *user = tenant->key.user;

    if ((visit != postorder && visit != leaf) || !user[0])
        return;
    statistics_add(statistics, STATISTIC_USER_REQUESTS, user, used[QUOTA_REQUESTS].count);
    statistics_add(statistics, STATISTIC_USER_BYTES, user, used[QUOTA_REQUESTS].bytes);
    statistics_add(statistics, STATISTIC_USER_WAITING, user, used[QUOTA_WAITING].count);
    statistics_add(statistics, STATISTIC_USER_WATCHES, user, used[QUOTA_WATCHES].count);
    statistics_add(statistics, STATISTIC_USER_REFUSED, user, tenant->refused);
}

void quotas_add_statistics(const struct service *service, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_LIMIT_REFUSALS, NULL, service->quotas.refused);
    twalk_r(service->tenants.by_key, add_statistics, statistics);
}
