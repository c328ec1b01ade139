#include "metrics/statistics.h"

#include "base/check.h"
#include "base/memory.h"

static struct sample *add(struct statistics *statistics, enum statistic statistic,
                          const char *first, const char *second) {
    const struct metric *metric = &metric_registry[statistic];
    struct sample *sample = xmalloc(sizeof *sample);

    check(!first == !metric->labels[0] && !second == !metric->labels[1]);
    *sample = (struct sample){
        .labels = {first ? xstrdup(first) : NULL, second ? xstrdup(second) : NULL},
    };
    if (statistics->last[statistic])
        statistics->last[statistic]->next = sample;
    else
        statistics->first[statistic] = sample;
    statistics->last[statistic] = sample;
    return sample;
}

void statistics_add_pair(struct statistics *statistics, enum statistic statistic, const char *first,
                         const char *second, uint64_t number) {
    check(metric_registry[statistic].type != METRIC_HISTOGRAM);
    add(statistics, statistic, first, second)->number = number;
}

void statistics_add(struct statistics *statistics, enum statistic statistic, const char *label,
                    uint64_t number) {
    statistics_add_pair(statistics, statistic, label, NULL, number);
}

void statistics_add_histogram(struct statistics *statistics, enum statistic statistic,
                              const char *label, const struct histogram *histogram) {
    const struct metric *metric = &metric_registry[statistic];

    check(metric->type == METRIC_HISTOGRAM && metric->unit == UNIT_US);
    add(statistics, statistic, label, NULL)->histogram = histogram;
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
