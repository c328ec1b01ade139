#include "raft/group_commit.h"

#include <sys/param.h>

enum {
    BUSY_ENTRIES = 2,   /* a leader is busy with this many entries in flight */
    FEW_ENTRIES = 16,   /* a busy leader waits for at least this many */
    FULL_ENTRIES = 256, /* no leader waits for more entries than this */
    EXPECTED_MAX = 32,  /* with more writers, overlapping batches are faster */
    WAIT_MS = 2,
    PAUSE_MS = 50, /* after a useless wait, the leader stops waiting for writers for this long */
    AVERAGED_SAMPLES = 8,
    SAMPLE_US_MAX = 2 * WAIT_MS * 1000, /* so that one stall does not dominate the average */
};

static bool is_busy(size_t waiting, size_t in_flight) {
    return in_flight >= BUSY_ENTRIES && waiting < MIN(MAX(in_flight, FEW_ENTRIES), FULL_ENTRIES);
}

static void add_sample(uint64_t *average_us, uint64_t took_us) {
    uint64_t sample = MIN(took_us, SAMPLE_US_MAX);

    *average_us = ((AVERAGED_SAMPLES - 1) * (*average_us ?: sample) + sample) / AVERAGED_SAMPLES;
}

void group_commit_note_completion(struct group_commit *group, uint64_t now_us) {
    group->active_at = now_us / 1000;
    if (group->submitted_at_us != 0)
        add_sample(&group->commit_us, now_us - group->submitted_at_us);
    group->submitted_at_us = 0;
}

/* Stops waiting for writers for a while if the wait took longer than a commit. The average wait
 * must be that long too, so that one late writer does not end the batching. */
static void note_idle_wait(struct group_commit *group, uint64_t now_us) {
    add_sample(&group->idle_us, now_us - group->idle_since_us);
    if (MIN(group->idle_us, now_us - group->idle_since_us) > group->commit_us)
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
    expects = now >= group->paused_until && waiting < MIN(group->writers, EXPECTED_MAX);
    if (now < group->until && (expects || is_busy(waiting, in_flight))) {
        if (in_flight == 0 && group->idle_since_us == 0)
            group->idle_since_us = now_us;
        return group->until - now;
    }
    if (group->idle_since_us != 0)
        note_idle_wait(group, now_us);
    if (expects && !is_busy(waiting, in_flight) && now >= group->active_at + WAIT_MS)
        group->paused_until = now + PAUSE_MS;
    group->writers = waiting + in_flight;
    group->waiting = 0;
    group->idle_since_us = 0;
    if (in_flight == 0)
        group->submitted_at_us = now_us;
    return 0;
}
