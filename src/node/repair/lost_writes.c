/*
 * Decides whether a repair must keep the old files, and raises writes-lost while they exist.
 *
 * A repair waits for as long as a read error hides whether the files hold lost writes. If the log
 * is damaged, only the other files can show what it held, so the repair waits until those are
 * readable. If the log is intact and has a client's write after it forks from the leader's, the
 * repair must know whether that write was committed. If the saved commit index is unreadable or
 * missing, the repair then waits until the read error passes.
 */
#include "base/message_ids.h"
#include "node/peers/peers.h"
#include "node/repair/repair.h"

enum { LOOK_MS = 1000 };

bool lost_writes_are_unknown(const struct repair *repair) {
    return repair->phase == REPAIR_STANDING_IN && repair->holdings.is_unknown &&
           repair->wanted.granted_at == 0 && repair->wanted.diverged_at == 0;
}

void lost_writes_judge(struct node *node, const struct announce_reply *grant) {
    struct wanted_repair *wanted = &node->repair->wanted;
    struct holdings *holdings = &node->repair->holdings;

    if (wanted->granted_at != 0 && wanted->diverged_at != 0)
        return; /* some files may already be in the directory for diverged files */
    if (holdings->last_write < grant->fork_index)
        wanted->diverged_at = 0;
    else if (grant->outdated)
        wanted->diverged_at = node->host->wall_clock(node->host) ?: 1;
    else if (grant->fork_index != 0)
        holdings->is_unknown = holdings->hides_commit;
}

static char *describe(const struct node *node, const char *set) {
    _cleanup_free_ char *advice = rollback_advise_salvage(node, set);

    return xasprintf("disk images were restored, and %s. Delete that directory to end this alarm",
                     advice);
}

static void set_alarm(struct node *node, const char *set) {
    _cleanup_free_ char *message = set ? describe(node, set) : NULL;

    if (set && node->repair->lost.look_at == 0)
        repair_log(node, LOG_ERR, MESSAGE_REPAIR_BEGUN, "Writes may be lost: %s.", message);
    service_set_alarm(node->service, ALARM_WRITES_LOST, message);
    node->repair->lost.look_at = set ? node_now(node) + LOOK_MS : 0;
}

void lost_writes_start(struct node *node) {
    _cleanup_free_ char *set = repair_find_diverged(node->repair->path);

    set_alarm(node, set);
}

static void look_work(struct job *job) {
    struct repair *repair = container_of(job, struct repair, lost.job);

    repair->lost.found = repair_find_diverged(repair->path);
}

static void look_done(struct job *job) {
    struct repair *repair = container_of(job, struct repair, lost.job);
    _cleanup_free_ char *set = TAKE(repair->lost.found);

    set_alarm(repair->node, set);
}

void lost_writes_tick(struct node *node) {
    struct lost_writes *lost = &node->repair->lost;

    if (lost->look_at == 0 || node_now(node) < lost->look_at || node->stopping)
        return;
    lost->look_at = UINT64_MAX;
    lost->job = (struct job){.run = look_work, .done = look_done};
    node->host->submit(node->host, LANE_BACKGROUND, &lost->job);
}

bool lost_writes_busy(const struct node *node) {
    return node->repair->lost.look_at == UINT64_MAX;
}
