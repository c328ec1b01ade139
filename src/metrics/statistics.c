#include "metrics/statistics.h"

#include "base/check.h"
#include "base/memory.h"

struct sample *statistics_add_sample(struct statistics *statistics, enum statistic statistic,
                                     const char *const labels[static METRIC_LABELS_MAX]) {
    const struct metric *metric = &metric_registry[statistic];
    struct sample *sample = xcalloc(1, sizeof *sample);

    for (size_t i = 0; i < METRIC_LABELS_MAX; i++) {
        check(!labels[i] == !metric->labels[i]);
        sample->labels[i] = labels[i] ? xstrdup(labels[i]) : NULL;
    }
    if (statistics->last[statistic])
        statistics->last[statistic]->next = sample;
    else
        statistics->first[statistic] = sample;
    statistics->last[statistic] = sample;
    return sample;
}

void statistics_add_pair(struct statistics *statistics, enum statistic statistic, const char *first,
                         const char *second, uint64_t number) {
    const char *const labels[METRIC_LABELS_MAX] = {first, second};

    check(metric_registry[statistic].type != METRIC_HISTOGRAM);
    statistics_add_sample(statistics, statistic, labels)->number = number;
}

void statistics_add(struct statistics *statistics, enum statistic statistic, const char *label,
                    uint64_t number) {
    statistics_add_pair(statistics, statistic, label, NULL, number);
}

void statistics_add_histogram(struct statistics *statistics, enum statistic statistic,
                              const char *label, const struct histogram *histogram) {
    const struct metric *metric = &metric_registry[statistic];
    const char *const labels[METRIC_LABELS_MAX] = {label};

    check(metric->type == METRIC_HISTOGRAM && metric->unit == UNIT_US);
    statistics_add_sample(statistics, statistic, labels)->histogram = histogram;
}

void statistics_deinit(struct statistics *statistics) {
    for (size_t i = 0; i < STATISTIC_COUNT; i++) {
        struct sample *sample;

        while ((sample = statistics->first[i])) {
            statistics->first[i] = sample->next;
            for (size_t j = 0; j < METRIC_LABELS_MAX; j++)
                free(sample->labels[j]);
            free(sample);
        }
        statistics->last[i] = NULL;
    }
}
