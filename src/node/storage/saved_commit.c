/*
 * saved_commit: keeps the commit index across a crash, so that the member still defends its writes
 * against restored members (docs/internals/repair.md#the-saved-commit-index), and can apply them
 * again without a leader.
 *
 * Saving the index is cheap, because each flush of the log overwrites the file `log/synced` anyway.
 * The file is synced about once a second, and no client's write waits for that.
 */
#include <errno.h>

#include "node/storage/storage.h"
#include "raft/standing.h"

enum {
    /* The delay before the index is saved separately; under load, a write to the log comes first
     * and saves the index too. */
    DELAY_MS = 20,
    RETRY_MS = 1000,
};

struct log_position saved_commit_take(struct node *node) {
    struct saved_commit *saved = &node->storage->saved_commit;

    saved->due_at = 0;
    saved->taken = member_last_committed(node->member);
    return saved->taken;
}

static void save_work(struct job *job) {
    struct storage *storage = container_of(job, struct storage, saved_commit.job);

    log_store_set_committed(storage->node->log, storage->saved_commit.saving);
    storage->saved_commit.result = log_store_save_committed(storage->node->log);
}

static void save_done(struct job *job) {
    struct storage *storage = container_of(job, struct storage, saved_commit.job);
    struct saved_commit *saved = &storage->saved_commit;

    saved->in_flight = false;
    if (saved->result == -ENOSPC)
        saved->due_at = node_now(storage->node) + RETRY_MS;
    else if (saved->result < 0)
        node_fatal(storage->node, "The log can't be written", saved->result);
}

void saved_commit_flush(struct node *node) {
    struct saved_commit *saved = &node->storage->saved_commit;

    if (saved->due_at == 0 && member_last_committed(node->member).index > saved->taken.index)
        saved->due_at = node_now(node) + DELAY_MS;
}

uint64_t saved_commit_deadline(const struct node *node) {
    const struct saved_commit *saved = &node->storage->saved_commit;

    return saved->due_at == 0 || saved->in_flight || node->stopping ? UINT64_MAX : saved->due_at;
}

void saved_commit_tick(struct node *node) {
    struct saved_commit *saved = &node->storage->saved_commit;

    if (node_now(node) < saved_commit_deadline(node))
        return;
    /* Postpone the write on a slow or busy disk. Even an overwrite may block there, and would delay
     * the next flush of the log. */
    if (node->storage->slow_disk.slow || node->host->job_age(node->host, LANE_LOG) > 0) {
        saved->due_at = node_now(node) + (node->storage->slow_disk.slow ? RETRY_MS : DELAY_MS);
        return;
    }
    saved->saving = saved_commit_take(node);
    saved->in_flight = true;
    saved->job = (struct job){.run = save_work, .done = save_done};
    node->host->submit(node->host, LANE_LOG, &saved->job);
}

bool saved_commit_busy(const struct node *node) {
    return node->storage->saved_commit.in_flight;
}
