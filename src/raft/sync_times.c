/*
 * Detects that this leader's disk is slower than those of a majority, and finds a voter that would
 * commit writes faster as the leader.
 *
 * 1. Each member times the writes of its log.
 * 2. About once a second, the leader starts a comparison: it requests each voter's median write
 *    time since the previous comparison. The response also measures the round trip. The voters pass
 *    the request on to each other, and respond to those copies too, which tests the links between
 *    them.
 * 3. A voter wins the comparison if it could clearly commit a write before the leader's disk has
 *    stored the write.
 * 4. A voter that keeps winning is the successor, to which withdrawal.c transfers leadership.
 * 5. A pause follows, which delays the next handover. Requests and responses carry the pause, so
 *    that every later leader observes it too. The next pause is longer only if the new leader's
 *    disk is slow from the start.
 *
 * No write counts in two comparisons, so neither one stall nor noise can win many in a row.
 *
 * A handover because of a stall also starts a pause. During a pause, the leader never hands over to
 * a disk that is merely faster, and always may because of another impairment, such as a full disk.
 * A stall allows a handover at once during a first pause. During a longer pause, the stall must
 * last STALL_FACTOR times as long as the longest stall that has extended the pause, or
 * HANG_ELECTION_TIMEOUTS if that is shorter.
 *
 * A leader answers a write only after its own disk has synced it, so a leader with a slower disk
 * than its followers delays every write. Raft would also allow a leader with a slow disk to commit
 * entries without waiting for that disk (dissertation, section 10.2.1). raftkv does not do that,
 * because the state could then get ahead of the log, and crash recovery relies on that never
 * happening.
 */
#include <limits.h>
#include <sys/param.h>

#include "raft/member_internal.h"

enum {
    INTERVAL_US = 700 * 1000, /* the minimum interval between comparisons */
    GAIN_MIN_US = 1000,
    SCORE_NEEDED = 12, /* the score that makes a successor; each win adds 1 */
    LOSS_PENALTY = 4,
    USUAL_SAMPLES = 5,
};

/* If the load slows the disk of whichever member leads, leadership would move in a circle. So the
 * pause grows with each handover that has not helped. It grows fast enough that the alert
 * RaftkvLeaderChangesOften does not fire. */
enum {
    PAUSE_MIN_MS = 10 * 1000,
    PAUSE_FACTOR = 5,
    PAUSE_MAX_MS = 3600 * 1000,
    /* A handover has helped if no other follows within this time after its pause has ended. */
    HELPED_MS = 600 * 1000,
};

/* A handover has also helped if a leader's first syncs were HELPED_FACTOR times faster than its
 * disk is now. The first syncs are those within FIRST_ELECTION_TIMEOUTS of its election. They
 * always include the barrier's sync and the next one. */
enum { FIRST_ELECTION_TIMEOUTS = 2, FIRST_SYNCS_MIN = 2, HELPED_FACTOR = 2 };

/* A handover because of a stall also starts a pause. But a stall may be a hang, which needs a
 * handover at once. So the pause applies only to stalls that are not much longer than those that
 * earlier handovers have failed to end. */
enum { STALL_FACTOR = 3, HANG_ELECTION_TIMEOUTS = 10 };

static uint64_t hang_ms(const struct member *member) {
    return HANG_ELECTION_TIMEOUTS * (uint64_t)member->election_timeout;
}

static uint64_t now_us(const struct member *member) {
    return member->host->microseconds(member->host);
}

static int compare_samples(const void *a, const void *b) {
    uint32_t first = *(const uint32_t *)a, second = *(const uint32_t *)b;

    return (first > second) - (first < second);
}

/* Returns the median of the newest `wanted` samples, or 0 if there are none. Of two middle samples,
 * a leader picks the lower and any other member the higher, which favours the current leader. */
static uint32_t median_of(const struct member *member, const uint32_t *ring, uint64_t wanted) {
    const struct sync_times *times = &member->sync_times;
    size_t count = MIN(MIN(wanted, times->count), SYNC_SAMPLES);
    uint32_t sorted[SYNC_SAMPLES];

    if (count == 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        sorted[i] = ring[(times->count - 1 - i) % SYNC_SAMPLES];
    qsort(sorted, count, sizeof *sorted, compare_samples);
    return sorted[(count - member_is_leader(member)) / 2];
}

static uint32_t median(const struct member *member, uint64_t wanted) {
    return median_of(member, member->sync_times.samples, wanted);
}

static uint32_t median_since_comparison(const struct member *member) {
    return median(member, member->sync_times.count - member->sync_times.compared);
}

uint64_t member_sync_time(const struct member *member) {
    return median(member, USUAL_SAMPLES);
}

uint64_t member_measured_sync_time(const struct member *member) {
    return median_of(member, member->sync_times.measured, USUAL_SAMPLES);
}

static Raftkv__V1__DiskHandover encode_handover(const struct member *member) {
    const struct disk_handover *last = &member->sync_times.handover;
    Raftkv__V1__DiskHandover handover = RAFTKV__V1__DISK_HANDOVER__INIT;

    handover.number = last->number;
    handover.age_ms = member_now(member) - last->at;
    handover.pause_ms = (uint32_t)last->pause_ms;
    handover.tolerated_ms = (uint32_t)last->tolerated_ms;
    return handover;
}

static void learn_handover(struct member *member, const Raftkv__V1__DiskHandover *reported) {
    struct disk_handover *last = &member->sync_times.handover;

    if (reported && reported->number > last->number)
        *last = (struct disk_handover){reported->number, member_now(member) - reported->age_ms,
                                       MIN(reported->pause_ms, PAUSE_MAX_MS),
                                       MIN(reported->tolerated_ms, hang_ms(member))};
}

static void ask_voters(struct member *member, uint64_t sent_at, uint64_t leader) {
    Raftkv__V1__SyncTimeRequest request = RAFTKV__V1__SYNC_TIME_REQUEST__INIT;
    Raftkv__V1__DiskHandover handover = encode_handover(member);

    request.sent_at = sent_at;
    request.handover = handover.number > 0 ? &handover : NULL;
    for (size_t i = 0; i < member->committed.count; i++) {
        const struct server *server = &member->committed.servers[i];

        if (server->role == MEMBER_VOTER && server->id != member->id && server->id != leader)
            member_send(member, server->id,
                        PEER_MESSAGE_OF(SYNC_TIME_REQUEST, sync_time_request, &request));
    }
}

/* ---- a follower ---- */

void sync_times_asked(struct member *member, uint64_t from,
                      const Raftkv__V1__SyncTimeRequest *request) {
    Raftkv__V1__SyncTimeResponse response = RAFTKV__V1__SYNC_TIME_RESPONSE__INIT;
    Raftkv__V1__DiskHandover handover = encode_handover(member);
    struct member_view view;

    learn_handover(member, request->handover);
    member_get_view(member, &view);
    if (view.leader == 0 || view.leader == member->id)
        return;
    response.sent_at = request->sent_at;
    response.handover = handover.number > 0 ? &handover : NULL;
    if (from == view.leader) {
        response.microseconds = median_since_comparison(member);
        member->sync_times.compared = member->sync_times.count;
        ask_voters(member, request->sent_at, from);
    }
    member_send(member, view.leader,
                PEER_MESSAGE_OF(SYNC_TIME_RESPONSE, sync_time_response, &response));
}

/* ---- the leader ---- */

/* Returns the sender for server `i` of the committed configuration, or NULL if that server is this
 * member or is not a voter. */
static struct sender *other_voter(const struct member *member, size_t i) {
    const struct server *server = &member->committed.servers[i];

    return server->role == MEMBER_VOTER ? member_sender(member, server->id) : NULL;
}

/* Returns the shortest recent round trip. A busy process lengthens only some round trips, whereas
 * distance lengthens all. */
static uint64_t round_trip(const struct sender *voter) {
    uint64_t shortest = voter->syncs.round_trips_us[0];

    for (size_t i = 1; i < MIN(voter->syncs.round_trip_count, ROUND_TRIP_SAMPLES); i++)
        shortest = MIN(shortest, voter->syncs.round_trips_us[i]);
    return shortest;
}

/* Estimates, pessimistically, how long a write from this node would take to be stored by `voter` if
 * `successor` were the leader. The path between `successor` and `voter` is assumed to be as long as
 * the path through this node. */
static uint64_t estimate(const struct sender *successor, const struct sender *voter) {
    uint64_t between = voter == successor ? 0 : round_trip(successor) + round_trip(voter);

    return round_trip(successor) + between + voter->syncs.median_us * 3 / 2;
}

static bool is_faster(const struct member *member, const struct sender *successor,
                      const struct sender *voter) {
    return voter && voter->syncs.median_us > 0 &&
           estimate(successor, voter) + GAIN_MIN_US < member->sync_times.median_us;
}

static bool wins(const struct member *member, const struct sender *successor) {
    size_t faster = 0;

    if (!is_faster(member, successor, successor) ||
        !transferring_is_harmless(member, successor->id))
        return false;
    for (size_t i = 0; i < member->committed.count; i++)
        faster += is_faster(member, successor, other_voter(member, i));
    return faster > configuration_voters(&member->committed) / 2;
}

static bool may_succeed(const struct member *member, const struct sender *voter) {
    return voter->syncs.has_won && member->sync_times.voters_are_linked &&
           voter->syncs.score == SCORE_NEEDED && transferring_is_harmless(member, voter->id);
}

/* Returns the record of this leader's first syncs, or NULL if a sync or stall of this age began too
 * late to be one of them. */
static struct first_syncs *find_first_syncs(struct member *member, uint64_t age_ms) {
    struct first_syncs *first = &member->sync_times.first;
    uint64_t span = FIRST_ELECTION_TIMEOUTS * (uint64_t)member->election_timeout;

    if (first->term != member->raft.current_term)
        *first = (struct first_syncs){.term = member->raft.current_term};
    if (first->count < FIRST_SYNCS_MIN)
        return first;
    return member_now(member) - member->office_since < span + age_ms ? first : NULL;
}

static void note_sync(struct member *member, uint64_t ran_us) {
    struct first_syncs *first = find_first_syncs(member, ran_us / 1000);

    if (!first)
        return;
    first->median_us = median(member, MIN(first->count, USUAL_SAMPLES));
    first->count++;
}

void sync_times_note_stall(struct member *member) {
    struct first_syncs *first = find_first_syncs(member, member->withdrawal.disk.stall_ms);

    if (first)
        first->has_stalled = true;
}

/* Whether this leader's disk was fast at the start of its term, which means that the present
 * slowness is a new problem. */
static bool handover_has_helped(const struct member *member) {
    const struct first_syncs *first = &member->sync_times.first;
    uint64_t stall_ms = member->withdrawal.disk.stall_ms;
    uint64_t trouble_us = stall_ms > 0 ? stall_ms * 1000 : member->sync_times.median_us;

    if (first->term != member->raft.current_term || first->count < FIRST_SYNCS_MIN)
        return false;
    return !first->has_stalled && HELPED_FACTOR * (uint64_t)first->median_us < trouble_us;
}

static bool is_paused(const struct member *member) {
    const struct disk_handover *last = &member->sync_times.handover;
    uint64_t age = member_now(member) - last->at;

    return age < last->pause_ms && (age < PAUSE_MIN_MS || !handover_has_helped(member));
}

static void begin_pause(struct member *member) {
    struct disk_handover *last = &member->sync_times.handover;
    struct disk_handover next = {last->number + 1, member_now(member), PAUSE_MIN_MS, 0};
    uint64_t tolerated = MAX(last->tolerated_ms, STALL_FACTOR * member->withdrawal.disk.stall_ms);
    bool is_recent = last->pause_ms > 0 && next.at - last->at < last->pause_ms + HELPED_MS;

    if (is_recent && !handover_has_helped(member)) {
        next.pause_ms = MIN(PAUSE_FACTOR * last->pause_ms, PAUSE_MAX_MS);
        next.tolerated_ms = MIN(tolerated, hang_ms(member));
    }
    *last = next;
}

bool sync_times_tolerate_stall(const struct member *member) {
    const struct sync_times *times = &member->sync_times;

    if (times->stalled_term == member->raft.current_term || handover_has_helped(member))
        return false;
    return is_paused(member) && member->withdrawal.disk.stall_ms < times->handover.tolerated_ms;
}

void sync_times_note_stall_handover(struct member *member) {
    if (member->sync_times.stalled_term == member->raft.current_term)
        return;
    member->sync_times.stalled_term = member->raft.current_term;
    begin_pause(member);
    /* Send the pause now: the successor's disk may stall before it learns of the pause from its
     * first comparison. */
    ask_voters(member, now_us(member), member->id);
}

static void update_scores(struct member *member) {
    const struct sender *best = NULL;

    for (size_t i = 0; i < member->committed.count; i++) {
        struct sender *voter = other_voter(member, i);

        if (!voter)
            continue;
        if (!voter->syncs.has_won && wins(member, voter)) {
            voter->syncs.has_won = true;
            voter->syncs.score = MIN(voter->syncs.score + 1, SCORE_NEEDED);
        }
        if (may_succeed(member, voter) && (!best || estimate(voter, voter) < estimate(best, best)))
            best = voter;
    }
    if (best && !is_paused(member) && withdrawal_for_faster_disk(member, best))
        begin_pause(member);
}

static void note_response(struct voter_syncs *syncs, uint64_t took_us) {
    syncs->last_us = took_us;
    if (syncs->responses++ > 0)
        return;
    syncs->first_us = took_us;
    syncs->round_trips_us[syncs->round_trip_count++ % ROUND_TRIP_SAMPLES] = took_us;
}

void sync_times_answered(struct member *member, uint64_t from,
                         const Raftkv__V1__SyncTimeResponse *response) {
    const struct sync_times *times = &member->sync_times;
    struct sender *voter = member_sender(member, from);

    learn_handover(member, response->handover);
    if (!member_is_leader(member) || !voter || response->sent_at != times->compared_at_us)
        return;
    note_response(&voter->syncs, now_us(member) - response->sent_at);
    /* Ignore a voter that lags. Its syncs may be short only because the entries arrive slowly, or
     * in smaller batches. */
    if (response->microseconds == 0 || voter->stored < times->durable_index)
        return;
    voter->syncs.median_us = response->microseconds;
    update_scores(member);
}

/* Whether the voters that responded can all reach each other, about as quickly as estimate()
 * assumes. A voter with a fast disk is a poor leader if its links are bad. */
static bool voters_are_linked(const struct member *member) {
    uint64_t farthest = 0, detour = 0;
    unsigned voters = 0, fewest = UINT_MAX;

    for (size_t i = 0; i < member->committed.count; i++) {
        const struct sender *voter = other_voter(member, i);

        if (!voter || voter->syncs.responses == 0)
            continue;
        voters++;
        fewest = MIN(fewest, voter->syncs.responses);
        farthest = MAX(farthest, voter->syncs.first_us);
        detour = MAX(detour, voter->syncs.last_us - voter->syncs.first_us);
    }
    return fewest >= voters && detour <= farthest + member->sync_times.median_us / 4;
}

static void start_comparison(struct member *member) {
    struct sync_times *times = &member->sync_times;

    times->voters_are_linked = voters_are_linked(member);
    times->median_us = median_since_comparison(member);
    times->compared = times->count;
    times->compared_at_us = now_us(member);
    times->durable_index = member->entries.last_index;
    for (size_t i = 0; i < member->committed.count; i++) {
        struct sender *voter = other_voter(member, i);

        if (!voter)
            continue;
        if (!voter->syncs.has_won)
            voter->syncs.score -= MIN(voter->syncs.score, LOSS_PENALTY);
        voter->syncs.has_won = false;
        voter->syncs.median_us = 0;
        voter->syncs.responses = 0;
    }
    if (times->median_us > GAIN_MIN_US)
        ask_voters(member, times->compared_at_us, member->id);
}

void member_time_write(struct member *member, uint64_t ran_us, uint64_t waited_us) {
    struct sync_times *times = &member->sync_times;
    bool leads = member_is_leader(member);
    /* A leader subtracts the time that its thread has waited for a CPU around the write. That time
     * is an estimate of how long the thread waited for a CPU during the write itself. A busy CPU
     * must not look like a slow disk. */
    uint64_t sample = leads ? ran_us - MIN(waited_us, ran_us) : ran_us;

    times->measured[times->count % SYNC_SAMPLES] = MAX(MIN(ran_us, UINT32_MAX), 1);
    times->samples[times->count++ % SYNC_SAMPLES] = MAX(MIN(sample, UINT32_MAX), 1);
    if (leads)
        note_sync(member, ran_us);
    /* Compare only after a write that took at least the usual time: by then, a faster voter already
     * has the entries. */
    if (leads && now_us(member) - times->compared_at_us >= INTERVAL_US &&
        median(member, 1) >= median_since_comparison(member))
        start_comparison(member);
}
