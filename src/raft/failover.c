/*
 * Early elections (docs/internals/consensus.md#early-elections). All followers notice the loss of
 * their leader at about the same time. They agree on a candidate, instead of each waiting for a
 * random time.
 *
 * 1. A voter gives up on its leader when the leader's links have closed, or when the leader has
 *    been silent for the election timeout (hazard L40). It first allows a short grace period, in
 *    which a live leader can reconnect. No grace period is needed if the leader has restarted,
 *    which its hello shows, or if it asks for a pre-vote, as leaders do when they step down.
 * 2. A voter that has given up on its leader requests pre-votes. Members that still hear from the
 *    leader refuse, so one broken link causes no election.
 * 3. To avoid a split vote, each voter grants pre-votes only to the best candidate so far.
 * 4. If no candidate wins, ordinary elections take over.
 *
 * This only changes when pre-votes are requested and which are granted, so it cannot affect safety.
 */
#include "raft/member_internal.h"

/* Each duration is the election timeout divided by one of these numbers. */
enum {
    /* How long a follower waits for a leader that has disconnected or is late. */
    GRACE_DIVISOR = 12,
    /* The pause before a candidate requests pre-votes again. It repeats the request because the
     * other voters may not have noticed the loss of the leader yet. */
    RETRY_DIVISOR = 50,
    /* How long a member that is behind in applying the log lets the others run first. */
    BACKLOG_DIVISOR = 4,
    /* How long an early election lasts, before ordinary elections take over. */
    PERIOD_DIVISOR = 2,
};

static bool can_run(const struct member *member) {
    const struct raft_server *self = member_newest_server(member, member->id);

    return self && self->role == RAFT_VOTER && member_has_right(member, MAY_VOTE) &&
           !member->expelled && !member->snapshot.installing;
}

static bool is_active(const struct member *member) {
    return member->failover.term == member->raft.current_term &&
           member_now(member) < member->failover.until && !member_is_leader(member) &&
           libraft_followed_leader(&member->raft) == 0;
}

static struct candidate own_candidacy(struct member *member) {
    return (struct candidate){libraft_last_term(&member->raft), raft_last_index(&member->raft),
                              member->id};
}

void failover_begin(struct member *member) {
    struct raft *raft = &member->raft;
    uint64_t now = member_now(member);

    libraft_forget_leader(raft);
    member->failover = (struct failover){
        .term = raft->current_term,
        .until = now + member->election_timeout / PERIOD_DIVISOR,
        .due = now,
    };
    if (member->withdrawal.own.impairments == 0) {
        member->failover.best = own_candidacy(member);
    } else if (!withdrawal_shuns_elections(member)) {
        member->failover.runs_late = true;
        member->failover.due += member->election_timeout / BACKLOG_DIVISOR;
        /* Delay libraft's election timer. If it expired first, the others would support this member
         * before it is a candidate. */
        member_delay_election(member, member->failover.due - now);
    }
}

static void watch_leader(struct member *member, uint64_t leader) {
    struct failover *failover = &member->failover;
    struct host *host = member->host;

    if (host->linked(host, leader) || host->hears(host, leader) || !can_run(member))
        *failover = (struct failover){0};
    else if (failover->suspect != leader)
        *failover = (struct failover){
            .suspect = leader,
            .due = member_now(member) + member->election_timeout / GRACE_DIVISOR,
        };
    else if (member_now(member) >= failover->due)
        failover_begin(member);
}

/* Starts an early election if the leader has restarted, because it comes back as a follower. A
 * restart can be so quick that the links never seem closed. */
void member_note_restart(struct member *member, uint64_t id) {
    if (libraft_followed_leader(&member->raft) != id || !can_run(member))
        return;
    failover_begin(member);
    member_changed(member);
}

/*
 * Restarts the timers when part of a message arrives from the leader. When a fast link turns slow,
 * TCP's window is still large, and heartbeats wait in the kernel behind a large value. A partial
 * message proves that the leader is alive, but does not reveal its term, so it has no other effect.
 * It counts only while the outgoing link to the leader is up. After the leader's process has died,
 * its kernel still sends the buffered data, but closes that link.
 *
 * The follower also reports to the leader that it is alive. The leader does not count these reports
 * as confirming an entry, a read or a lease renewal.
 *
 * This has two costs. While a long message is still arriving, the follower cannot notice that it is
 * falling behind. And a leader that hangs is not replaced until its kernel has sent all buffered
 * data.
 */
void member_receive_part(struct member *member, uint64_t from) {
    if (libraft_followed_leader(&member->raft) != from || member->expelled || member->failed ||
        member_now(member) < member->leader_heard + member->heartbeat * 3 / 2 ||
        !member->host->linked(member->host, from))
        return;
    /* Hazard L32: after a vote, libraft still names the leader of the term before. */
    if (member->guard.leader_term != member->raft.current_term)
        return;
    member->leader_heard = member_now(member);
    libraft_restart_election_timer(&member->raft, member->leader_heard);
    send_sign_of_life(member, from);
}

uint64_t failover_timeout(const struct member *member) {
    uint64_t timeout = member->election_timeout;

    if (libraft_followed_leader(&member->raft) == 0 || !can_run(member) ||
        withdrawal_shuns_elections(member))
        return 0;
    return libraft_election_timer_start(&member->raft) + timeout + timeout / GRACE_DIVISOR;
}

bool failover_advance(struct member *member) {
    struct failover *failover = &member->failover;
    struct raft *raft = &member->raft;

    if (libraft_followed_leader(raft) != 0)
        watch_leader(member, libraft_followed_leader(raft));
    if (libraft_followed_leader(raft) != 0 || failover->due == 0)
        return false;
    if (failover->runs_late && failover->best.id == 0) {
        if (member_now(member) < failover->due)
            return false;
        failover->best = own_candidacy(member);
    }
    if (!is_active(member) || failover->best.id != member->id || !can_run(member)) {
        failover->due = failover->suspect = 0;
        return false;
    }
    if (member_now(member) < failover->due)
        return false;
    failover->due = member_now(member) + member->election_timeout / RETRY_DIVISOR + 1;
    libraft_expire_election_timer(raft);
    return true;
}

uint64_t failover_deadline(const struct member *member) {
    return member->failover.due != 0 ? member->failover.due : UINT64_MAX;
}

/* The newer log wins, as in Raft; the id breaks ties. */
static bool ranks_below(const struct candidate *a, const struct candidate *b) {
    if (a->last_term != b->last_term)
        return a->last_term < b->last_term;
    if (a->last_index != b->last_index)
        return a->last_index < b->last_index;
    return a->id < b->id;
}

void failover_run(struct member *member) {
    struct candidate self = own_candidacy(member);

    if (!is_active(member) || ranks_below(&self, &member->failover.best))
        return;
    member->failover.best = self;
    member->failover.due = member_now(member);
}

/* Forgets a leader that has been silent for an election timeout. Otherwise libraft would refuse
 * every candidate until its own random timeout ends (hazard L40). */
static void forget_silent_leader(struct member *member) {
    if (libraft_followed_leader(&member->raft) == 0 ||
        member_now(member) - member->leader_heard < member->election_timeout)
        return;
    if (can_run(member))
        failover_begin(member);
    else
        libraft_forget_leader(&member->raft);
}

/* Whether this member's leader requests pre-votes, which shows that it has lost its majority. The
 * other members are better connected, so one of them should lead. */
static bool has_stepped_down(const struct member *member, const struct raft_request_vote *request) {
    return request->pre_vote && request->term > member->raft.current_term &&
           request->candidate_id == libraft_followed_leader(&member->raft) && can_run(member);
}

/* Starts an early election if this member has just started, and must refuse a candidate whose log
 * is older than its own. Such a member has had no leader, and so cannot notice the loss of one. */
static void join_after_start(struct member *member, const struct candidate *candidate) {
    struct candidate self = own_candidacy(member);

    self.id = candidate->id;
    if (member->leader_heard == 0 && member->statistics.elections == 0 &&
        member->raft.state == RAFT_FOLLOWER && !is_active(member) && can_run(member) &&
        ranks_below(candidate, &self))
        failover_begin(member);
}

static bool ignores_request(struct member *member, const struct raft_request_vote *request) {
    struct candidate candidate = {request->last_log_term, request->last_log_index,
                                  request->candidate_id};

    if (has_stepped_down(member, request)) {
        failover_begin(member);
        return true;
    }
    forget_silent_leader(member);
    if (request->pre_vote)
        join_after_start(member, &candidate);
    if (!request->pre_vote || request->term <= member->raft.current_term || !is_active(member))
        return false;
    if (ranks_below(&candidate, &member->failover.best))
        return true;
    member->failover.best = candidate;
    return false;
}

bool failover_ignores(struct member *member, const struct raft_message *message) {
    if (message->type == RAFT_REQUEST_VOTE)
        return ignores_request(member, &message->request_vote);
    return message->type == RAFT_REQUEST_VOTE_RESULT && message->request_vote_result.vote_granted &&
           is_active(member) && member->failover.best.id != member->id;
}
