/* Collects the statistics. The node first fetches the values that only its lanes know, and then
 * answers all waiting requests with the same values. Metrics are needed most when the disk hangs,
 * so requests for metrics wait only briefly. */
#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/auth/callers.h"
#include "service/core/core.h"
#include "service/monitor/monitor.h"

static const struct phase phase_measuring = {.name = "waiting for the log and state lanes"};

static void answer_all(struct list *waiting, Raftkv__V1__Response *response) {
    LIST_DRAIN (struct call, call, waiting, link) {
        call->phase = &phase_routing;
        call_answer(call, response);
    }
}

static void send_stats(struct list *waiting, const struct statistics *statistics) {
    Raftkv__V1__StatsResponse *body;

    if (list_empty(waiting))
        return;
    body = statistics_to_message(statistics);
    answer_all(waiting, RESPONSE_OF(STATS, stats, body));
    raftkv__v1__stats_response__free_unpacked(body, NULL);
}

/* Moves the waiting calls to two new lists. Strangers do not get statistics that name users. */
static void sort_calls(struct service *service, struct list *waiting, struct list *ret_strangers,
                       struct list *ret_users) {
    list_init(ret_strangers);
    list_init(ret_users);
    LIST_DRAIN (struct call, call, waiting, link)
        list_append(callers_may_see_users(service, &call->caller.asker) ? ret_users : ret_strangers,
                    &call->link);
}

static void answer_stats(struct service *service) {
    _cleanup_(statistics_deinit) struct statistics statistics = {0};
    struct list strangers, users;

    sort_calls(service, &service->monitor->stats_calls, &strangers, &users);
    FEATURES_CALL(service, add_statistics, &statistics);
    send_stats(&strangers, &statistics);
    quotas_add_statistics(service, &statistics);
    loads_add_statistics(service, &statistics);
    send_stats(&users, &statistics);
}

static void answer_metrics(struct service *service) {
    Raftkv__V1__MetricsResponse body;
    _cleanup_(statistics_deinit) struct statistics statistics = {0};
    struct list strangers, users;

    service->monitor->scrape_deadline = UINT64_MAX;
    sort_calls(service, &service->monitor->metrics_calls, &strangers, &users);
    FEATURES_CALL(service, add_statistics, &statistics);
    raftkv__v1__metrics_response__init(&body);
    if (!list_empty(&strangers)) {
        body.text = statistics_to_prometheus(&statistics);
        answer_all(&strangers, RESPONSE_OF(METRICS, metrics, &body));
        free(body.text);
    }
    expiring_clients_add_statistics(service, &statistics);
    body.text = statistics_to_prometheus(&statistics);
    LIST_DRAIN (struct scrape, scrape, &service->monitor->scrapes, link)
        scrape->done(scrape, body.text);
    answer_all(&users, RESPONSE_OF(METRICS, metrics, &body));
    free(body.text);
}

static void answer_metrics_if_complete(struct service *service) {
    const struct monitor *monitor = service->monitor;

    if (monitor->scrape_deadline != UINT64_MAX && !monitor->measuring && !monitor->health.call)
        answer_metrics(service);
}

void service_measured(struct service *service) {
    service->monitor->measuring = false;
    if (!list_empty(&service->monitor->stats_calls))
        answer_stats(service);
    answer_metrics_if_complete(service);
}

uint64_t collect_deadline(const struct service *service) {
    return service->monitor->scrape_deadline;
}

void collect_tick(struct service *service) {
    if (collect_deadline(service) <= service->host->now(service->host))
        answer_metrics(service);
}

static void measure_briefly(struct service *service) {
    if (service->monitor->scrape_deadline == UINT64_MAX)
        service->monitor->scrape_deadline = service->host->now(service->host) + SCRAPE_WAIT_MS;
    service->monitor->measuring = true;
    health_refresh(service, answer_metrics_if_complete);
    service->node->measure(service->node->data);
}

void service_scrape(struct service *service, struct scrape *scrape) {
    list_append(&service->monitor->scrapes, &scrape->link);
    measure_briefly(service);
}

void service_cancel_scrape(struct scrape *scrape) {
    list_remove(&scrape->link);
}

static void execute_stats(struct call *call) {
    struct service *service = call->service;

    call_wait(call, &phase_measuring, &service->monitor->stats_calls);
    service->node->measure(service->node->data);
}

static void execute_metrics(struct call *call) {
    struct service *service = call->service;

    call_wait(call, &phase_measuring, &service->monitor->metrics_calls);
    measure_briefly(service);
}

static int validate_record_backup(const Raftkv__V1__Request *request, struct failure *failure) {
    if (request->record_backup->taken == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The time of the backup is missing; expected seconds since 1970.");
    return 0;
}

static void execute_record_backup(struct call *call) {
    const Raftkv__V1__RecordBackupRequest *backup = call->request->record_backup;
    Raftkv__V1__RecordBackupResponse body = RAFTKV__V1__RECORD_BACKUP_RESPONSE__INIT;
    struct monitor *monitor = call->service->monitor;

    monitor->backup.taken = backup->taken;
    monitor->backup.revision = backup->revision;
    monitor->backup.size = backup->size;
    if (call->service->node->note_backup)
        call->service->node->note_backup(call->service->node->data, backup->taken);
    call_answer(call, RESPONSE_OF(RECORD_BACKUP, record_backup, &body));
}

const struct request_handler collect_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_STATS,
        .needs = NEEDS_NOTHING,
        .execute = execute_stats,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_METRICS,
        .needs = NEEDS_NOTHING,
        .execute = execute_metrics,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_RECORD_BACKUP,
        .needs = NEEDS_INSPECTOR,
        .validate = validate_record_backup,
        .execute = execute_record_backup,
    },
    {0},
};
