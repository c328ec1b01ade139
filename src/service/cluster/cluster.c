#include "service/cluster/cluster.h"

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/core/core.h"

static void init(struct service *service, const struct service_options *) {
    service->cluster = xcalloc(1, sizeof *service->cluster);
    list_init(&service->cluster->creating);
    list_init(&service->cluster->compacting);
    joins_init(service);
    member_records_init(service);
}

static void deinit(struct service *service) {
    joins_deinit(service);
    member_records_deinit(service);
    alarms_deinit(service);
    free(TAKE(service->cluster));
}

static void view_changed(struct service *service) {
    joins_forget_old(service);
    member_records_check(service);
}

static void tick(struct service *service) {
    service_set_alarm(service, ALARM_OVERLOADED,
                      service->read_queue.overloaded_until ? "some large reads are refused" : NULL);
    member_records_tick(service);
}

static void add_statistics(struct service *service, struct statistics *statistics) {
    alarms_add_statistics(service, statistics);
    statistics_add(statistics, STATISTIC_READY, NULL, !service_refuses(service, USE_PROBE_READY));
}

static const struct request_handler *const handlers[] = {
    backup_handlers,    join_handlers,     member_handlers, member_record_handlers, office_handlers,
    operation_handlers, snapshot_handlers, status_handlers, create_handlers,        NULL};

const struct feature cluster_feature = {
    .handlers = handlers,
    .init = init,
    .deinit = deinit,
    .drain = member_records_drain,
    .deadline = member_records_deadline,
    .tick = tick,
    .view_changed = view_changed,
    .applied = member_records_applied,
    .state_replaced = member_records_reload,
    .client_closed = backups_client_closed,
    .add_statistics = add_statistics,
};
