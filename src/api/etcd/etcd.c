#include "api/etcd/etcd.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

#include "api/etcd/admin/admin.h"
#include "api/etcd/concurrency/concurrency.h"
#include "api/etcd/core/call.h"
#include "api/etcd/kv/kv.h"
#include "api/etcd/lease/lease.h"
#include "api/etcd/watch/watch.h"
#include "base/check.h"
#include "metrics/statistics.h"
#include "service/auth/ticket.h"

/* Each table ends with a zeroed row. */
static const struct rpc_method *const tables[] = {
    etcd_kv_methods,          etcd_watch_methods,
    etcd_lease_methods,       etcd_keep_alive_methods,
    etcd_lock_methods,        etcd_election_methods,
    etcd_auth_methods,        etcd_auth_changes_methods,
    etcd_cluster_methods,     etcd_member_changes_methods,
    etcd_maintenance_methods, etcd_snapshot_methods,
};

static void open_timer(struct etcd *etcd, uv_loop_t *loop, uv_timer_t *timer) {
    uv_timer_init(loop, timer);
    timer->data = etcd;
    etcd->open_handles++;
}

struct etcd *etcd_new(uv_loop_t *loop, struct service *service, struct rpc_server *rpc,
                      struct http_server *http) {
    struct etcd *etcd = xcalloc(1, sizeof *etcd);

    etcd->service = service;
    etcd->settings.max_write_bytes = REQUEST_SIZE_MAX;
    etcd->settings.max_txn_operations = OPERATIONS_OF_TRANSACTION_MAX;
    list_init(&etcd->calls);
    list_init(&etcd->tasks);
    open_timer(etcd, loop, &etcd->tick);
    open_timer(etcd, loop, &etcd->task_timer);
    rpc_server_set_gate(rpc, &etcd_gate);
    for (size_t i = 0; i < countof(tables); i++)
        for (const struct rpc_method *method = tables[i]; method->path; method++)
            rpc_server_add(rpc, method, 1, etcd);
    etcd_add_health(etcd, rpc);
    etcd_add_pages(etcd, http);
    return etcd;
}

void etcd_configure(struct etcd *etcd, const struct etcd_settings *settings) {
    ticket_set_lifetime(etcd->service, settings->token_lifetime_ms, settings->renews_tokens);
    etcd->settings = *settings;
}

void etcd_add_statistics(const struct etcd *etcd, struct statistics *statistics) {
    char id[17];

    snprintf(id, sizeof id, "%" PRIx64, service_position(etcd->service).member_id);
    statistics->with_etcd_metrics = true;
    statistics_add(statistics, STATISTIC_ETCD_ID, id, 1);
    statistics_add(statistics, STATISTIC_ETCD_VERSION, ETCD_VERSION, 1);
    statistics_add(statistics, STATISTIC_ETCD_CLUSTER_VERSION, ETCD_MINOR_VERSION, 1);
}

void etcd_set_peer_tls(struct etcd *etcd, bool peer_tls) {
    etcd->peer_tls = peer_tls;
}

void etcd_follow(struct etcd *etcd, struct node_condition condition) {
    etcd->has_had_leader |= !condition_has(condition, OBSTACLE_NO_LEADER);
    etcd->is_stranded = condition_has(condition, OBSTACLE_STRANDED);
}

static void on_closed(uv_handle_t *handle) {
    struct etcd *etcd = handle->data;

    if (--etcd->open_handles == 0)
        free(etcd);
}

struct etcd *etcd_free(struct etcd *etcd) {
    if (!etcd)
        return NULL;
    check(list_empty(&etcd->calls));
    shared_bytes_unref(etcd->encoded_events);
    uv_close((uv_handle_t *)&etcd->tick, on_closed);
    uv_close((uv_handle_t *)&etcd->task_timer, on_closed);
    return NULL;
}
