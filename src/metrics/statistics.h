/*
 * metrics: the registry of a node's statistics, and their two formats, `stats` and Prometheus text.
 * It counts nothing: each part of the node keeps its own counters, and adds their values here when
 * asked. May use base and proto.
 */
#pragma once

#include "base/histogram.h"
#include "metrics/registry.h"
#include "proto/unpack.h"

struct sample {
    struct sample *next;
    char *labels[METRIC_LABELS_MAX]; /* the labels' values, in the registry's order */
    uint64_t number;
    const struct histogram *histogram;
};

/* The values of all statistics at one moment. A zeroed struct is empty. */
struct statistics {
    struct sample *first[STATISTIC_COUNT], *last[STATISTIC_COUNT];
    bool with_etcd_metrics; /* the Prometheus text also has etcd's names */
};

/* Adds a value in the registry's unit. The label is copied; it is NULL if the statistic has none.
 */
void statistics_add(struct statistics *statistics, enum statistic statistic, const char *label,
                    uint64_t number);
/* Like statistics_add(), for a statistic with two labels. */
void statistics_add_pair(struct statistics *statistics, enum statistic statistic, const char *first,
                         const char *second, uint64_t number);
/* Adds a histogram of microseconds. The histogram is borrowed until statistics_deinit(). */
void statistics_add_histogram(struct statistics *statistics, enum statistic statistic,
                              const char *label, const struct histogram *histogram);
/* Adds a sample with values for all labels of the statistic, and returns it. The caller sets the
 * sample's number or histogram. */
struct sample *statistics_add_sample(struct statistics *statistics, enum statistic statistic,
                                     const char *const labels[static METRIC_LABELS_MAX]);
void statistics_deinit(struct statistics *statistics);

/* Returns the response to a `stats` request. Free it with
 * raftkv__v1__stats_response__free_unpacked(). */
Raftkv__V1__StatsResponse *statistics_to_message(const struct statistics *statistics);
/* Returns the Prometheus text format, version 0.0.4. The caller frees it. */
char *statistics_to_prometheus(const struct statistics *statistics);
