/*
 * merge: schedules the state's flushes and merges (store/state/maintenance.h). Each step is
 * prepared on the state lane, runs on the merge lane, and is finished on the state lane.
 *
 * Entries that are applied during a step fill the next table. The allowed size of that table grows
 * as the step proceeds, so a slow disk delays every write a little instead of stopping all of them
 * for a whole step.
 *
 * The active table is flushed:
 *
 * - when it is full. It holds half of StateCacheBytes=, but at most 32 MiB; space_for_table()
 *   adjusts that to the free disk space;
 * - when writes have paused for QUIET_MS, or its first write is AGE_MS old;
 * - when skipping its tombstones has cost scans more work than a flush would;
 * - before the log is compacted, and when the node stops.
 *
 * Even the smallest flush writes several files, which is too costly for every write of a slow
 * trickle. So small flushes are put off, unless they would free disk space.
 */
#include <errno.h>
#include <sys/param.h>

#include "base/allocator.h"
#include "node/storage/storage.h"
#include "store/fs/ballast.h"

enum {
    QUIET_MS = 1000,    /* the table is flushed after this long without a write */
    AGE_MS = 30 * 1000, /* the table is flushed this long after its first write */
    TIGHT_AGE_MS = 250, /* replaces AGE_MS on a nearly full disk, where only a flush frees space */
    IDLE_AGE_MS = 600 * 1000, /* replaces AGE_MS for a small table without changes */
    BUSY_FILL_MS = 500,       /* a node is busy if writes fill half a table in this time */
    LONG_STEP_ROOM = 8,       /* in files: twice what such a step writes */
    SMALL_WEIGHT = 256 * 1024,
    PROMPT_FLUSHES = 3,      /* this many small tables in a row wait only for QUIET_MS */
    THROTTLE_MS = 2,         /* how often to check a step's progress while applying is held up */
    SCRATCH_RETRY_MS = 2000, /* the pause before a merge that lacked space is retried */
    /* How many tables' worth of changes may accumulate while a flush lacks space. */
    STUCK_TABLES = 32,
    /* If the scratch space holds fewer tables than this, merges go before flushes. */
    SCRATCH_TABLES = 3,
    /* A table is flushed up to this many percent early, to get out of step with the other members'
     * flushes. */
    EARLY_PERCENT_MAX = 50,
    DRIFT_PERCENT = 10, /* the smaller range that is used once they are out of step */
    /* After a table has grown this large, memory is returned to the system at the next pause in
     * writes. */
    TRIM_WEIGHT = 1024 * 1024,
};

/* ---- throttling ---- */

bool merge_progress(const struct node *node, uint64_t *ret_done, uint64_t *ret_total) {
    uint64_t done = state_step_progress(node->state);

    if (!node->storage->merge.running)
        return false;
    *ret_total = node->storage->merge.expected;
    *ret_done = MIN(done, *ret_total);
    return true;
}

/* Returns how large the table may grow at this point of the step. During a flush, the next table
 * may grow to its full size. During a merge step, it may grow by half of the room that was left
 * when the step began. */
static uint64_t allowed_weight(const struct node *node) {
    const struct merge *merge = &node->storage->merge;
    uint64_t limit = space_for_table(node), most = limit + limit / 2, allowance, done, total;

    /* While a flush waits for space, keep applying: reads must continue, and so must the history
     * compaction that frees the space. */
    if (retry_is_needed(&merge->retry))
        return STUCK_TABLES * node->limits.table_bytes;
    if (!merge_progress(node, &done, &total) || merge->start_weight >= most)
        return most;
    allowance = merge->options.flush ? MIN(limit, most - merge->start_weight)
                                     : (most - merge->start_weight) / 2;
    return merge->start_weight + allowance / 2 + allowance / 2 * done / total;
}

bool merge_holds_applies(const struct node *node) {
    return node->storage->merge.backlog.weight > allowed_weight(node);
}

void merge_note_applied(struct node *node, const struct state_backlog *backlog) {
    struct merge *merge = &node->storage->merge;

    merge->last_applied_at = node->host->now(node->host);
    if (merge->backlog.weight == 0)
        merge->first_applied_at = merge->last_applied_at;
    merge->backlog = *backlog;
    if (backlog->weight >= space_for_table(node) / 2) {
        merge->steady_until = merge->last_applied_at + AGE_MS;
        if (merge->last_applied_at < merge->first_applied_at + BUSY_FILL_MS ||
            merge_holds_applies(node))
            merge->busy_until = merge->last_applied_at + QUIET_MS;
    }
    merge->has_grown |= backlog->weight >= TRIM_WEIGHT;
}

/* ---- one step ---- */

static void submit(struct node *node, enum lane lane, void (*run)(struct job *job),
                   void (*done)(struct job *job)) {
    node->storage->merge.job = (struct job){.run = run, .done = done};
    node->host->submit(node->host, lane, &node->storage->merge.job);
}

static void finish_work(struct job *job) {
    struct storage *storage = container_of(job, struct storage, merge.job);
    struct node *node = storage->node;

    storage->merge.step.result = state_finish_step(node->state);
    storage->merge.step.backlog = state_get_backlog(node->state);
    if (storage->merge.step.look.wanted || storage->merge.step.result == -ENOSPC)
        storage->merge.step.look = space_look(node);
    if (storage->merge.step.trims) /* on this lane, because its malloc arena held the tables */
        allocator_trim();
}

static void finish_done(struct job *job) {
    struct node *node = container_of(job, struct storage, merge.job)->node;
    struct merge *merge = &node->storage->merge;
    int result = merge->step.result;

    if (result < 0 && result != -ENOSPC) {
        node_state_fatal(node, "The state can't be written", result);
        return;
    }
    merge->under_way = merge->running = false;
    merge->backlog = merge->step.backlog;
    merge->microseconds += merge->step.microseconds;
    space_seen(node, merge->step.look);
    if (merge->options.flush) {
        merge->steps_since_flush = 0;
        storage_note_flush(node, result);
    } else {
        merge->steps_since_flush++;
        merge->checked_mode = merge->options.mode;
        merge->scratch_retry_at = result != 0 ? node->host->now(node->host) + SCRATCH_RETRY_MS : 0;
    }
    compaction_resume(node);
}

static void step_work(struct job *job) {
    struct node *node = container_of(job, struct storage, merge.job)->node;
    uint64_t begun = node->host->microseconds(node->host);

    state_run_step(node->state);
    node->storage->merge.step.microseconds = node->host->microseconds(node->host) - begun;
}

static void step_done(struct job *job) {
    struct node *node = container_of(job, struct storage, merge.job)->node;

    node->storage->merge.step.look.wanted = space_wants_look(node);
    submit(node, LANE_STATE, finish_work, finish_done);
}

static void prepare_work(struct job *job) {
    struct storage *storage = container_of(job, struct storage, merge.job);
    struct node *node = storage->node;

    if (storage->merge.options.flush) /* if this fails, the ordinary step does the flush */
        (void)state_flush_without_expired(node->state);
    state_prepare_step(node->state, &storage->merge.options);
    storage->merge.step.backlog = state_get_backlog(node->state);
}

static void prepare_done(struct job *job) {
    struct node *node = container_of(job, struct storage, merge.job)->node;
    struct merge *merge = &node->storage->merge;

    merge->expected = merge->options.flush
                          ? merge->backlog.weight + 1
                          : MAX(node->limits.table_bytes, merge->step.backlog.merge_weight);
    merge->backlog = merge->step.backlog;
    merge->start_weight = merge->backlog.weight;
    merge->running = true;
    merge->has_changes &= !merge->options.flush;
    submit(node, LANE_MERGE, step_work, step_done);
}

/* ---- scheduling ---- */

static bool is_tight(const struct node *node) {
    return node->storage->space.alarm ||
           node->storage->space.free < space_reserved(node) + node->storage->space.reserve / 4;
}

static uint64_t quiet_at(const struct merge *merge) {
    return merge->last_applied_at + QUIET_MS;
}

/* Whether a long step, which combines files, would neither hold up writes nor use the reserve. */
static bool can_spare_long_step(const struct node *node, uint64_t now) {
    const struct merge *merge = &node->storage->merge;
    uint64_t needed = space_reserved(node) + LONG_STEP_ROOM * merge->backlog.merge_weight;

    return now >= merge->busy_until && merge->backlog.weight < space_for_table(node) / 2 &&
           node->storage->space.free > needed;
}

static enum merge_mode current_mode(const struct node *node, uint64_t now) {
    const struct merge *merge = &node->storage->merge;

    if (is_tight(node))
        return MERGE_TIGHT;
    if (now >= MIN(merge->steady_until, quiet_at(merge)))
        return MERGE_QUIET;
    return can_spare_long_step(node, now) ? MERGE_STEADY : MERGE_BUSY;
}

/* Returns the space that merges may use. It includes three quarters of the ballast, which merges
 * give back afterwards. The last quarter is left for the raft log. */
static uint64_t find_scratch(const struct node *node) {
    if (node->storage->space.free == UINT64_MAX)
        return UINT64_MAX;
    return node->storage->space.free + ballast_available(node->directory.ballast) / 4 * 3;
}

static uint64_t flush_weight(const struct node *node) {
    uint64_t full = space_for_table(node);

    return full - full * node->storage->merge.early_percent / 100;
}

/* Chooses at random how early the next table is flushed. All members apply the same entries, and
 * would otherwise slow down for a flush at the same time. A pause in writes or a log compaction
 * makes all members flush together again, so the random range is much wider after those. */
static void stagger_next_flush(struct node *node) {
    bool in_step = node->storage->merge.backlog.weight < flush_weight(node);

    node->storage->merge.early_percent =
        (unsigned)(node->host->random(node->host) % (in_step ? EARLY_PERCENT_MAX : DRIFT_PERCENT));
}

/* Whether a flush would free neither disk space nor memory, and hardly shorten the next start. */
static bool table_is_small(const struct node *node) {
    const struct merge *merge = &node->storage->merge;

    return merge->backlog.weight < SMALL_WEIGHT && !merge->backlog.changes_header &&
           !merge->has_grown && merge->checked_mode >= MERGE_QUIET && !is_tight(node);
}

/* Returns the time at which to flush a small table. Such flushes are put off, because each writes
 * several files and a manifest, however little the table holds. */
static uint64_t small_flush_due_at(const struct merge *merge) {
    if (!merge->has_changes)
        return merge->first_applied_at + IDLE_AGE_MS;
    return MIN(merge->first_applied_at + AGE_MS,
               merge->small_flushes < PROMPT_FLUSHES ? quiet_at(merge) : UINT64_MAX);
}

static uint64_t flush_due_at(const struct node *node) {
    const struct merge *merge = &node->storage->merge;

    if (retry_is_needed(&merge->retry))
        return retry_deadline(&merge->retry);
    if (merge->backlog.weight == 0)
        return UINT64_MAX;
    if (merge->backlog.weight >= flush_weight(node) || node->storage->compaction.awaits_merge ||
        state_wants_flush(node->state))
        return 0;
    if (table_is_small(node))
        return small_flush_due_at(merge);
    return MIN(quiet_at(merge), merge->first_applied_at + (is_tight(node) ? TIGHT_AGE_MS : AGE_MS));
}

static uint64_t merge_due_at(const struct node *node, uint64_t now) {
    const struct merge *merge = &node->storage->merge;

    if (state_wants_merge(node->state) || current_mode(node, now) > merge->checked_mode)
        return 0;
    if (merge->scratch_retry_at != 0)
        return merge->scratch_retry_at;
    return merge->backlog.weight == 0 && (merge->has_grown || merge->checked_mode < MERGE_QUIET)
               ? quiet_at(merge)
               : UINT64_MAX;
}

/* Whether a merge step should run before a flush. It should if merges are behind, or if disk space
 * is short. Flushed tombstones must not use up the space that a merge needs to remove the deleted
 * data. */
static bool merges_go_first(const struct node *node) {
    return node->storage->merge.steps_since_flush < node->storage->merge.backlog.merge_steps ||
           find_scratch(node) < SCRATCH_TABLES * node->limits.table_bytes;
}

static void start_step(struct node *node, bool flush, uint64_t now) {
    struct merge *merge = &node->storage->merge;

    if (flush) {
        stagger_next_flush(node);
        merge->small_flushes =
            merge->backlog.weight < SMALL_WEIGHT ? merge->small_flushes + table_is_small(node) : 0;
    }
    merge->under_way = true;
    merge->options =
        (struct state_step_options){flush, current_mode(node, now), flush ? 0 : find_scratch(node)};
    merge->step.trims =
        merge->has_grown && !flush && merge->backlog.weight == 0 && now >= quiet_at(merge);
    merge->has_grown &= !merge->step.trims;
    submit(node, LANE_STATE, prepare_work, prepare_done);
}

void merge_advance(struct node *node) {
    struct merge *merge = &node->storage->merge;
    uint64_t now = node->host->now(node->host), flush_at, merge_at;

    merge->deadline = merge->running && node->storage->apply_held ? now + THROTTLE_MS : UINT64_MAX;
    if (merge->under_way || node->storage->install.under_way)
        return;
    flush_at = flush_due_at(node);
    /* A stopping node merges only to keep up with its flushes. */
    merge_at = node->stopping && flush_at > now ? UINT64_MAX : merge_due_at(node, now);
    if (merge_at <= now && (flush_at > now || merges_go_first(node)))
        start_step(node, false, now);
    else if (flush_at <= now)
        start_step(node, true, now);
    else
        merge->deadline = MIN(flush_at, merge_at);
}

uint64_t merge_deadline(const struct node *node) {
    return node->storage->merge.deadline;
}

bool merge_busy(const struct node *node) {
    return node->storage->merge.under_way;
}
