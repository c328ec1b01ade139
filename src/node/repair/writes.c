/* The changes that a repair makes to the data directory. Each change specifies the phase that
 * follows it. */
#include <errno.h>
#include <sys/param.h>

#include "base/message_ids.h"
#include "node/peers/peers.h"
#include "node/repair/repair.h"
#include "node/storage/storage.h"
#include "store/fs/files.h"
#include "store/fs/space.h"

/* ---- on the background lane ---- */

static int write_wanted(struct repair *repair) {
    return wanted_repair_write(repair->path, &repair->wanted);
}

/* Removes the stored repair request unless it is final. An unreadable request is kept, because it
 * may be final. */
static int withdraw_wanted(struct repair *repair) {
    const struct wanted_repair stored = wanted_repair_read(repair->path);

    if (stored.request.damage == DAMAGE_NONE || wanted_repair_is_final(&stored))
        return 0;
    return wanted_repair_remove(repair->path);
}

static int discard_damaged(struct repair *repair) {
    if (!store_is_missing(repair->path, REPAIR_DAMAGED_DIRECTORY))
        repair->write.has_freed = repair_discard(repair->path, REPAIR_DAMAGED_DIRECTORY) == 0;
    return 0; /* a failure is no reason to stop */
}

static int set_aside(struct repair *repair) {
    int r;

    check(repair->phase == REPAIR_SETTING_ASIDE && repair->node->identity.repair.stands_in);
    check(repair->granted != DAMAGE_NONE &&
          repair->granted >= repair->node->identity.repair.damage);
    r = repair_set_aside(&repair->damaged, repair->node->identity.name, &repair->write.last);
    /* Delete the damaged files if the disk is full. Otherwise the member could not even open its
     * directory again. */
    if (repair->write.lacks_space || store_space_error(r) == -ENOSPC)
        discard_damaged(repair);
    return r;
}

static int write_last(struct repair *repair) {
    return last_repair_write(repair->path, &repair->write.last);
}

static void write_work(struct job *job) {
    struct repair *repair = container_of(job, struct repair, write.job);

    repair->write.result = store_space_error(repair->write.run(repair));
}

/* ---- on the loop ---- */

static void complete(struct repair *repair) {
    if (repair->phase == REPAIR_FINISHING)
        repair_log(repair->node, LOG_WARNING, MESSAGE_REPAIR_FINISHED,
                   "The repair has finished.%s The cause was: %s.",
                   repair_suspects_hardware(repair)
                       ? " Check the disk and the memory of this machine."
                       : "",
                   repair->last.request.cause);
    repair->last = repair->write.last;
    repair_enter(repair, repair->write.then);
    if (repair->write.reopens)
        repair->awaits = REPAIR_AWAITS_REOPENING;
}

static void write_done(struct job *job) {
    struct repair *repair = container_of(job, struct repair, write.job);
    const struct repair_write *write = &repair->write;
    struct node *node = repair->node;

    check(repair->awaits == REPAIR_AWAITS_DISK && repair->phase == write->during);
    if (write->has_freed)
        repair_log(node, LOG_NOTICE, MESSAGE_REPAIR_FILES_DELETED,
                   "Deleted %s/" REPAIR_DAMAGED_DIRECTORY " to free disk space.", repair->path);
    if (write->result < 0 && write->result != -ENOSPC) {
        node_fatal(node, "Cannot repair the data directory", write->result);
        return;
    }
    repair->awaits = REPAIR_AWAITS_NOTHING;
    if (write->result == -ENOSPC) {
        failure_set(&repair->answer, ERROR_NO_SPACE, "Waiting for disk space.");
        repair->look_at = node_now(node) + REPAIR_RETRY_MS;
        repair_enter(repair, write->before);
    } else {
        complete(repair);
    }
    repair_report(node);
}

static void start_write(struct node *node, struct repair_write write) {
    struct repair *repair = node->repair;

    write.before = repair->phase;
    write.lacks_space = node->storage->space.alarm;
    write.job = (struct job){.run = write_work, .done = write_done};
    repair_enter(repair, write.during);
    repair->write = write;
    repair->awaits = REPAIR_AWAITS_DISK;
    node->host->submit(node->host, LANE_BACKGROUND, &repair->write.job);
}

void repair_close_member(struct node *node, enum damage damage, uint64_t member_id) {
    struct repair *repair = node->repair;

    if (repair->wanted.granted_at == 0) /* otherwise the record already counts this repair */
        repair->wanted.request = node->identity.repair;
    repair->wanted.request.damage = damage;
    repair->wanted.request.member_id = member_id;
    if (damage == DAMAGE_MEMBER) /* see wanted_repair_is_final() */
        repair->wanted.unusable = rollback_is_outdated(node) || repair->wanted.granted_at != 0;
    if (node->peers->has_lost_writes)
        repair->wanted.diverged_at = node->host->wall_clock(node->host) ?: 1;
    repair->wanted.log_only = false;
    start_write(node, (struct repair_write){.run = write_wanted,
                                            .during = REPAIR_CLOSING,
                                            .then = REPAIR_STANDING_IN,
                                            .reopens = true,
                                            .last = repair->last});
}

void repair_resume_member(struct node *node) {
    struct repair *repair = node->repair;

    start_write(node, (struct repair_write){.run = withdraw_wanted,
                                            .during = repair->phase,
                                            .then = REPAIR_ASKING,
                                            .reopens = true,
                                            .last = repair->last});
}

void repair_resume_voting(struct node *node) {
    struct repair *repair = node->repair;

    if (repair->phase == REPAIR_RECEIVING) {
        /* The next grant continues this repair. */
        repair->wanted = (struct wanted_repair){repair->last.request, .unusable = true,
                                                .granted_at = repair->last.time};
        node->identity.repair = repair->last.request;
    }
    check(repair->wanted.request.damage == DAMAGE_STATE);
    repair->wanted.log_only = true;
    repair->leaderless = 0; /* if the write finds the disk full, the stand-in asks again */
    start_write(node, (struct repair_write){.run = write_wanted,
                                            .during = repair->phase,
                                            .then = REPAIR_VOTING,
                                            .reopens = true,
                                            .last = repair->last});
}

void repair_move_files(struct node *node, uint64_t member_id) {
    struct repair *repair = node->repair;
    struct last_repair begun = {node->identity.repair, .time = node->host->wall_clock(node->host)};
    bool keeps_log = repair->granted == DAMAGE_STATE;

    begun.request.damage = repair->granted;
    begun.request.member_id = keeps_log ? member_id : node->identity.member_id;
    begun.request.count++;
    begun.diverged_at = repair->wanted.diverged_at;
    repair->wanted =
        (struct wanted_repair){begun.request, .unusable = true, .granted_at = begun.time,
                               .diverged_at = begun.diverged_at};
    repair_log(node, LOG_NOTICE, MESSAGE_REPAIR_BEGUN,
               "The repair begins. This node moves its old files to %s/%s, and %s.", repair->path,
               begun.diverged_at != 0 ? REPAIR_DIVERGED_DIRECTORY : REPAIR_DAMAGED_DIRECTORY,
               keeps_log ? "receives a fresh state" : "becomes a new member of the same name");
    start_write(node, (struct repair_write){.run = set_aside,
                                            .during = REPAIR_SETTING_ASIDE,
                                            .then = REPAIR_RECEIVING,
                                            .reopens = true,
                                            .last = begun});
}

void repair_finish(struct node *node, const struct server_repairs *counted) {
    struct last_repair last = node->repair->last;

    last.finished = true;
    last.time = node->host->wall_clock(node->host);
    /* After a lost disk, only the configuration has the count of repairs. */
    last.request.count =
        MAX(last.request.count, repairs_recent(counted->count, counted->time, last.time));
    start_write(node, (struct repair_write){.run = write_last,
                                            .during = REPAIR_FINISHING,
                                            .then = REPAIR_HEALTHY,
                                            .last = last});
}

void repair_make_room(struct node *node) {
    struct repair *repair = node->repair;

    repair->has_made_room = true;
    start_write(node, (struct repair_write){.run = discard_damaged,
                                            .during = repair->phase,
                                            .then = repair->phase,
                                            .last = repair->last});
}
