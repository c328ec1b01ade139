#include "raft/group_commit.h"

#include <sys/param.h>

enum {
    BUSY_ENTRIES = 2,   /* in flight; a leader is busy from here on */
    FEW_ENTRIES = 16,   /* a busy leader waits for at least this many */
    FULL_ENTRIES = 256, /* no leader waits for more */
    EXPECTED_MAX = 32,  /* more writers are faster in batches that overlap */
    WAIT_MS = 2,
    PAUSE_MS = 50, /* without expecting anyone, after a wait in vain */
    AVERAGED_COMMITS = 8,
    COMMIT_US_MAX = 2 * WAIT_MS * 1000, /* so that one stall does not dominate the average */
};

static bool is_busy(size_t waiting, size_t in_flight) {
    return in_flight >= BUSY_ENTRIES && waiting < MIN(MAX(in_flight, FEW_ENTRIES), FULL_ENTRIES);
}

void group_commit_note_completion(struct group_commit *group, uint64_t now_us) {
    uint64_t took = MIN(now_us - group->submitted_at_us, COMMIT_US_MAX);

    group->active_at = now_us / 1000;
    if (group->submitted_at_us == 0)
        return;
    group->submitted_at_us = 0;
    if (group->commit_us == 0)
        group->commit_us = took;
    group->commit_us = ((AVERAGED_COMMITS - 1) * group->commit_us + took) / AVERAGED_COMMITS;
}

static void note_idleness(struct group_commit *group, uint64_t now_us) {
    if (group->idle_since_us == 0)
        group->idle_since_us = now_us;
    if (now_us > group->idle_since_us + group->commit_us)
        group->paused_until = now_us / 1000 + PAUSE_MS;
}

static void note_arrival(struct group_commit *group, size_t waiting, size_t in_flight,
                         uint64_t now) {
    if (group->waiting == 0 && in_flight == 0 && now >= group->active_at + WAIT_MS)
        group->writers = 0;
    group->writers = MAX(group->writers, waiting + in_flight);
    group->waiting = waiting;
    group->active_at = now;
}

uint64_t group_commit_wait(struct group_commit *group, size_t waiting, size_t in_flight,
                           uint64_t now_us) {
    uint64_t now = now_us / 1000;
    bool expects;

    if (group->waiting == 0)
        group->until = now + WAIT_MS;
    if (waiting != group->waiting)
        note_arrival(group, waiting, in_flight, now);
    if (in_flight == 0)
        note_idleness(group, now_us);
    expects = now >= group->paused_until && waiting < MIN(group->writers, EXPECTED_MAX);
    if (now < group->until && (expects || is_busy(waiting, in_flight)))
        return group->until - now;
    if (expects && !is_busy(waiting, in_flight) && now >= group->active_at + WAIT_MS)
        group->paused_until = now + PAUSE_MS;
    group->writers = waiting + in_flight;
    group->waiting = 0;
    group->idle_since_us = 0;
    if (in_flight == 0)
        group->submitted_at_us = now_us;
    return 0;
}
