/*
 * merge: when what was applied goes from the state's table in memory to its trees. That is when the
 * table is full, a compaction needs it there, or writes have paused.
 *
 * A merge takes many short steps on the state lane, so requests wait for one step at most. What is
 * applied meanwhile fills the next table, and keeps in step with the merge: otherwise nothing would
 * bound the memory. The merge stops pausing between its steps before it comes to that.
 */
#include <errno.h>
#include <malloc.h>

#include "node/node_internal.h"

enum {
    QUIET_MS = 1000,    /* without a write, */
    AGE_MS = 30 * 1000, /* or since the first one: then a merge begins */
    PAUSE_MS = 1,
    LOOK_MS = 5, /* whether the disk has taken more pages */
    STEP_ROWS_MAX = 128,
    TRIM_WEIGHT =
        1024 * 1024, /* after so much, a pause gives the tables' memory back to the system */
};

/* What the next table may weigh: beside a merge an eighth of the limit at first, and half at its
 * end. */
static uint64_t allowed_weight(const struct node *node) {
    const struct state_backlog *backlog = &node->merge.backlog;
    uint64_t eighth = space_for_table(node) / 8;

    return backlog->rows == 0 ? 9 * eighth
                              : eighth + 3 * eighth * backlog->rows_done / backlog->rows;
}

bool merge_holds_applies(const struct node *node) {
    return node->merge.backlog.weight > allowed_weight(node);
}

void merge_note_applied(struct node *node, const struct state_backlog *backlog) {
    struct merge *merge = &node->merge;

    merge->last_applied_at = node->host->now(node->host);
    if (merge->backlog.weight == 0)
        merge->first_applied_at = merge->last_applied_at;
    merge->backlog = *backlog;
    merge->has_grown |= backlog->weight >= TRIM_WEIGHT;
}

static void run_step(struct job *job) {
    struct node *node = container_of(job, struct node, merge.job);
    struct merge_step *step = &node->merge.step;

    if (step->hurries_checkpoint)
        state_hurry_checkpoint(node->state);
    step->result = step->has_space ? state_merge_step(node->state, step->rows) : -ENOSPC;
    step->backlog = state_get_backlog(node->state);
    step->trims &= step->backlog.rows == 0;
    if (step->trims)
        malloc_trim(0);
    if (step->look.wanted)
        step->look = space_look(node);
}

static void step_done(struct job *job) {
    struct node *node = container_of(job, struct node, merge.job);
    struct merge *merge = &node->merge;
    uint64_t now = node->host->now(node->host);

    if (merge->step.result != 0 && merge->step.result != -ENOSPC) {
        node_state_fatal(node, "The state can't be written", merge->step.result);
        return;
    }
    merge->under_way = false;
    merge->backlog = merge->step.backlog;
    merge->has_grown &= !merge->step.trims;
    merge->pause_until = now + PAUSE_MS;
    space_seen(node, merge->step.look);
    if (storage_waits_for_space(node, &merge->retry, merge->step.result))
        return;
    compaction_resume(node); /* first: it has a checkpoint of its own */
    checkpoint_count(node, merge->backlog.rows == 0);
}

static void submit_step(struct node *node) {
    struct merge *merge = &node->merge;
    uint64_t rows = 1 + node->limits.table_bytes / 1024;

    merge->under_way = true;
    merge->step = (struct merge_step){
        .rows = rows < STEP_ROWS_MAX ? rows : STEP_ROWS_MAX,
        .has_space = space_is_left(node, STATE_SPACE_MIN),
        .hurries_checkpoint = checkpoint_is_late(node),
        .trims =
            merge->has_grown && node->host->now(node->host) >= merge->last_applied_at + QUIET_MS,
        .look.wanted = space_wants_look(node),
    };
    merge->job = (struct job){.run = run_step, .done = step_done};
    node->host->submit(node->host, LANE_STATE, &merge->job);
}

/* When the next step is wanted. */
static uint64_t due_at(const struct node *node) {
    const struct merge *merge = &node->merge;
    const struct state_backlog *backlog = &merge->backlog;
    uint64_t quiet = merge->last_applied_at + QUIET_MS, old = merge->first_applied_at + AGE_MS;

    if (retry_is_needed(&merge->retry))
        return retry_deadline(&merge->retry);
    if (backlog->rows > 0)
        return backlog->slows_walks || backlog->weight >= allowed_weight(node) / 2
                   ? 0
                   : merge->pause_until;
    if (backlog->weight == 0)
        return merge->has_grown ? quiet : UINT64_MAX;
    if (backlog->weight >= space_for_table(node) || backlog->slows_walks || node->space.alarm ||
        node->compaction.awaits_merge)
        return 0;
    return quiet < old ? quiet : old;
}

void merge_advance(struct node *node) {
    struct merge *merge = &node->merge;
    uint64_t now = node->host->now(node->host);

    merge->deadline = merge->under_way || node->install.under_way ? UINT64_MAX : due_at(node);
    if (merge->deadline > now)
        return;
    if (checkpoint_holds_merge(node)) {
        merge->deadline = now + LOOK_MS;
        return;
    }
    merge->deadline = UINT64_MAX;
    submit_step(node);
}
