#include "service/cluster/cluster.h"

#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/counts.h"

static void init(struct service *service, const struct service_options *options) {
    (void)options;
    service->cluster = xcalloc(1, sizeof *service->cluster);
    list_init(&service->cluster->compacting);
    list_init(&service->cluster->measuring);
    joins_init(service);
}

static void deinit(struct service *service) {
    joins_deinit(service);
    alarms_deinit(service);
    free(TAKE(service->cluster));
}

static void add_statistics(struct service *service, struct statistics *statistics) {
    service->node->add_statistics(service->node->data, statistics);
    stats_add_requests(service, statistics);
    alarms_add_statistics(service, statistics);
}

static const struct request_handler *const handlers[] = {
    backup_handlers, join_handlers,      member_handlers,
    office_handlers, operation_handlers, snapshot_handlers,
    stats_handlers,  status_handlers,    NULL};

const struct feature cluster_feature = {
    .handlers = handlers,
    .init = init,
    .deinit = deinit,
    .view_changed = joins_forget_old,
    .add_statistics = add_statistics,
};
