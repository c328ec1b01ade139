/*
 * checkpoint: keeps the state's own write-ahead log short between compactions. That log holds old
 * and new values, so with large values it would take more of the disk than the entries that are
 * counted for the next compaction. A checkpoint of the state alone lets its files go, and says
 * nothing about the raft log.
 *
 * What is merged while a checkpoint runs stays until the next one. So a merge keeps in step with
 * the pages that the disk takes meanwhile, a little at a time: otherwise nothing would bound that
 * log. The checkpoint hurries before it comes to that.
 *
 * Between checkpoints, pages that the cache had no room for go to their places from here, so that
 * the state lane need not wait for that.
 */
#include <errno.h>

#include "node/node_internal.h"

enum { LIMIT_MIN = 1024 * 1024 };

static void run(struct job *job) {
    struct node *node = container_of(job, struct node, checkpoint.job);
    uint64_t durable_index;

    node->checkpoint.result = state_checkpoint(node->state, &durable_index);
}

static void done(struct job *job) {
    struct node *node = container_of(job, struct node, checkpoint.job);

    node->checkpoint.under_way = false;
    /* Without space the log stays longer, until the next checkpoint or compaction. */
    if (node->checkpoint.result < 0 && node->checkpoint.result != -ENOSPC) {
        node_state_fatal(node, "The state can't be written", node->checkpoint.result);
        return;
    }
    checkpoint_ended(node);
}

/* While the state is replaced nothing is applied, and it may not be asked for its pages. */
static bool is_watched(const struct node *node) {
    return node->checkpoint.running > 0 && !node->install.under_way;
}

static void count_anew(struct node *node) {
    node->checkpoint.bytes = 0;
    node->checkpoint.pages = state_pages_written(node->state);
    node->checkpoint.logged = state_get_room(node->state).logged;
}

void checkpoint_begun(struct node *node) {
    node->checkpoint.running++;
    count_anew(node);
}

void checkpoint_ended(struct node *node) {
    check(node->checkpoint.running > 0);
    node->checkpoint.running--;
    /* One that waited behind it begins only now, and covers what was merged until now. */
    if (is_watched(node))
        count_anew(node);
}

bool checkpoint_progress(const struct node *node, uint64_t *ret_done, uint64_t *ret_total) {
    uint64_t begin = node->checkpoint.pages, end, written;

    if (!is_watched(node))
        return false;
    end = state_checkpoint_end(node->state);
    written = state_pages_written(node->state);
    if (written < begin || end <= begin)
        return false;
    *ret_total = end - begin;
    *ret_done = written < end ? written - begin : *ret_total;
    return true;
}

static uint64_t checkpoint_limit(const struct node *node) {
    uint64_t limit = node->space.free / 16;

    if (limit > node->limits.checkpoint_bytes)
        return node->limits.checkpoint_bytes;
    return limit < LIMIT_MIN ? LIMIT_MIN : limit;
}

/* What may be merged beside a checkpoint that has come so far: a quarter at once, so that nothing
 * waits for one that takes no time. (A state that was replaced counts its pages anew.) */
static uint64_t allowed_bytes(const struct node *node) {
    uint64_t all = checkpoint_limit(node), at_once = all / 4;
    uint64_t done, total;

    if (!checkpoint_progress(node, &done, &total))
        return at_once;
    return at_once + (uint64_t)((double)(all - at_once) * (double)done / (double)total);
}

bool checkpoint_is_late(const struct node *node) {
    return is_watched(node) && node->checkpoint.bytes >= allowed_bytes(node) / 2;
}

bool checkpoint_holds_merge(const struct node *node) {
    if (node->write_back.under_way && state_is_congested(node->state))
        return true;
    return is_watched(node) && node->checkpoint.bytes >= allowed_bytes(node);
}

static void run_write_back(struct job *job) {
    struct node *node = container_of(job, struct node, write_back.job);

    node->write_back.result = state_write_back(node->state);
}

static void write_back_done(struct job *job) {
    struct node *node = container_of(job, struct node, write_back.job);

    node->write_back.under_way = false;
    /* Without space it is tried again by whoever writes the next pages. */
    if (node->write_back.result < 0 && node->write_back.result != -ENOSPC)
        node_state_fatal(node, "The state can't be written", node->write_back.result);
}

static void write_back(struct node *node) {
    if (node->write_back.under_way || node->install.under_way || node->stopping ||
        !state_wants_write_back(node->state))
        return;
    node->write_back.under_way = true;
    node->write_back.job = (struct job){.run = run_write_back, .done = write_back_done};
    node->host->submit(node->host, LANE_BACKGROUND, &node->write_back.job);
}

/* A state that was replaced has a log that begins anew. */
static uint64_t logged_since(const struct node *node) {
    uint64_t logged = state_get_room(node->state).logged;

    return logged >= node->checkpoint.logged ? logged - node->checkpoint.logged : logged;
}

/* New pages count, as they have no space on the disk until the checkpoint; no more than were
 * logged, for a file system that compresses seems to lack many. */
static uint64_t grown_since(const struct node *node) {
    uint64_t logged = logged_since(node), unwritten = state_get_room(node->state).unwritten;

    return logged + (unwritten < logged ? unwritten : logged);
}

/* Within a merge a checkpoint would let nothing of that one's log go. */
void checkpoint_count(struct node *node, bool merged) {
    write_back(node);
    node->checkpoint.bytes = grown_since(node);
    if (merged && node->checkpoint.bytes >= checkpoint_limit(node))
        checkpoint_start(node);
}

void checkpoint_start(struct node *node) {
    struct checkpoint *checkpoint = &node->checkpoint;

    if (checkpoint->running > 0 || node->install.under_way || node->stopping)
        return;
    checkpoint_begun(node);
    checkpoint->under_way = true;
    checkpoint->job = (struct job){.run = run, .done = done};
    node->host->submit(node->host, LANE_BACKGROUND, &checkpoint->job);
}
