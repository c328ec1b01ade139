/*
 * Transfers leadership to another voter (dissertation, section 3.10): on request, or because the
 * leader is stopping, is being removed or has an impairment. Submissions are held back once the
 * target has nearly caught up, and TimeoutNow is sent when it has all entries. The transfer ends
 * when another leader is known.
 *
 * The leader waits until the target is nearly up to date, saves the leases, and holds back new
 * entries (hazard L19). It gives up at the request's deadline, or after ten election timeouts. If
 * the target fails, the leader chooses another voter, unless the request has named the target.
 */
#include <string.h>

#include "raft/member_internal.h"

/* Whether the server is a voter in both the applied configuration and libraft's. libraft knows of a
 * committed change before it is applied here, and applying may take long on a full disk. */
static bool is_voter(const struct member *member, const struct server *server) {
    const struct raft_server *newest = member_newest_server(member, server->id);

    return server->role == MEMBER_VOTER && newest && newest->role == RAFT_VOTER;
}

/* Whether the server has responded within the last three heartbeats. Every heartbeat gets a
 * response, so a server that has missed several may be dead. */
static bool answers_now(const struct member *member, uint64_t id) {
    return follower_silence(member, id) < 3 * member->heartbeat;
}

/* Whether a server cannot take over now, because its link broke or it is silent. A missing link
 * counts only once the server has responded, because a newly elected leader may not have heard from
 * it yet. */
static bool is_lost(const struct member *member, uint64_t id) {
    uint64_t match, last_contact = 0;

    return (member_progress(member, id, &match, &last_contact) && last_contact > 0 &&
            !member->host->linked(member->host, id)) ||
           follower_silence(member, id) >= member->election_timeout;
}

static bool has_backlog(const struct member *member, uint64_t id) {
    return member_impairments_of(member, id) & IMPAIRMENT_BACKLOG;
}

/* An impairment does not make a voter ineligible, because there may be no better voter. */
static bool is_eligible(const struct member *member, const struct server *server) {
    return server->id != member->id && is_voter(member, server) &&
           follower_is_live(member, server->id) && !is_lost(member, server->id);
}

bool transferring_is_harmless(const struct member *member, uint64_t id) {
    const struct server *server = configuration_find(&member->committed, id);

    return server && is_eligible(member, server) && follower_can_catch_up(member, id) &&
           !impairments_are_milder(member_impairments_of(member, member->id),
                                   member_impairments_of(member, id));
}

static bool is_better_successor(const struct member *member, uint64_t id, uint64_t than) {
    struct condition a = withdrawal_condition(member, id), b = withdrawal_condition(member, than);

    if (answers_now(member, id) != answers_now(member, than))
        return answers_now(member, id);
    if (follower_can_catch_up(member, id) != follower_can_catch_up(member, than))
        return follower_can_catch_up(member, id);
    if (a.impairments != b.impairments)
        return impairments_are_milder(a.impairments, b.impairments);
    if ((a.impairments & IMPAIRMENT_DISK_SLOW) && a.disk_delay_ms != b.disk_delay_ms)
        return a.disk_delay_ms < b.disk_delay_ms;
    return follower_lag(member, id) < follower_lag(member, than);
}

uint64_t transferring_successor(const struct member *member, uint64_t except) {
    uint64_t best = 0;

    for (size_t i = 0; i < member->committed.count; i++) {
        const struct server *server = &member->committed.servers[i];

        if (server->id != except && is_eligible(member, server) &&
            (best == 0 || is_better_successor(member, server->id, best)))
            best = server->id;
    }
    return best;
}

void member_delay_transfers(struct member *member, bool delayed) {
    member->membership.transfers_delayed = delayed;
}

/* Whether the transfer waits because of member_delay_transfers(), whose caller wants to replicate
 * something first. It does not wait if the disk is stalled. */
static bool is_delayed(const struct member *member) {
    return member->membership.transfers_delayed && member->withdrawal.disk.stall_ms == 0;
}

static bool names_target(const struct change *change) {
    return change->kind == CHANGE_TRANSFER && change->name[0] != 0;
}

/* Whether the transfer waits for its target, which a client has named, to apply its backlog. This
 * leader goes on serving meanwhile. The transfer does not wait if no other voter would be a better
 * successor. */
static bool awaits_backlog(const struct member *member) {
    uint64_t target = member->membership.target, other;

    if (!names_target(member->change) || member->change == &member->withdrawal.transfer ||
        !has_backlog(member, target))
        return false;
    other = transferring_successor(member, target);
    return other != 0 && is_better_successor(member, other, target);
}

bool member_transfer_is_ready(const struct member *member) {
    return member->change && member->membership.phase == PHASE_TRANSFER &&
           member_is_leader(member) && follower_is_live(member, member->membership.target) &&
           !is_lost(member, member->membership.target) &&
           follower_is_near(member, member->membership.target) && !awaits_backlog(member);
}

/* Hazard L19: new entries would keep the target from ever catching up, so none are submitted once
 * it is close. */
bool transferring_holds_submissions(const struct member *member) {
    return member_transfer_is_ready(member) && !is_delayed(member);
}

void transferring_start(struct member *member, uint64_t target) {
    if (target == 0)
        target = transferring_successor(member, 0);
    if (target == 0) {
        membership_refuse(member, ERROR_WOULD_LOSE_QUORUM,
                          "Cannot transfer leadership: no other voter is responding.");
        return;
    }
    member->membership.target = target;
    member->membership.phase = PHASE_TRANSFER;
}

static void transfer_failed(struct member *member) {
    member->statistics.transfers_failed++;
    if (member_is_leader(member) && awaits_backlog(member)) {
        membership_refuse(member, ERROR_TIMEOUT,
                          "The leadership transfer timed out; %s is still the leader. Member %s "
                          "is behind in applying the log.",
                          member->identity->name, member->change->name);
        return;
    }
    membership_refuse(member, ERROR_TIMEOUT, "The leadership transfer timed out; %s%s.",
                      member_is_leader(member) ? member->identity->name
                                               : "another member may now be the leader",
                      member_is_leader(member) ? " is still the leader" : "");
}

/* Hazard L19: libraft sends TimeoutNow only once, and a target that is behind ignores it. So the
 * transfer starts when the target has all entries, and is repeated if necessary. */
static void advance_transfer_as_leader(struct member *member) {
    const struct server *target = configuration_find(&member->committed, member->membership.target);
    struct raft_event event = {
        .time = member_now(member),
        .type = RAFT_TRANSFER,
        .transfer = {.server_id = member->membership.target},
    };

    if (raft_transferee(&member->raft) != 0 || follower_lag(member, member->membership.target) != 0)
        return;
    if (!target || !is_voter(member, target))
        return;
    member_step(member, &event);
}

/* Replaces a lost target with another voter, unless the request named the target. */
static void replace_target(struct member *member) {
    uint64_t target = names_target(member->change) ? 0 : transferring_successor(member, 0);

    /* Cancel the transfer, or libraft would wait for an election timeout, and refuse entries
     * meanwhile. */
    libraft_cancel_transfer(&member->raft);
    if (target == 0)
        transfer_failed(member);
    else
        member->membership.target = target;
}

void transferring_advance(struct member *member) {
    struct member_view view;
    const struct server *leader;
    uint64_t now = member_now(member);
    uint64_t limit = member->membership.started + 10 * member->election_timeout;

    if (now >= member->change->deadline || now >= limit) {
        transfer_failed(member);
        return;
    }
    if (member_is_leader(member)) {
        if (member->raft.current_term != member->membership.term)
            transfer_failed(member); /* this member stepped down and was elected again */
        else if (is_lost(member, member->membership.target))
            replace_target(member);
        else if (!is_delayed(member) && !awaits_backlog(member))
            advance_transfer_as_leader(member);
        return;
    }
    if (member->raft.current_term == member->membership.term) {
        transfer_failed(member); /* this member stepped down, and no other was elected */
        return;
    }
    member_get_view(member, &view);
    leader = view.leader != 0 ? configuration_find(&member->committed, view.leader) : NULL;
    if (!leader)
        return;
    member->statistics.transfers++;
    membership_finish(member, NULL, member->committed.index, leader->name);
}

/* Starts the transfer, or refuses it if the target is more impaired than this leader. Such a target
 * would transfer leadership straight back, or be unable to lead. A full disk alone does not rule
 * the target out, and a backlog may end in time. */
static void start_unless_impaired(struct member *member, const struct server *target) {
    unsigned impairments = withdrawal_condition(member, target->id).impairments &
                           ~(IMPAIRMENT_NO_SPACE | IMPAIRMENT_BACKLOG);

    if (!follower_is_live(member, target->id) ||
        !impairments_are_milder(member->withdrawal.own.impairments, impairments)) {
        transferring_start(member, target->id);
        return;
    }
    membership_refuse(member, ERROR_UNAVAILABLE, "Member %s cannot become the leader now: %s.",
                      target->name, withdrawal_describe(impairments));
}

void transferring_start_named(struct member *member) {
    const struct change *change = member->change;
    const struct server *server = configuration_find_name(&member->committed, change->name);

    if (change->name[0] == 0)
        transferring_start(member, 0);
    else if (!server)
        membership_refuse(member, ERROR_NOT_FOUND, "There is no member %s.", change->name);
    else if (server->id == member->id)
        membership_finish(member, NULL, member->committed.index, member->identity->name);
    else if (server->role != MEMBER_VOTER)
        membership_refuse(member, ERROR_INVALID_ARGUMENT,
                          "Member %s is a non-voter; only a voter can become the leader.",
                          change->name);
    else
        start_unless_impaired(member, server);
}

void member_say_handed_over(const struct member *member, int priority, const char *leader,
                            const struct failure *failure) {
    struct journal_event event =
        JOURNAL_EVENT(failure ? MESSAGE_LEADERSHIP_KEPT : MESSAGE_LEADERSHIP_HANDED_OVER);

    member_event(&event, member, NULL);
    if (failure) {
        journal_with(priority, event.fields, "Leadership was not transferred: %s",
                     failure->message);
        return;
    }
    journal_field(&event, "RAFTKV_LEADER=%s", leader);
    journal_with(priority, event.fields, "Leadership was transferred to %s.", leader);
}
