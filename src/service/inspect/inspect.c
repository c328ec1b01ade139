/* The feature's hooks, and the schedule of the periodic verification. */
#include "service/inspect/inspect.h"

#include <sys/param.h>

#include "metrics/statistics.h"
#include "service/core/core.h"

/* Verification waits this long after an election or a failed attempt, because the cluster then has
 * more urgent work. */
enum { SETTLE_MS = 3600 * 1000 };

void service_set_verify_interval(struct service *service, uint64_t milliseconds) {
    service->inspect->interval_ms = milliseconds;
}

static uint64_t deadline(const struct service *service) {
    const struct inspect *inspect = service->inspect;
    uint64_t settled;

    if (inspect->interval_ms == 0 || inspect->term == 0 || inspect->running || service->draining)
        return UINT64_MAX;
    settled =
        MAX(inspect->leading_since, inspect->last_attempt) + MIN(inspect->interval_ms, SETTLE_MS);
    return inspect->verification_count > 0
               ? MAX(settled, inspect->last_verification + inspect->interval_ms)
               : settled;
}

static void verified(void *data, const Raftkv__V1__Response *response) {
    struct service *service = data;

    (void)response; /* the result is already in the journal */
    service->inspect->running = false;
    service->inspect->last_attempt = service->host->now(service->host);
}

static void tick(struct service *service) {
    Raftkv__V1__VerifyRequest body = RAFTKV__V1__VERIFY_REQUEST__INIT;

    if (deadline(service) > service->host->now(service->host))
        return;
    service->inspect->running = true;
    service_submit_as_node(service, DOOR_NODE,
                           REQUEST_OF(VERIFY, verify, &body, .timeout_ms = REQUEST_TIMEOUT_MAX_MS),
                           verified, service);
}

/* Records when this node became the leader, for the schedule of verifications. A single member does
 * not count as leading, because it has no other member to compare its data with. */
static void view_changed(struct service *service) {
    bool leads =
        service->seen.state == MEMBER_LEADER && member_configuration(service->member)->count > 1;
    uint64_t term = leads ? service->seen.term : 0;

    if (term != service->inspect->term)
        service->inspect->leading_since = service->host->now(service->host);
    service->inspect->term = term;
}

static struct call *find_long_call(const struct service *service) {
    LIST_EACH (struct call, call, &service->calls, all)
        if (call->kind && (call->handler == hash_handlers || call->handler == usage_handlers ||
                           call->handler == verify_handlers))
            return call;
    return NULL;
}

/* Refuses this feature's long calls. They may take minutes, so a stopping node does not wait for
 * them. */
static void drain(struct service *service) {
    struct call *call;

    while ((call = find_long_call(service)))
        call_refuse_stopping(call);
}

static void add_statistics(struct service *service, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_VERIFY_RUNS, NULL, service->inspect->verification_count);
    statistics_add(statistics, STATISTIC_VERIFY_REVISION, NULL, service->inspect->last_revision);
}

static void init(struct service *service, const struct service_options *) {
    service->inspect = xcalloc(1, sizeof *service->inspect);
}

static void deinit(struct service *service) {
    free(TAKE(service->inspect));
}

static const struct request_handler *const handlers[] = {hash_handlers, usage_handlers,
                                                         verify_handlers, NULL};

const struct feature inspect_feature = {
    .handlers = handlers,
    .init = init,
    .drain = drain,
    .deinit = deinit,
    .deadline = deadline,
    .tick = tick,
    .view_changed = view_changed,
    .add_statistics = add_statistics,
};
