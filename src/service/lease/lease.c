#include "service/lease/lease.h"

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/core/core.h"
#include "service/lease/checkpoints.h"
#include "service/lease/holders.h"
#include "service/lease/leases.h"

static void init(struct service *service, const struct service_options *options) {
    (void)options;
    service->leases = xcalloc(1, sizeof *service->leases);
    leases_init(service);
}

static void deinit(struct service *service) {
    leases_deinit(service);
    free(TAKE(service->leases));
}

static void applied(struct service *service, const struct service_batch *batch) {
    leases_applied(service, batch);
    for (size_t i = 0; service->leases->holdings && i < batch->count; i++)
        if (batch->results[i].ended_lease != 0)
            holders_lease_ended(service, batch->results[i].ended_lease);
}

static void add_statistics(struct service *service, struct statistics *statistics) {
    const struct leases *leases = service->leases;

    if (leases->term > 0)
        statistics_add(statistics, STATISTIC_LEASES_COUNT, NULL, leases->count);
    statistics_add(statistics, STATISTIC_LEASES_RENEWED, NULL, leases->renewed);
    statistics_add(statistics, STATISTIC_LEASES_LAPSED, NULL, leases->lapsed);
}

static const struct request_handler *const handlers[] = {lease_handlers, NULL};

const struct feature lease_feature = {
    .handlers = handlers,
    .init = init,
    .delays_stop = checkpoints_delay_stop,
    .deinit = deinit,
    .deadline = leases_deadline,
    .tick = leases_tick,
    .view_changed = leases_follow,
    .access_changed = leases_check_owners,
    .applied = applied,
    .state_replaced = holders_state_replaced,
    .client_closed = holders_client_closed,
    .add_statistics = add_statistics,
};
