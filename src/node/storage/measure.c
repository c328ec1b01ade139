/*
 * measure: what the node knows of its log and state in numbers. What only a lane may read is read
 * there when somebody asks, the log first; what is counted all the time is counted on the loop.
 */
#include <sys/param.h>

#include "metrics/statistics.h"
#include "node/storage/storage.h"
#include "store/fs/ballast.h"

static void run_measure_state(struct job *job) {
    struct node *node = container_of(job, struct storage, measure.job)->node;

    /* Of a state that can't be read the next read says so. */
    (void)state_get_stats(node->state, &node->storage->measure.next.state);
}

static void state_measured(struct job *job) {
    struct storage *storage = container_of(job, struct storage, measure.job);
    struct node *node = storage->node;

    storage->measure.under_way = false;
    storage->measure.last = storage->measure.next;
    storage->measure.has_last = true;
    service_measured(node->service);
}

static void run_measure_log(struct job *job) {
    struct node *node = container_of(job, struct storage, measure.job)->node;

    log_store_get_stats(node->log, &node->storage->measure.next.log);
}

static void log_measured(struct job *job) {
    struct node *node = container_of(job, struct storage, measure.job)->node;

    node->storage->measure.job = (struct job){.run = run_measure_state, .done = state_measured};
    node->host->submit(node->host, LANE_STATE, &node->storage->measure.job);
}

void measure_start(void *data) {
    struct node *node = data;

    if (node->storage->measure.under_way)
        return;
    node->storage->measure.under_way = true;
    node->storage->measure.job = (struct job){.run = run_measure_log, .done = log_measured};
    node->host->submit(node->host, LANE_LOG, &node->storage->measure.job);
}

static void add_measured(const struct node *node, struct statistics *statistics) {
    const struct log_store_stats *log = &node->storage->measure.last.log;
    const struct state_stats *state = &node->storage->measure.last.state;
    uint64_t room = space_room(node), quota = node->storage->quota.bytes;

    statistics_add(statistics, STATISTIC_LOG_ENTRIES, NULL, log->entries);
    statistics_add(statistics, STATISTIC_LOG_BYTES, NULL, log->bytes);
    statistics_add(statistics, STATISTIC_LOG_FILES, NULL, log->files);
    statistics_add(statistics, STATISTIC_LOG_FLUSHES, NULL, log->flushes);
    statistics_add(statistics, STATISTIC_STATE_KEYS, NULL, state->keys);
    statistics_add(statistics, STATISTIC_STATE_BYTES, NULL, state_get_room(node->state).bytes);
    if (quota > 0)
        room = MIN(room, quota - MIN(quota, state->live_bytes));
    if (room != UINT64_MAX)
        statistics_add(statistics, STATISTIC_STATE_BYTES_MAX, NULL,
                       state_get_room(node->state).bytes + room);
    statistics_add(statistics, STATISTIC_STATE_FILES, NULL, state->files);
    statistics_add(statistics, STATISTIC_MERGES_COUNT, NULL, state->flushes + state->merges);
    statistics_add(statistics, STATISTIC_MERGES_BYTES, NULL,
                   state->flushed_bytes + state->merged_bytes);
    statistics_add(statistics, STATISTIC_MERGES_DURATION, NULL, node->storage->merge.microseconds);
    statistics_add(statistics, STATISTIC_MERGES_BACKLOG, NULL, state->garbage_bytes);
    statistics_add(statistics, STATISTIC_STATE_CACHE_HITS, NULL, state->cache_hits);
    statistics_add(statistics, STATISTIC_STATE_CACHE_MISSES, NULL, state->cache_misses);
}

static void add_reader_lanes(const struct node *node, struct statistics *statistics) {
    const struct reader_lanes_load *load = reader_lanes_load(node->reader_lanes);

    statistics_add(statistics, STATISTIC_READERS_LANES, NULL, load->lanes);
    statistics_add(statistics, STATISTIC_READERS_BUSY, NULL, load->running);
    statistics_add(statistics, STATISTIC_READERS_WAITING, NULL, load->waiting);
    statistics_add(statistics, STATISTIC_READERS_JOBS, NULL, load->jobs);
}

void measure_add(void *data, struct statistics *statistics) {
    const struct node *node = data;

    if (node->storage->measure.has_last)
        add_measured(node, statistics);
    statistics_add_histogram(statistics, STATISTIC_LOG_FLUSH_LATENCY, NULL,
                             &node->storage->measure.write_latency);
    add_reader_lanes(node, statistics);
    history_add_statistics(node, statistics);
    scrubbing_add_statistics(node, statistics);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_COUNT, NULL,
                   node->storage->compaction.stats.count);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_INDEX, NULL,
                   node->storage->compaction.stats.index);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_BYTES, NULL,
                   node->storage->compaction.stats.bytes);
    statistics_add(statistics, STATISTIC_SNAPSHOTS_DURATION, NULL,
                   node->storage->compaction.stats.duration_ms);
    if (node->storage->space.free != UINT64_MAX)
        statistics_add(statistics, STATISTIC_DISK_FREE, NULL, node->storage->space.free);
    statistics_add(statistics, STATISTIC_DISK_BALLAST, NULL, ballast_size(node->directory.ballast));
}

bool measure_busy(const struct node *node) {
    return node->storage->measure.under_way;
}
