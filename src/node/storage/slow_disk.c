/*
 * Detects a slow or hanging disk from the age of the jobs on the lanes. It raises the alarm
 * disk-slow, and notifies the member, which may then withdraw (src/raft/withdrawal.c).
 *
 * A short stall should delay requests, not fail them. A follower therefore fails its clients'
 * requests only once the stall has lasted one and a half times as long as it takes to raise the
 * alarm.
 */
#include <inttypes.h>
#include <sys/param.h>

#include "node/storage/storage.h"

enum {
    LIMIT_MIN_MS = 500,
    /* Jobs that no request waits for are larger, and may take this many times longer. */
    BACKGROUND_FACTOR = 10,
    PROBE_AFTER_MS = 5000, /* probe the disk this long after it was last seen to be slow */
};

void slow_disk_init(struct node *node, uint64_t election_timeout, uint64_t heartbeat) {
    node->storage->slow_disk.limit = MAX(election_timeout, LIMIT_MIN_MS);
    node->storage->slow_disk.interval = heartbeat;
}

/* Updates the age of each lane's running job. Time in which the whole process did not run, as in a
 * paused virtual machine, does not count. */
static void measure_lanes(struct node *node, uint64_t now) {
    struct slow_disk *disk = &node->storage->slow_disk;
    uint64_t elapsed = MIN(now - disk->checked_at, 2 * disk->interval);

    for (enum lane lane = 0; lane < LANE_COUNT; lane++) {
        uint64_t age = lane == LANE_PASSWORDS ? 0 : node->host->job_age(node->host, lane);

        disk->ages[lane] = MIN(age, disk->ages[lane] + elapsed);
    }
    disk->checked_at = now;
}

/* How long new entries have been unable to reach the log or the state. */
static uint64_t write_stall(const struct node *node, uint64_t now) {
    const uint64_t *ages = node->storage->slow_disk.ages;
    uint64_t held = node->storage->apply_held
                        ? MIN(ages[LANE_MERGE], now - node->storage->merge.last_applied_at)
                        : 0;

    return MAX(ages[LANE_LOG], held);
}

static void set_slow(struct node *node, bool slow, uint64_t longest_age) {
    struct journal_event event = JOURNAL_EVENT(slow ? MESSAGE_DISK_SLOW : MESSAGE_DISK_RECOVERED);

    node->storage->slow_disk.slow = slow;
    service_set_alarm(node->service, ALARM_DISK_SLOW, slow ? "the disk is slow or hangs" : NULL);
    node_event(&event, node, 0, NULL);
    if (slow)
        journal_with(LOG_WARNING, event.fields,
                     "The disk is slow: an operation has been running for %" PRIu64 " ms.",
                     longest_age);
    else
        journal_with(LOG_NOTICE, event.fields, "The disk is responding normally again.");
}

static void note_stall(struct node *node, uint64_t stall, uint64_t now) {
    struct slow_disk *disk = &node->storage->slow_disk;
    uint64_t longest_age = 0;

    disk->stalled_at = now;
    disk->probed_at = 0;
    if (!disk->slow || stall >= disk->worst) {
        disk->worst = stall;
        disk->worst_at = now;
    } else if (stall < disk->latest && now - disk->worst_at > 2 * PROBE_AFTER_MS) {
        /* Only a stall that has ended may lower the worst value. The current stall has just
         * started, so use the previous one. */
        disk->worst = disk->latest;
        disk->worst_at = now;
    }
    disk->latest = stall;
    if (disk->slow)
        return;
    for (enum lane lane = 0; lane < LANE_COUNT; lane++)
        longest_age = MAX(longest_age, disk->ages[lane]);
    set_slow(node, true, longest_age);
}

/* Probes the disk with a write, and ends the alarm if no stall follows. Without a write, an idle
 * disk would seem to have recovered. */
static void check_recovery(struct node *node, uint64_t now) {
    struct slow_disk *disk = &node->storage->slow_disk;

    if (disk->probed_at == 0 && now - disk->stalled_at >= PROBE_AFTER_MS && !node->stopping) {
        disk->probed_at = now;
        member_probe_disk(node->member);
    } else if (disk->probed_at != 0 && now - disk->probed_at >= 2 * disk->limit) {
        set_slow(node, false, 0);
    }
}

void slow_disk_check(struct node *node) {
    struct slow_disk *disk = &node->storage->slow_disk;
    uint64_t now = node->host->now(node->host), writes, reads, background, stall;
    /* The disk counts as blocked only well above the limit, because a short stall should delay
     * requests, not fail them. */
    uint64_t blocked = disk->limit + disk->limit / 2;

    if (now - disk->checked_at < disk->interval / 2)
        return;
    measure_lanes(node, now);
    writes = write_stall(node, now);
    reads = MAX(disk->ages[LANE_STATE], disk->ages[LANE_READERS]);
    background = MAX(disk->ages[LANE_MERGE], disk->ages[LANE_BACKGROUND]) / BACKGROUND_FACTOR;
    stall = MAX(writes, reads);
    stall = MAX(stall, background);
    if (stall >= disk->limit)
        note_stall(node, stall, now);
    else if (disk->slow)
        check_recovery(node, now);
    member_set_disk(node->member, &(struct member_disk){
                                      .stall_ms = stall >= disk->limit ? stall : 0,
                                      .delay_ms = MIN(disk->slow ? disk->worst : stall, UINT32_MAX),
                                      .blocks_writes = writes >= blocked,
                                      .blocks_reads = reads >= blocked,
                                  });
}

/* Sets a deadline only once a check has seen a running job or a slow disk. The first check happens
 * when a heartbeat or an election wakes the node. */
uint64_t slow_disk_deadline(const struct node *node) {
    const struct slow_disk *disk = &node->storage->slow_disk;
    bool busy = disk->slow;

    for (enum lane lane = 0; lane < LANE_COUNT; lane++)
        busy |= disk->ages[lane] > 0;
    return busy ? disk->checked_at + disk->interval : UINT64_MAX;
}
