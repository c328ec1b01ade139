/*
 * compaction: keeps the log short. When enough has gathered since the last mark, the state is
 * flushed to what is applied, that point is marked in the log, raft is told, and log files before
 * it go, but for the trailing entries that a follower may still want, and those behind a snapshot
 * that is on its way. No data is copied, and writes go on.
 *
 * A follower that receives a snapshot will next need the entries after it, so the leader keeps them
 * until the follower has caught up. It discards them earlier only if they grow larger than the
 * state plus TrailingBytes=, if the disk lacks space, or if the follower stops responding.
 *
 * Keeping those entries lets a follower catch up over any link that is faster than the write rate.
 */
#include <errno.h>
#include <string.h>

#include "node/storage/storage.h"

enum { RETRY_MS = 5 * 1000 };

static void finish(struct node *node, int result) {
    struct compaction *compaction = &node->storage->compaction;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_LOG_NOT_CUT);

    compaction->under_way = false;
    if (result == 0) {
        compaction->stats.count++;
        if (compaction->mark.index >
            compaction->stats.index) /* or a state was installed meanwhile */
            compaction->stats.index = compaction->mark.index;
        compaction->stats.duration_ms = node->host->now(node->host) - compaction->begun;
        compaction->stats.bytes = compaction->covered_bytes;
        compaction->covered_bytes = 0;
    } else if (result != -EAGAIN) {
        node_event(&event, node, compaction->mark.index, NULL);
        journal_with(LOG_WARNING, event.fields, "Cannot compact the log: %s.", strerror(-result));
    }
    if (result == -ENOSPC)
        retry_later(&compaction->retry, node->host->now(node->host) + RETRY_MS);
    else
        retry_end(&compaction->retry);
    log_mark_deinit(&compaction->mark);
    service_compacted(node->service, result);
    space_update(node);
}

/* ---- the last steps: old files are given up, and removed ---- */

static void run_remove(struct job *job) {
    struct node *node = container_of(job, struct storage, compaction.job)->node;

    node->storage->compaction.result = log_store_remove_dropped(node->log);
}

static void last_step_done(struct job *job) {
    struct node *node = container_of(job, struct storage, compaction.job)->node;
    int result = node->storage->compaction.result;

    if (result < 0 && result != -ENOSPC)
        node_fatal(node, "Cannot compact the log", result);
    else
        finish(node, result);
}

static void run_drop(struct job *job) {
    struct node *node = container_of(job, struct storage, compaction.job)->node;
    struct compaction *compaction = &node->storage->compaction;

    compaction->result = log_store_drop(node->log, compaction->keep_from, &compaction->first_index);
}

static void drop_done(struct job *job) {
    struct node *node = container_of(job, struct storage, compaction.job)->node;
    struct compaction *compaction = &node->storage->compaction;

    if (compaction->result < 0) {
        last_step_done(job);
        return;
    }
    member_log_cut(node->member, compaction->first_index);
    compaction->job = (struct job){.run = run_remove, .done = last_step_done};
    node->host->submit(node->host, LANE_BACKGROUND, &compaction->job);
}

/* ---- the mark goes into the log ---- */

static void run_mark(struct job *job) {
    struct node *node = container_of(job, struct storage, compaction.job)->node;
    struct compaction *compaction = &node->storage->compaction;

    /* Without space it is kept in the log's buffer, and may be the only thing there that waits. */
    compaction->result = log_store_set_mark(node->log, &compaction->mark);
    if (compaction->result == 0 || compaction->result == -ENOSPC)
        compaction->result = log_store_flush(node->log);
}

/* For a follower that has just been sent a state as much of the log stays as that is large, so that
 * it can go on from it. */
static uint64_t still_wanted(struct node *node) {
    uint64_t bytes = state_get_room(node->state).bytes + node->limits.trailing_bytes;
    uint64_t for_streams = node->storage->log_needed_from(node);
    uint64_t for_followers = member_log_wanted(node->member, space_for_log(node, bytes));

    return for_streams < for_followers ? for_streams : for_followers;
}

static void mark_done(struct job *job) {
    struct node *node = container_of(job, struct storage, compaction.job)->node;
    struct compaction *compaction = &node->storage->compaction;

    if (compaction->result < 0 && compaction->result != -ENOSPC) {
        node_fatal(node, "Cannot write the compaction mark to the log", compaction->result);
        return;
    }
    compaction->keep_from = 0;
    if (compaction->result == 0)
        compaction->keep_from =
            member_compacted(node->member, &compaction->mark, node->limits.trailing_entries,
                             space_for_log(node, node->limits.trailing_bytes), still_wanted(node));
    if (compaction->keep_from == 0) {
        finish(node, compaction->result ? compaction->result : -EAGAIN);
        return;
    }
    compaction->job = (struct job){.run = run_drop, .done = drop_done};
    node->host->submit(node->host, LANE_LOG, &compaction->job);
}

/* ---- the first step: what the mark names is made durable in the state ---- */

void compaction_resume(struct node *node) {
    struct compaction *compaction = &node->storage->compaction;
    bool flushed = node->storage->merge.backlog.durable_index >= compaction->mark.index;

    if (!compaction->awaits_merge || !(flushed || node->storage->install.under_way ||
                                       retry_is_needed(&node->storage->merge.retry)))
        return;
    compaction->awaits_merge = false;
    if (!flushed || node->storage->install.under_way) {
        finish(node, node->storage->install.under_way ? -EAGAIN : -ENOSPC);
        return;
    }
    compaction->job = (struct job){.run = run_mark, .done = mark_done};
    node->host->submit(node->host, LANE_LOG, &compaction->job);
}

void compaction_begin(struct node *node, uint64_t mark_index, uint64_t entries, uint64_t bytes) {
    node->storage->compaction.stats.index = mark_index;
    node->storage->compaction.entries = entries;
    node->storage->compaction.bytes = bytes;
}

void compaction_start(struct node *node) {
    struct compaction *compaction = &node->storage->compaction;

    if (compaction->under_way)
        return;
    if (node->storage->install.under_way || node->stopping ||
        !member_mark_applied(node->member, &compaction->mark)) {
        service_compacted(node->service, -EAGAIN);
        return;
    }
    if (compaction->mark.index == compaction->stats.index) {
        log_mark_deinit(&compaction->mark); /* nothing was applied since the last one */
        retry_end(&compaction->retry);
        service_compacted(node->service, 0);
        return;
    }
    compaction->under_way = true;
    compaction->begun = node->host->now(node->host);
    compaction->covered_bytes += compaction->bytes;
    compaction->entries = compaction->bytes = 0;
    compaction->awaits_merge = true;
    compaction_resume(node);
}

void compaction_tick(struct node *node) {
    uint64_t now = node->host->now(node->host);

    if (!retry_begin(&node->storage->compaction.retry, now))
        return;
    retry_later(&node->storage->compaction.retry, now + RETRY_MS); /* if none can begin now */
    compaction_start(node);
}

uint64_t compaction_deadline(const struct node *node) {
    return retry_deadline(&node->storage->compaction.retry);
}

void compaction_count(struct node *node, const struct log_entry *entries, size_t count) {
    struct compaction *compaction = &node->storage->compaction;

    compaction->entries += count;
    for (size_t i = 0; i < count; i++)
        compaction->bytes += entries[i].size;
}

/* All members count the same entries, and would all slow down for a compaction at the same time. So
 * each starts early by its own share of the limit, of less than an eighth. The low 16 bits of an id
 * are the same in all successors. */
static uint64_t staggered(const struct node *node, uint64_t limit) {
    enum { SHARES = 1024 };

    return limit - limit / 8 / SHARES * ((node->identity.member_id >> 16) % SHARES);
}

void compaction_start_if_due(struct node *node) {
    struct compaction *compaction = &node->storage->compaction;

    if (compaction->entries >= staggered(node, node->limits.snapshot_entries) ||
        compaction->bytes >= space_for_log(node, node->limits.snapshot_bytes))
        compaction_start(node);
}

bool compaction_busy(const struct node *node) {
    return node->storage->compaction.under_way;
}

void compaction_deinit(struct node *node) {
    log_mark_deinit(&node->storage->compaction.mark);
}
