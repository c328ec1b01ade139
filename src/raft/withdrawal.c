/*
 * A member with an impairment leaves leadership to a healthier one
 * (docs/internals/consensus.md#members-that-should-not-lead).
 *
 * 1. Followers report their impairments, and how slow their disks are, with every AppendEntries
 *    result.
 * 2. A leader transfers leadership to a voter whose impairments are milder than its own. A slow
 *    disk is a reason only if the other voter's disk is twice as fast. If leading is what makes
 *    disks slow, the pause of sync_times.c keeps leadership from moving in a circle.
 * 3. If its stalled disk prevents the transfer, it steps down, and the others elect a leader. That
 *    happens during a membership change: leadership cannot be transferred while the change is
 *    uncommitted, and the change cannot commit before it is on the leader's disk (hazard L34).
 * 4. A follower with an impairment starts elections later than the others. It does not abstain,
 *    because it may be the only voter with all entries. A full disk alone delays no election.
 *
 * When the leader's disk stalls, another leader helps only if a majority of the voters has faster
 * disks. So each voter reports its disk delay: how long its own disk would make clients wait.
 * Waiting for a stalled disk can be quicker than a transfer, so if all disks are slow, the leader
 * may wait out a stall of about two election timeouts.
 *
 * Leadership=avoid is the mildest impairment. Such a member works well, so it is in no hurry to
 * hand over, and runs for election as soon as a candidate turns out to lack entries.
 *
 * A backlog (lag.c) is the second mildest. It ends by itself, and under a heavy load all followers
 * may have one. So it delays only an early election, and briefly. A member that is elected with a
 * backlog hands over.
 *
 * A disk that is only slower than the others is no impairment. sync_times.c detects it.
 *
 * This only changes when elections happen, so it cannot affect safety.
 *
 * A leadership transfer ends in an election, and an old leader with a slow or full disk may be
 * unable to store its vote. Such a leader therefore hands over only if enough other voters respond
 * to form a majority without it.
 */
#include <string.h>
#include <sys/param.h>

#include "raft/member_internal.h"

/* In election timeouts. */
enum {
    TRANSFER_TIMEOUT = 3,
    RETRY_DELAY = 10, /* after a failed transfer, unless the disk is stalled */
    ELECTION_DELAY = 2,
    /* A member that has only its log starts elections even later than impaired members. If it wins
     * and finds no voter to pass its entries to, it steps down, so that another member can try. */
    LOG_ONLY_ELECTION_DELAY = 5,
    LOG_ONLY_TERM = 10,
    /* How long a member with Leadership=avoid stays the leader. Its predecessor may have handed
     * over in order to stop or to be removed, and must not get the leadership straight back. */
    AVOIDER_TERM = 2,
};

/* A failed transfer interrupts writes, so a member that only avoids leadership doubles RETRY_DELAY
 * up to this many times. */
enum { AVOIDER_DOUBLINGS_MAX = 5 };

/* A successor needs about this many consecutive disk writes before it serves: for its own vote,
 * another member's vote, its first entry, and the requests that have waited. */
enum { TAKEOVER_WRITES = 4 };

/* A follower counts as unreachable after this many connections in a row have delivered no entry. */
enum { LOSSES_MAX = 2 };

enum { IMPAIRMENTS_WITHOUT_FAULT = IMPAIRMENT_AVOIDS | IMPAIRMENT_BACKLOG };
enum { IMPAIRMENTS_OF_WRITING = IMPAIRMENT_DISK_SLOW | IMPAIRMENT_NO_SPACE };
enum { IMPAIRMENTS_OF_DATA = IMPAIRMENT_DATA_DIFFERS | IMPAIRMENT_FILE_DAMAGED };

/* ---- comparing members ---- */

struct condition withdrawal_condition(const struct member *member, uint64_t id) {
    const struct sender *sender = id == member->id ? NULL : member_sender(member, id);
    struct condition condition = sender ? sender->condition : member->withdrawal.own;
    uint16_t capacity = sender ? sender->capacity : member->space.capacity;

    if (capacity == 0)
        condition.impairments |= IMPAIRMENT_NO_SPACE;
    return condition;
}

const char *withdrawal_describe(unsigned impairments) {
    if (impairments >= IMPAIRMENT_REPAIRING)
        return "it is being repaired";
    if (impairments & IMPAIRMENT_DATA_DIFFERS)
        return "its data differs from that of other members";
    if (impairments & IMPAIRMENT_DISK_SLOW)
        return "its disk is slow or hangs";
    if (impairments & IMPAIRMENT_NO_SPACE)
        return "its disk is full";
    if (impairments & IMPAIRMENT_FILE_DAMAGED)
        return "it has a damaged file";
    return impairments & IMPAIRMENT_BACKLOG ? "it is behind in applying the log"
                                            : "it has Leadership=avoid";
}

static bool has_fault(const struct member *member) {
    return member_impairments_of(member, member->id) & ~IMPAIRMENTS_WITHOUT_FAULT;
}

static bool only_avoids(const struct member *member) {
    return member_impairments_of(member, member->id) == IMPAIRMENT_AVOIDS;
}

static bool has_only_log(const struct member *member) {
    return member->withdrawal.own.impairments & IMPAIRMENT_LOG_ONLY;
}

/* Whether the voter reports a disk delay of less than half this leader's stall. The report may be
 * one heartbeat old, so that time is added to the reported delay. */
static bool reports_faster_disk(const struct member *member, uint64_t id) {
    uint64_t delay = withdrawal_condition(member, id).disk_delay_ms;

    return 2 * (delay + member->heartbeat) < member->withdrawal.disk.stall_ms;
}

/* Whether the voter's disk is faster than this leader's. The reported delay may be
 * outdated, so the voter must also have stored this leader's pending write some time ago. */
static bool has_faster_disk(const struct member *member, uint64_t id) {
    const struct sender *sender = member_sender(member, id);

    if (!sender || !follower_is_live(member, id))
        return false;
    return reports_faster_disk(member, id) &&
           (!member->write.in_flight ||
            (sender->stored >= send_last_sendable(member) &&
             member_now(member) - sender->stored_at >= member->election_timeout / 2));
}

/* Like has_faster_disk(), except for a voter that is catching up from this leader's disk. Such a
 * voter cannot have stored the pending write, so only its reported delay counts. */
static bool would_be_faster(const struct member *member, uint64_t id) {
    const struct sender *sender = member_sender(member, id);

    if (sender && (sender->pipeline.loading || member_needs_snapshot(member, id)))
        return follower_is_live(member, id) && reports_faster_disk(member, id);
    return has_faster_disk(member, id);
}

typedef bool (*voter_test)(const struct member *member, uint64_t id);

static size_t count_other_voters(const struct member *member, voter_test passes) {
    size_t count = 0;

    for (size_t i = 0; i < member->committed.count; i++) {
        const struct server *server = &member->committed.servers[i];

        if (server->role == MEMBER_VOTER && server->id != member->id && passes(member, server->id))
            count++;
    }
    return count;
}

static bool others_are_majority(const struct member *member, voter_test passes) {
    return count_other_voters(member, passes) > configuration_voters(&member->committed) / 2;
}

/* Whether a transfer would end the stall: the successor and a majority must have faster disks than
 * this leader. */
static bool escapes_stall(const struct member *member, uint64_t successor) {
    return has_faster_disk(member, successor) && others_are_majority(member, would_be_faster) &&
           !sync_times_tolerate_stall(member);
}

static bool is_healthier(const struct member *member, uint64_t id) {
    unsigned own = member_impairments_of(member, member->id),
             other = member_impairments_of(member, id);

    if (escapes_stall(member, id))
        return impairments_are_milder(other & ~IMPAIRMENT_DISK_SLOW, own | IMPAIRMENT_DISK_SLOW);
    /* Unless the others are a majority, the successor would need our vote, which we may be unable
     * to store. */
    if ((own & IMPAIRMENTS_OF_WRITING) && !others_are_majority(member, follower_is_live))
        return false;
    /* Another leader would not commit faster, so our slow disk is no reason to transfer. */
    return impairments_are_milder(other, own & ~IMPAIRMENT_DISK_SLOW);
}

/* Returns the voter that must not get the leadership, or 0. That is the previous leader, if it has
 * handed over to this one: it may be stopping, or waiting to be removed. No voter is ruled out if
 * this leader has a fault, or if Leadership=avoid is its only impairment. */
static uint64_t ruled_out(const struct member *member) {
    const struct withdrawal *withdrawal = &member->withdrawal;
    bool was_chosen = withdrawal->predecessor_term + 1 == member->raft.current_term;

    return was_chosen && !has_fault(member) && !only_avoids(member) ? withdrawal->predecessor : 0;
}

/* Returns the voter to transfer leadership to, or 0 if this leader should stay. */
static uint64_t find_successor(struct member *member) {
    uint64_t id = transferring_successor(member, ruled_out(member));

    return id != 0 && follower_can_catch_up(member, id) && is_healthier(member, id) ? id : 0;
}

/* ---- the leader ---- */

static void transfer_done(struct change *change, const struct failure *failure, uint64_t,
                          const char *leader) {
    struct member *member = container_of(change, struct member, withdrawal.transfer);
    struct withdrawal *withdrawal = &member->withdrawal;
    uint64_t delay = (withdrawal->disk.stall_ms > 0 ? 1 : RETRY_DELAY) * member->election_timeout;

    member_say_handed_over(member, failure ? LOG_WARNING : LOG_NOTICE, leader, failure);
    if (!failure) {
        withdrawal->failures = 0;
        return;
    }
    withdrawal->retry_at = member_now(member) + delay;
    if (only_avoids(member))
        withdrawal->avoid_at =
            member_now(member) + (delay << MIN(withdrawal->failures, AVOIDER_DOUBLINGS_MAX));
    withdrawal->failures++;
}

static bool hand_over(struct member *member, uint64_t target) {
    struct change *transfer = &member->withdrawal.transfer;

    check(member->change != transfer);
    *transfer = (struct change){
        .kind = CHANGE_TRANSFER,
        .deadline = member_now(member) + TRANSFER_TIMEOUT * member->election_timeout,
        .done = transfer_done,
    };
    /* Name the target, so that the transfer does not switch to another voter, which might be no
     * healthier. */
    strcpy(transfer->name, configuration_name_of(&member->committed, target));
    return membership_hand_over(member, transfer, target);
}

static bool start_transfer(struct member *member, uint64_t target) {
    unsigned impairments = member_impairments_of(member, member->id) & ~IMPAIRMENT_AVOIDS;
    struct journal_event event = JOURNAL_EVENT(
        impairments == IMPAIRMENT_NO_SPACE ? MESSAGE_LEADER_STEPS_ASIDE : MESSAGE_LEADER_WITHDRAWS);
    const char *name = configuration_name_of(&member->committed, target);

    if (!hand_over(member, target))
        return false;
    member_event(&event, member, name);
    if (impairments == IMPAIRMENT_NO_SPACE)
        journal_with(LOG_WARNING, event.fields, "Disk space is low; transferring leadership to %s.",
                     name);
    else
        journal_with(impairments ? LOG_WARNING : LOG_NOTICE, event.fields,
                     "This node is transferring leadership to %s: %s.", name,
                     withdrawal_describe(impairments));
    member_changed(member);
    return true;
}

bool withdrawal_for_faster_disk(struct member *member, const struct sender *successor) {
    struct withdrawal *withdrawal = &member->withdrawal;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_LEADER_WITHDRAWS);

    /* Do not hand over during a change of membership, which could fail if the leader changed. */
    if (member->change || member->promotion.awaiting || !hand_over(member, successor->id))
        return false;
    member_event(&event, member, withdrawal->transfer.name);
    journal_with(LOG_WARNING, event.fields,
                 "This node is transferring leadership to %s: a sync takes %.1f ms here, and "
                 "%.1f ms there.",
                 withdrawal->transfer.name, (double)member->sync_times.median_us / 1000,
                 (double)successor->syncs.median_us / 1000);
    member_changed(member);
    return true;
}

static void step_down(struct member *member) {
    struct raft_event event = {.time = member_now(member), .type = RAFT_TIMEOUT};

    libraft_expire_leadership(&member->raft, event.time);
    member_step(member, &event);
}

static void step_down_for_disk(struct member *member, uint64_t healthier) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_LEADER_WITHDRAWS);

    member_event(&event, member, configuration_name_of(&member->committed, healthier));
    journal_with(LOG_WARNING, event.fields,
                 "This node is stepping down: its disk hangs during a change of the cluster.");
    step_down(member);
}

static bool avoider_waits(const struct member *member) {
    uint64_t now = member_now(member);

    return only_avoids(member) &&
           (now < member->withdrawal.avoid_at ||
            now - member->office_since < AVOIDER_TERM * member->election_timeout);
}

static void advance_as_leader(struct member *member) {
    const struct withdrawal *withdrawal = &member->withdrawal;
    bool blocked = withdrawal->disk.blocks_writes || withdrawal->disk.blocks_reads;
    uint64_t target;

    if (member_impairments_of(member, member->id) == 0 || member->change == &withdrawal->transfer ||
        member_now(member) < withdrawal->retry_at || avoider_waits(member))
        return;
    target = find_successor(member);
    if (target == 0)
        return;
    if (escapes_stall(member, target))
        sync_times_note_stall_handover(member);
    if (start_transfer(member, target))
        return;
    if (blocked && others_are_majority(member, would_be_faster))
        step_down_for_disk(member, target);
}

/* A leader that has only its log applies no configuration, and so cannot transfer leadership in the
 * usual way. It steps down instead. */
static void advance_as_log_only_leader(struct member *member) {
    if (repairing_has_passed_log_on(member) ||
        member_now(member) - member->office_since >= LOG_ONLY_TERM * member->election_timeout)
        step_down(member);
}

/* Whether entries reach the follower. A link may pass heartbeats but no entries, for example if it
 * drops large packets. Unlike a slow link, it then breaks again and again. */
static bool receives_entries(const struct member *member, uint64_t id) {
    const struct sender *sender = member_sender(member, id);

    return sender && follower_is_live(member, id) && sender->losses < LOSSES_MAX;
}

static void check_links(struct member *member) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_LEADER_CUT_OFF);
    size_t reached = 1 + count_other_voters(member, receives_entries);

    member->withdrawal.entries_lost = false;
    if (reached > configuration_voters(&member->committed) / 2 ||
        !others_are_majority(member, follower_is_live))
        return;
    member_event(&event, member, NULL);
    journal_with(
        LOG_WARNING, event.fields,
        "This node is stepping down: its heartbeats reach a majority, but its entries do not.");
    step_down(member);
}

/* A leader with impaired data sends no snapshot if a healthier voter can take over. It also sends
 * none early in its term, when it may not have heard from that voter yet. */
bool withdrawal_withholds_state(struct member *member) {
    if (has_only_log(member))
        return true;
    if (!(member->withdrawal.own.impairments & IMPAIRMENTS_OF_DATA))
        return false;
    return find_successor(member) != 0 ||
           member_now(member) - member->office_since < 2 * member->election_timeout;
}

/* ---- the other members ---- */

/* Fails the pending requests of a stalled leader after another member has taken over. Their outcome
 * is decided by then, but this member cannot apply the entries to learn it. */
static void abandon_requests(struct member *member) {
    static const char message[] = "The leader's disk stalled, and another member took over; the "
                                  "request may have taken effect.";
    struct failure failure;

    propose_abandon(member, UINT64_MAX, message);
    if (!member->change || member->membership.phase != PHASE_COMMIT)
        return;
    failure_set(&failure, ERROR_UNAVAILABLE, "%s", message);
    failure.outcome_unknown = true;
    membership_fail(member, &failure);
}

bool withdrawal_shuns_elections(const struct member *member) {
    return member->withdrawal.own.impairments & ~IMPAIRMENT_BACKLOG;
}

bool withdrawal_defers_election(struct member *member) {
    if (!withdrawal_shuns_elections(member) || member->raft.state != RAFT_FOLLOWER ||
        (member->withdrawal.election_deferred && !repairing_lacks_state(member, member->id)))
        return false;
    libraft_forget_leader(&member->raft);
    member->withdrawal.election_deferred = true;
    member_delay_election(member,
                          (has_only_log(member) ? LOG_ONLY_ELECTION_DELAY : ELECTION_DELAY) *
                              member->election_timeout);
    member_changed(member);
    return true;
}

void withdrawal_note_candidate(struct member *member, const struct raft_request_vote *request) {
    struct raft *raft = &member->raft;
    uint64_t last_term = libraft_last_term(raft);
    bool lacks_entries =
        request->last_log_term < last_term ||
        (request->last_log_term == last_term && request->last_log_index < raft_last_index(raft));
    bool has_no_leader = raft->state == RAFT_FOLLOWER && libraft_followed_leader(raft) == 0;

    if (member->withdrawal.own.impairments == 0 || has_fault(member) || !has_no_leader ||
        !request->pre_vote || !lacks_entries)
        return;
    member->withdrawal.election_deferred = true;
    member->election_not_before = 0;
    libraft_expire_election_timer(raft);
    failover_run(member);
    member_changed(member);
}

/* ---- all members ---- */

void withdrawal_advance(struct member *member) {
    if (member->failed || member->stepping)
        return;
    if (member_is_leader(member) && member->withdrawal.entries_lost)
        check_links(member);
    if (member_is_leader(member) && has_only_log(member))
        advance_as_log_only_leader(member);
    else if (member_is_leader(member))
        advance_as_leader(member);
    else if (member_is_stalled(member))
        abandon_requests(member);
}

void member_set_impairment(struct member *member, enum impairment impairment, bool present) {
    struct condition *own = &member->withdrawal.own;
    unsigned impairments = present ? own->impairments | impairment : own->impairments & ~impairment;

    if (impairments == own->impairments)
        return;
    own->impairments = impairments;
    if (member_is_leader(member))
        withdrawal_advance(member);
    member_changed(member);
}

/* Sets the disk delay that this member reports, which is at least the time that a takeover would
 * need on this disk. Otherwise a disk that is always slow, but idle at the moment, would seem
 * better than the leader's. */
static void update_reported_delay(struct withdrawal *withdrawal) {
    uint64_t takeover = TAKEOVER_WRITES * withdrawal->usual_write_ms;

    withdrawal->own.disk_delay_ms = (uint32_t)MAX(withdrawal->disk.delay_ms, takeover);
}

/* Updates the estimate of a usual write's duration. It rises at once, because disks often become
 * slow together. It is bounded, and falls with the first fast write, so that past stalls do not
 * delay a handover when the disk hangs. */
void withdrawal_note_write(struct member *member, uint64_t took_ms) {
    struct withdrawal *withdrawal = &member->withdrawal;
    uint64_t took = MIN(took_ms, member->election_timeout / TAKEOVER_WRITES);
    uint64_t average = (3 * withdrawal->usual_write_ms + took) / 4;

    withdrawal->usual_write_ms = MIN(MAX(average, took), 2 * took);
    update_reported_delay(withdrawal);
}

void member_set_disk(struct member *member, const struct member_disk *disk) {
    struct withdrawal *withdrawal = &member->withdrawal;

    if (disk->blocks_reads != withdrawal->disk.blocks_reads ||
        disk->blocks_writes != withdrawal->disk.blocks_writes)
        member_changed(member);
    withdrawal->disk = *disk;
    if (disk->stall_ms > 0 && member_is_leader(member))
        sync_times_note_stall(member);
    update_reported_delay(withdrawal);
}
