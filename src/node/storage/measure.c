/*
 * measure: what the node knows of its log and state in numbers. What only a lane may read is read
 * there when somebody asks, the log first; what is counted all the time is counted on the loop.
 */
#include "metrics/statistics.h"
#include "node/node_internal.h"
#include "store/fs/ballast.h"

static void run_measure_state(struct job *job) {
    struct node *node = container_of(job, struct node, measure.job);

    /* Of a state that can't be read the next read says so. */
    (void)state_get_stats(node->state, &node->measure.next.state);
}

static void state_measured(struct job *job) {
    struct node *node = container_of(job, struct node, measure.job);

    node->measure.under_way = false;
    node->measure.last = node->measure.next;
    node->measure.has_last = true;
    service_measured(node->service);
}

static void run_measure_log(struct job *job) {
    struct node *node = container_of(job, struct node, measure.job);

    log_store_get_stats(node->log, &node->measure.next.log);
}

static void log_measured(struct job *job) {
    struct node *node = container_of(job, struct node, measure.job);

    node->measure.job = (struct job){.run = run_measure_state, .done = state_measured};
    node->host->submit(node->host, LANE_STATE, &node->measure.job);
}

void measure_start(void *data) {
    struct node *node = data;

    if (node->measure.under_way)
        return;
    node->measure.under_way = true;
    node->measure.job = (struct job){.run = run_measure_log, .done = log_measured};
    node->host->submit(node->host, LANE_LOG, &node->measure.job);
}

static void add_measured(const struct node *node, struct statistics *statistics) {
    const struct log_store_stats *log = &node->measure.last.log;
    const struct state_stats *state = &node->measure.last.state;

    statistics_add(statistics, STATISTIC_LOG_ENTRIES, NULL, log->entries);
    statistics_add(statistics, STATISTIC_LOG_BYTES, NULL, log->bytes);
    statistics_add(statistics, STATISTIC_LOG_FILES, NULL, log->files);
    statistics_add(statistics, STATISTIC_LOG_FLUSHES, NULL, log->flushes);
    statistics_add(statistics, STATISTIC_STATE_KEYS, NULL, state->keys);
    statistics_add(statistics, STATISTIC_STATE_BYTES, NULL, state_get_room(node->state).bytes);
    statistics_add(statistics, STATISTIC_STATE_FILES, NULL, state->files);
    statistics_add(statistics, STATISTIC_MERGES_COUNT, NULL, state->flushes + state->merges);
    statistics_add(statistics, STATISTIC_MERGES_BYTES, NULL,
                   state->flushed_bytes + state->merged_bytes);
    statistics_add(statistics, STATISTIC_MERGES_DURATION, NULL, node->merge.microseconds);
    statistics_add(statistics, STATISTIC_MERGES_BACKLOG, NULL, state->garbage_bytes);
    statistics_add(statistics, STATISTIC_STATE_CACHE_HITS, NULL, state->cache_hits);
    statistics_add(statistics, STATISTIC_STATE_CACHE_MISSES, NULL, state->cache_misses);
}

void measure_add(void *data, struct statistics *statistics) {
    const struct node *node = data;

    if (node->measure.has_last)
        add_measured(node, statistics);
    statistics_add_histogram(statistics, STATISTIC_LOG_FLUSH_LATENCY, NULL,
                             &node->measure.write_latency);
    history_add_statistics(node, statistics);
    scrubbing_add_statistics(node, statistics);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_COUNT, NULL, node->compaction.stats.count);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_INDEX, NULL, node->compaction.stats.index);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_BYTES, NULL, node->compaction.stats.bytes);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_DURATION, NULL,
                   node->compaction.stats.duration_ms);
    if (node->space.free != UINT64_MAX)
        statistics_add(statistics, STATISTIC_DISK_FREE, NULL, node->space.free);
    statistics_add(statistics, STATISTIC_DISK_BALLAST, NULL, ballast_size(node->directory.ballast));
}
