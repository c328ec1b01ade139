#include "service/monitor/monitor.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/memory.h"
#include "base/version.h"
#include "metrics/statistics.h"
#include "service/core/core.h"
#include "service/core/counts.h"

static void init(struct service *service, const struct service_options *) {
    struct monitor *monitor = xcalloc(1, sizeof *monitor);

    list_init(&monitor->stats_calls);
    list_init(&monitor->metrics_calls);
    list_init(&monitor->scrapes);
    monitor->scrape_deadline = UINT64_MAX;
    service->monitor = monitor;
}

static void deinit(struct service *service) {
    raftkv__v1__health__free_unpacked(service->monitor->health.last, NULL);
    free(TAKE(service->monitor));
}

static void drain(struct service *service) {
    health_drain(service);
    turn_age_drain(service);
}

static uint64_t deadline(const struct service *service) {
    return MIN(collect_deadline(service), turn_age_deadline(service));
}

static void tick(struct service *service) {
    collect_tick(service);
    turn_age_tick(service);
}

void service_set_doors(struct service *service, service_doors doors, void *data) {
    service->monitor->doors = doors;
    service->monitor->doors_data = data;
}

static void add_statistics(struct service *service, struct statistics *statistics) {
    const struct monitor *monitor = service->monitor;
    char cluster_id[17];

    snprintf(cluster_id, sizeof cluster_id, "%016" PRIx64, service->identity->cluster_id);
    statistics_add(statistics, STATISTIC_BUILD_INFO, raftkv_version, 1);
    statistics_add_pair(statistics, STATISTIC_MEMBER_INFO, service->identity->name, cluster_id, 1);
    statistics_add(statistics, STATISTIC_BACKUP_TIME, NULL, monitor->backup.taken);
    statistics_add(statistics, STATISTIC_BACKUP_REVISION, NULL, monitor->backup.revision);
    statistics_add(statistics, STATISTIC_BACKUP_BYTES, NULL, monitor->backup.size);
    leadership_add_statistics(service, statistics);
    health_add_statistics(service, statistics);
    turn_age_add_statistics(service, statistics);
    stats_add_requests(service, statistics);
    service->node->add_statistics(service->node->data, statistics);
    if (monitor->doors)
        monitor->doors(monitor->doors_data, statistics);
}

static const struct request_handler *const handlers[] = {client_handlers, collect_handlers, NULL};

const struct feature monitor_feature = {
    .handlers = handlers,
    .init = init,
    .drain = drain,
    .deinit = deinit,
    .deadline = deadline,
    .tick = tick,
    .view_changed = leadership_view_changed,
    .call_was_slow = slow_log,
    .add_statistics = add_statistics,
};
