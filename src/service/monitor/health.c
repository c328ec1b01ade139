/* Provides the cluster's health for the metrics. It uses the same request as the command
 * `status`. */
#include "proto/health.h"
#include "metrics/statistics.h"
#include "proto/copy.h"
#include "service/core/core.h"
#include "service/monitor/monitor.h"

/* While a member is slow to answer, each scrape reports the health that the previous scrape
 * requested. A result that is older than this limit is not reported. */
enum { HEALTH_AGE_MAX_MS = 5 * 60 * 1000 };

static void answered(void *data, const Raftkv__V1__Response *response) {
    struct service *service = data;
    struct monitor *monitor = service->monitor;

    monitor->health.call = NULL;
    if (response->error)
        return;
    raftkv__v1__health__free_unpacked(monitor->health.last, NULL);
    monitor->health.last = message_copy(&response->status->health->base);
    monitor->health.differences = health_count_differences(response->status);
    monitor->health.time = service->host->now(service->host);
    monitor->health.done(service);
}

void health_refresh(struct service *service, void (*done)(struct service *service)) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;
    struct monitor *monitor = service->monitor;

    if (monitor->health.call || service->draining)
        return;
    body.cluster = true;
    monitor->health.done = done;
    monitor->health.call = service_submit_as_node(
        service, DOOR_NODE, REQUEST_OF(STATUS, status, &body), answered, service);
}

void health_drain(struct service *service) {
    if (service->monitor->health.call)
        service_cancel(service, TAKE(service->monitor->health.call));
}

void health_add_statistics(const struct service *service, struct statistics *statistics) {
    const Raftkv__V1__Health *health = service->monitor->health.last;

    if (!health || health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNKNOWN ||
        service->host->now(service->host) - service->monitor->health.time > HEALTH_AGE_MAX_MS)
        return;
    for (Raftkv__V1__HealthState state = RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_HEALTHY;
         state <= RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE; state++)
        statistics_add(statistics, STATISTIC_HEALTH, health_state_name(state),
                       health->state == state);
    statistics_add(statistics, STATISTIC_TOLERATED_FAILURES, NULL, health->tolerated_failures);
    statistics_add(statistics, STATISTIC_DIFFERING_SETTINGS, NULL,
                   service->monitor->health.differences);
}
