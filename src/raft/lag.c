/*
 * Notices when a follower stays behind its leader, whatever the cause. The follower samples the
 * leader's commit index. Its lag is the age of the oldest sample that it has not applied. The
 * distance between two indexes alone would depend on the write rate.
 *
 * A new leader serves only when it has applied its whole log. So even a lag that is too short to
 * make a member unready is a reason not to lead. Such a lag is called a backlog.
 *
 * A follower has a backlog when a committed entry has waited 1 s for the follower to apply it. A
 * leader chooses such a voter as the next leader only if it has no better one, and the voter lets
 * the others go first in an early election (failover.c).
 */
#include <string.h>

#include "base/journal.h"
#include "raft/member_internal.h"

enum { LAG_MAX_MS = 4000, BACKLOG_MS = 1000, SAMPLE_MS = LAG_MAX_MS / LAG_SAMPLES };

static void set_lagging(struct member *member, bool lagging) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_LAG_CHANGED);

    member->lag.lagging = lagging;
    member_event(&event, member, NULL);
    if (lagging)
        journal_with(
            LOG_WARNING, event.fields,
            "This node is more than %d s behind the leader. Until it has caught up, it is not "
            "ready, and its watches move to other members.",
            LAG_MAX_MS / 1000);
    else
        journal_with(LOG_NOTICE, event.fields, "This node has caught up with the leader.");
    member_changed(member);
}

static void add_sample(struct lag *lag, uint64_t index, uint64_t now) {
    if (lag->count == LAG_SAMPLES)
        lag->samples[lag->count - 1].index = index; /* overstates the lag, which is large anyway */
    else if (lag->count == 0 || now - lag->samples[lag->count - 1].time >= SAMPLE_MS)
        lag->samples[lag->count++] = (struct lag_sample){index, now};
}

static void drop_applied_samples(struct member *member) {
    struct lag *lag = &member->lag;

    while (lag->count > 0 && lag->samples[0].index <= member->applied_index)
        if (--lag->count > 0)
            memmove(lag->samples, lag->samples + 1, lag->count * sizeof *lag->samples);
}

/* Whether the lag has reached the limit. With `was_reached`, half the limit is enough, so that the
 * result does not flap for a member near the limit. */
static bool reaches(const struct member *member, uint64_t limit_ms, bool was_reached) {
    const struct lag *lag = &member->lag;

    return lag->count > 0 &&
           member_now(member) - lag->samples[0].time >= (was_reached ? limit_ms / 2 : limit_ms);
}

void lag_note_commit(struct member *member, uint64_t leader_commit) {
    struct lag *lag = &member->lag;

    drop_applied_samples(member);
    if (leader_commit > member->applied_index)
        add_sample(lag, leader_commit, member_now(member));
    if (reaches(member, LAG_MAX_MS, lag->lagging) != lag->lagging)
        set_lagging(member, !lag->lagging);
}

void lag_advance(struct member *member) {
    bool had_backlog = member->withdrawal.own.impairments & IMPAIRMENT_BACKLOG;

    drop_applied_samples(member);
    member_set_impairment(member, IMPAIRMENT_BACKLOG, reaches(member, BACKLOG_MS, had_backlog));
}

void lag_note_end(struct member *member, uint64_t last_index) {
    struct lag *lag = &member->lag;

    while (lag->count > 0 && lag->samples[lag->count - 1].index > last_index)
        lag->count--;
}
