#include "service/core/counts.h"

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/core/core.h"

/* The outcomes of one kind of request. */
struct request_counts {
    uint64_t answered[ERROR_CODE_COUNT]; /* by outcome */
    uint64_t cancelled;
    struct histogram *latency; /* in microseconds; NULL until the first response, to save memory */
};

static const char outcome_cancelled[] = "Cancelled";

void stats_init(struct service *service) {
    service->counts = xcalloc(REQUEST_BODY_LIMIT, sizeof *service->counts);
}

void stats_deinit(struct service *service) {
    for (size_t i = 0; i < REQUEST_BODY_LIMIT; i++)
        free(service->counts[i].latency);
    free(TAKE(service->counts));
}

static const char *outcome_name(enum error_code code) {
    return code == ERROR_OK ? "OK" : error_name(code);
}

static uint64_t age_of(const struct call *call) {
    return call->service->host->microseconds(call->service->host) - call->begun_microseconds;
}

static bool is_slow(const struct service *service, uint64_t microseconds) {
    return microseconds >= service->slow.threshold_ms * 1000 && service->slow.threshold_ms > 0;
}

static void add_latency(struct request_counts *counts, uint64_t microseconds) {
    if (!counts->latency)
        counts->latency = xcalloc(1, sizeof *counts->latency);
    histogram_add(counts->latency, microseconds);
}

void stats_count(struct call *call, const Raftkv__V1__Response *response) {
    unsigned code = response->error ? (unsigned)response->error->code : ERROR_OK;
    uint64_t microseconds = age_of(call);
    struct request_counts *counts;

    if (code >= ERROR_CODE_COUNT)
        code = ERROR_INTERNAL;
    if (is_slow(call->service, microseconds))
        slow_report(call, outcome_name(code));
    load_count_call(call, response, call->begun + microseconds / 1000);
    if (call->from || !call->kind)
        return;
    if (call->handler->succeeded && call->caller.client &&
        response->body_case == call->kind->answer)
        call->handler->succeeded(call, response);
    counts = &call->service->counts[call->request->body_case];
    counts->answered[code]++;
    add_latency(counts, microseconds);
}

void stats_cancelled(struct call *call) {
    if (is_slow(call->service, age_of(call)))
        slow_report(call, outcome_cancelled);
}

void stats_count_cancelled(struct call *call) {
    struct request_counts *counts;

    /* A caller that never meant to wait for the answer has not given up. */
    if (!call->kind || call->handler->outlives_caller)
        return;
    counts = &call->service->counts[call->request->body_case];
    counts->cancelled++;
    add_latency(counts, age_of(call));
}

static uint64_t count_failed_writes(const struct service *service) {
    uint64_t count = 0;

    for (size_t i = 0; i < REQUEST_BODY_LIMIT; i++) {
        const uint64_t *answered = service->counts[i].answered;

        if (request_kind(i) && request_kind(i)->flags & REQUEST_WRITES)
            count += answered[ERROR_TIMEOUT] + answered[ERROR_NO_LEADER] +
                     answered[ERROR_NOT_LEADER] + answered[ERROR_UNAVAILABLE] +
                     service->counts[i].cancelled;
    }
    return count;
}

void stats_add_requests(const struct service *service, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_REQUESTS_UNDER_WAY, NULL, service->unanswered);
    statistics_add(statistics, STATISTIC_REQUESTS_BYTES, NULL, service->bytes);
    statistics_add(statistics, STATISTIC_REQUESTS_OF_MEMBERS, NULL, service->forwarded_to_us);
    statistics_add(statistics, STATISTIC_REQUESTS_SLOW, NULL, service->slow.count);
    statistics_add(statistics, STATISTIC_WRITES_FAILED, NULL, count_failed_writes(service));
    for (size_t i = 0; i < REQUEST_BODY_LIMIT; i++) {
        const struct request_counts *counts = &service->counts[i];
        const char *kind = request_kind(i) ? request_kind(i)->name : "";

        for (enum error_code code = ERROR_OK; code < ERROR_CODE_COUNT; code++) {
            if (counts->answered[code] > 0)
                statistics_add_pair(statistics, STATISTIC_REQUESTS_ANSWERED, kind,
                                    outcome_name(code), counts->answered[code]);
        }
        if (counts->cancelled > 0)
            statistics_add_pair(statistics, STATISTIC_REQUESTS_ANSWERED, kind, outcome_cancelled,
                                counts->cancelled);
        if (counts->latency)
            statistics_add_histogram(statistics, STATISTIC_REQUESTS_LATENCY, kind, counts->latency);
    }
}
