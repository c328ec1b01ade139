/*
 * Rereads the files of a member that cannot run on them, because the error may be transient
 * (docs/internals/repair.md#errors-that-pass). This happens in the phases STANDING_IN and VOTING,
 * at growing intervals.
 *
 * A recheck reads the files that a start needs, and those files of the state that have failed
 * before. If all are readable, the node is opened as after a restart. If only the log is, the
 * member reopens so that it can at least vote.
 *
 * The repair continues all the same if it has already moved some files aside, or if the leader has
 * declared the data directory out of date. The member then keeps the file `repair.wanted`.
 */
#include <sys/param.h>

#include "base/message_ids.h"
#include "node/repair/repair.h"
#include "node/storage/storage.h"

enum {
    PAUSE_MIN_MS = 1000,
    PAUSE_PER_COST = 10, /* a failing disk may take seconds for each attempt */
};

static bool lacks_holdings(const struct repair *repair) {
    return repair->phase == REPAIR_STANDING_IN && repair->holdings.has_read_error;
}

static void recheck_work(struct job *job) {
    struct repair *repair = container_of(job, struct repair, recheck.job);

    if (lacks_holdings(repair))
        holdings_read(&repair->holdings, &repair->damaged, repair->wanted.request.member_id);
    repair->recheck.found = repair->phase == REPAIR_VOTING
                                ? repair_recheck_state(repair->path, repair->recheck.mark_index)
                                : repair_recheck(repair->path);
}

static void recheck_done(struct job *job) {
    struct repair *repair = container_of(job, struct repair, recheck.job);
    struct repair_recheck *recheck = &repair->recheck;
    struct node *node = repair->node;
    enum damage assumed = repair->cannot_vote ? DAMAGE_MEMBER : repair->wanted.request.damage;
    uint64_t now = node_now(node), waited = now - repair->found_at;
    uint64_t pause = PAUSE_MIN_MS + waited / 20 + PAUSE_PER_COST * (now - recheck->begun_at);

    repair->awaits = REPAIR_AWAITS_NOTHING;
    recheck->next_at = now + MIN(pause, REPAIR_STAND_IN_MS);
    if (repair->phase == REPAIR_STANDING_IN)
        node->identity.standing = repair->holdings.standing;
    if (recheck->found >= assumed) {
        recheck->has_seen_error = true;
        return;
    }
    /* If no recheck has seen the error, it may be one that appears only at a start or on a write.
     * Wait in that case, so that the node does not reopen all the time. */
    if (node->stopping || (!recheck->has_seen_error && waited < REPAIR_STAND_IN_MS))
        return;
    repair_log(node, LOG_NOTICE, MESSAGE_REPAIR_WAITS,
               "An error has passed, so this member tries its own files again. Check the disk. The "
               "error was: %s.",
               repair->wanted.request.cause);
    repair_resume_member(node);
}

bool repair_recheck_is_due(const struct node *node) {
    const struct repair *repair = node->repair;

    if (!repair->stand_in_path)
        return false; /* the member still runs on its own files */
    if (!repair->wanted.unusable && !repair->wanted.has_failed && !lacks_holdings(repair))
        return false; /* its files may still work, so it resumes after REPAIR_STAND_IN_MS anyway */
    if (repair->answer.code == ERROR_OK)
        return false; /* the leader is preparing the repair */
    return node_now(node) >= repair->recheck.next_at;
}

void repair_start_recheck(struct node *node) {
    struct repair *repair = node->repair;

    repair->awaits = REPAIR_AWAITS_DISK;
    repair->recheck.begun_at = node_now(node);
    repair->recheck.mark_index = node->storage->compaction.stats.index;
    repair->recheck.job = (struct job){.run = recheck_work, .done = recheck_done};
    node->host->submit(node->host, LANE_BACKGROUND, &repair->recheck.job);
}
