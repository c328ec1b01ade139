/*
 * Notices when a follower stays behind its leader, whatever the cause. It samples the leader's
 * commit index, and its lag is the age of the oldest sample that it has not applied. The distance
 * between two indexes alone would depend on the write rate.
 */
#include <string.h>

#include "base/defect.h"
#include "base/journal.h"
#include "raft/member_internal.h"

enum { LAG_MAX_MS = 4000, SAMPLE_MS = LAG_MAX_MS / LAG_SAMPLES };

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

void lag_note_commit(struct member *member, uint64_t leader_commit) {
    struct lag *lag = &member->lag;
    uint64_t now = member_now(member), age;
    bool lagging;

    while (lag->count > 0 && lag->samples[0].index <= member->applied_index)
        if (--lag->count > 0)
            memmove(lag->samples, lag->samples + 1, lag->count * sizeof *lag->samples);
    if (leader_commit > member->applied_index)
        add_sample(lag, leader_commit, now);
    age = lag->count > 0 && !DEFECT(LAG_IGNORED) ? now - lag->samples[0].time : 0;
    /* The lower limit keeps a member near the upper one from changing back and forth. */
    lagging = age >= (lag->lagging ? LAG_MAX_MS / 2 : LAG_MAX_MS);
    if (lagging != lag->lagging)
        set_lagging(member, lagging);
}

void lag_note_end(struct member *member, uint64_t last_index) {
    struct lag *lag = &member->lag;

    while (lag->count > 0 && lag->samples[lag->count - 1].index > last_index)
        lag->count--;
}
