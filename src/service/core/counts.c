#include "service/core/counts.h"

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/core/core.h"

/* What became of the requests of one kind. */
struct request_counts {
    uint64_t answered[ERROR_CODE_COUNT]; /* by outcome */
    struct histogram *latency;           /* us; NULL: none was answered, as of most kinds */
};

void stats_init(struct service *service) {
    service->counts = xcalloc(REQUEST_BODY_LIMIT, sizeof *service->counts);
}

void stats_deinit(struct service *service) {
    for (size_t i = 0; i < REQUEST_BODY_LIMIT; i++)
        free(service->counts[i].latency);
    free(TAKE(service->counts));
}

void stats_count(const struct call *call, const Raftkv__V1__Error *error) {
    struct service *service = call->service;
    unsigned code = error ? (unsigned)error->code : ERROR_OK;
    struct request_counts *counts;

    if (call->from || !call->kind)
        return;
    counts = &service->counts[call->request->body_case];
    counts->answered[code < ERROR_CODE_COUNT ? code : ERROR_INTERNAL]++;
    if (!counts->latency)
        counts->latency = xcalloc(1, sizeof *counts->latency);
    histogram_add(counts->latency,
                  service->host->microseconds(service->host) - call->begun_microseconds);
}

void stats_add_requests(const struct service *service, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_REQUESTS_UNDER_WAY, NULL, service->unanswered);
    statistics_add(statistics, STATISTIC_REQUESTS_BYTES, NULL, service->bytes);
    statistics_add(statistics, STATISTIC_REQUESTS_OF_MEMBERS, NULL, service->forwarded_to_us);
    for (size_t i = 0; i < REQUEST_BODY_LIMIT; i++) {
        const struct request_counts *counts = &service->counts[i];
        const char *kind = request_kind(i) ? request_kind(i)->name : "";

        for (enum error_code code = ERROR_OK; code < ERROR_CODE_COUNT; code++) {
            if (counts->answered[code] > 0)
                statistics_add_pair(statistics, STATISTIC_REQUESTS_ANSWERED, kind,
                                    code == ERROR_OK ? "OK" : error_name(code),
                                    counts->answered[code]);
        }
        if (counts->latency)
            statistics_add_histogram(statistics, STATISTIC_REQUESTS_LATENCY, kind, counts->latency);
    }
}
