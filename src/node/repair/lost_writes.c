/* The alarm writes-lost. It lasts as long as the files that a repair has kept for it. */
#include "base/message_ids.h"
#include "node/repair/repair.h"

enum { LOOK_MS = 1000 };

static char *describe(const struct node *node, const char *set) {
    return xasprintf("disk images were restored, and %s may have acknowledged writes that the "
                     "cluster lacks. To bring them back, run \"raftkvd --salvage=lost.backup %s\" "
                     "on %s, then \"raftkvctl diff\" and \"raftkvctl revert\" with "
                     "--source=lost.backup. Delete that directory to end this alarm",
                     set, set, node->identity.name);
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
