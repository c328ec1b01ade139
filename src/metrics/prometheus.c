/* Statistics in the Prometheus text format. */
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

#include "base/memory.h"
#include "metrics/statistics.h"

/* Upper bounds of the buckets of every histogram, in microseconds. */
static const uint64_t bounds[] = {
    100,   250,    500,    1000,   2500,    5000,    10000,   25000,
    50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000,
};

enum { BOUND_COUNT = countof(bounds) };

struct number {
    char text[32];
};

/* Formats a value as a decimal number, with times converted to seconds. The result is exact and
 * independent of the locale. */
static struct number format_number(uint64_t value, enum metric_unit unit) {
    uint64_t scale = unit == UNIT_US ? 1000000 : unit == UNIT_MS ? 1000 : 1;
    struct number number = {""};
    char *end = number.text + snprintf(number.text, sizeof number.text, "%" PRIu64, value / scale);

    if (value % scale != 0)
        *end++ = '.';
    while ((value %= scale) != 0) {
        scale /= 10;
        *end++ = (char)('0' + value / scale);
    }
    return number;
}

static void append_strings(struct buffer *text, const char *const *strings) {
    for (; *strings; strings++)
        buffer_append_text(text, *strings);
}

#define APPEND(text, ...) append_strings(text, (const char *const[]){__VA_ARGS__, NULL})

static void append_label(struct buffer *text, size_t position, const char *name,
                         const char *value) {
    APPEND(text, position == 0 ? "{" : ",", name, "=\"");
    for (; *value; value++) {
        if (*value == '\\' || *value == '"' || *value == '\n')
            APPEND(text, "\\");
        buffer_append(text, *value == '\n' ? "n" : value, 1);
    }
    APPEND(text, "\"");
}

/* Appends one line of a metric to `text`. `bound` is the upper bound of a histogram's bucket, and
 * NULL for all other lines. */
static void append_line(struct buffer *text, const struct metric *metric,
                        const struct sample *sample, const char *suffix, const char *bound,
                        struct number value) {
    size_t labels = 0;

    APPEND(text, metric->name, suffix);
    for (; labels < METRIC_LABELS_MAX && metric->labels[labels]; labels++)
        append_label(text, labels, metric->labels[labels], sample->labels[labels]);
    if (bound)
        append_label(text, labels++, "le", bound);
    APPEND(text, labels > 0 ? "} " : " ", value.text, "\n");
}

static void append_histogram(struct buffer *text, const struct metric *metric,
                             const struct sample *sample) {
    const struct histogram *histogram = sample->histogram;
    const struct number total = format_number(histogram->count, UNIT_NONE);
    uint64_t counts[BOUND_COUNT];

    histogram_cumulate(histogram, bounds, BOUND_COUNT, counts);
    for (size_t i = 0; i < BOUND_COUNT; i++) {
        const struct number bound = format_number(bounds[i], UNIT_US);

        append_line(text, metric, sample, "_bucket", bound.text,
                    format_number(counts[i], UNIT_NONE));
    }
    append_line(text, metric, sample, "_bucket", "+Inf", total);
    append_line(text, metric, sample, "_sum", NULL,
                format_number((uint64_t)histogram->sum, UNIT_US));
    append_line(text, metric, sample, "_count", NULL, total);
}

static void append_family(struct buffer *text, const struct metric *metric,
                          const struct sample *sample) {
    static const char *const types[] = {
        [METRIC_GAUGE] = "gauge",
        [METRIC_COUNTER] = "counter",
        [METRIC_HISTOGRAM] = "histogram",
    };

    APPEND(text, "# HELP ", metric->name, " ", metric->help, ".\n");
    APPEND(text, "# TYPE ", metric->name, " ", types[metric->type], "\n");
    for (; sample; sample = sample->next) {
        if (sample->histogram)
            append_histogram(text, metric, sample);
        else
            append_line(text, metric, sample, "", NULL,
                        format_number(sample->number, metric->unit));
    }
}

static void append_etcd_metrics(struct buffer *text, const struct statistics *statistics) {
    for (const struct etcd_metric *etcd = etcd_metrics; etcd->name; etcd++) {
        struct metric renamed = metric_registry[etcd->statistic];

        renamed.name = etcd->name;
        if (statistics->first[etcd->statistic])
            append_family(text, &renamed, statistics->first[etcd->statistic]);
    }
}

char *statistics_to_prometheus(const struct statistics *statistics) {
    struct buffer text = BUFFER_NULL;

    for (size_t i = 0; i < STATISTIC_COUNT; i++)
        if (metric_registry[i].name && statistics->first[i])
            append_family(&text, &metric_registry[i], statistics->first[i]);
    if (statistics->with_etcd_metrics)
        append_etcd_metrics(&text, statistics);
    return buffer_finish_text(&text);
}
