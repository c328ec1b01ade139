/* Removes a member, or demotes a voter, unless the cluster would lose its quorum. A removed member
 * never receives its own removal through the log, so the leader sends it removal notices for a
 * while; both sides are in this file. A member that was down learns of its removal when it returns
 * and announces itself (src/node/peers/announce.c). */
#include <sys/param.h>

#include "proto/reason.h"
#include "raft/member_internal.h"

enum {
    NOTICES_MS = 3000, /* how long removal notices are sent */
    /* In election timeouts: */
    LISTEN_TIMEOUTS = 2, /* a new leader may not have heard from every voter yet */
    PROOF_TIMEOUTS = 10, /* a slow disk has to complete its pending write, and then the barrier */
};

/* ---- which voters can be spared ---- */

/* The voters that would remain after a change. */
struct remaining_voters {
    size_t count;
    size_t responding;
    size_t proven; /* responding voters for which is_proven() holds */
};

/* Whether the voter has shown that it can store entries, by storing the barrier. A full disk still
 * accepts a barrier, so a voter with a full disk counts only if the cluster already refuses writes
 * for lack of space. */
static bool is_proven(const struct member *member, uint64_t id) {
    uint64_t barrier = member->removing.barrier, stored = member->durable_index, contact;

    if (id != member->id && !member_progress(member, id, &stored, &contact))
        return false;
    return barrier != 0 && stored >= barrier &&
           (space_is_there(member, id) || member->space.growth_refused);
}

static struct remaining_voters count_remaining(const struct member *member, uint64_t without) {
    struct remaining_voters voters = {0};

    for (size_t i = 0; i < member->committed.count; i++) {
        const struct server *server = &member->committed.servers[i];

        if (server->role != MEMBER_VOTER || server->id == without)
            continue;
        voters.count++;
        if (!follower_answers(member, server->id))
            continue;
        voters.responding++;
        voters.proven += is_proven(member, server->id);
    }
    return voters;
}

static void explain_shortage(const struct remaining_voters *voters, struct failure *failure) {
    bool enough_respond = voters->responding > voters->count / 2;

    failure_set(failure, ERROR_WOULD_LOSE_QUORUM,
                "Only %zu of the %zu remaining voters are responding%s, fewer than a majority.",
                enough_respond ? voters->proven : voters->responding, voters->count,
                enough_respond ? " with a working disk, free space and a current log" : "");
}

static void log_forced(const struct member *member, const char *risk) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CHANGE_FORCED);

    member_event(&event, member, member->change->name);
    journal_with(LOG_WARNING, event.fields, "Member %s is %s by force: %s", member->change->name,
                 member->change->kind == CHANGE_REMOVE ? "removed" : "made a non-voter", risk);
}

/* Whether the change has waited long enough for the voters to respond or to store the barrier. The
 * wait for the barrier ends before the change's deadline, so that the caller gets the reason for
 * the failure instead of a timeout. */
static bool has_waited(const struct member *member, bool enough_respond) {
    uint64_t started = member->membership.started, waited = member_now(member) - started;
    uint64_t allowed = MAX(member->change->deadline, started) - started;

    if (!enough_respond)
        return waited >= LISTEN_TIMEOUTS * member->election_timeout;
    return waited >= MIN(PROOF_TIMEOUTS * member->election_timeout, allowed / 4 * 3);
}

/*
 * Whether the voter `id` may be removed or demoted now. The new configuration commits only with a
 * majority of the remaining voters, and cannot be taken back. So that majority first has to store a
 * barrier. A forced change is proposed without this proof, and commits once enough voters return.
 * If this returns false, the change waits or has failed.
 */
static bool may_lose_voter(struct member *member, uint64_t id) {
    const struct remaining_voters voters = count_remaining(member, id);
    bool enough_respond = voters.responding > voters.count / 2;
    struct failure failure;

    if (voters.count == 0) {
        failure_set_reason(&failure, ERROR_WOULD_LOSE_QUORUM, REASON(LAST_VOTER),
                           "The last voter can't be removed or demoted.");
        membership_fail(member, &failure);
        return false;
    }
    if (voters.proven > voters.count / 2)
        return true;
    explain_shortage(&voters, &failure);
    if (member->change->force) {
        log_forced(member, enough_respond ? "The disks of the remaining voters were not checked."
                                          : failure.message);
        return true;
    }
    if (has_waited(member, enough_respond))
        membership_fail(member, &failure);
    else if (enough_respond && member->removing.barrier == 0)
        member->removing.barrier = propose_barrier(member);
    return false;
}

/* ---- the change ---- */

void removing_start(struct member *member) {
    member->membership.phase = PHASE_LISTEN;
    member->removing.barrier = 0;
    removing_continue(member);
}

void removing_continue(struct member *member) {
    struct change *change = member->change;
    struct configuration configuration = member->committed;
    const struct server *server = configuration_find_name(&configuration, change->name);

    if (!server) {
        membership_refuse(member, ERROR_NOT_FOUND, "There is no member %s.", change->name);
        return;
    }
    if (change->kind == CHANGE_DEMOTE && !server_is_to_vote(server)) {
        membership_finish(member, NULL, configuration.index, NULL);
        return;
    }
    if (server->role == MEMBER_VOTER && !may_lose_voter(member, server->id))
        return;
    if (server->id == member->id) {
        transferring_start(member, 0); /* hazard L2: the new leader makes the change */
        return;
    }
    if (change->kind == CHANGE_REMOVE)
        configuration_remove(&configuration, server->id);
    else
        configuration_set_role(&configuration, server->id, MEMBER_STANDBY, false);
    membership_commit(member, &configuration);
}

/* ---- the leader's removal notices ---- */

void removing_notify(struct member *member, const struct configuration *before) {
    if (!member_is_leader(member))
        return;
    for (size_t i = 0; i < before->count; i++) {
        if (configuration_find(&member->committed, before->servers[i].id) ||
            server_is_vacant(&before->servers[i]) ||
            configuration_find_name(&member->committed, before->servers[i].name))
            continue;
        member->removing.server = before->servers[i];
        member->removing.until = member_now(member) + NOTICES_MS;
        member->removing.noticed_at = 0;
        member->removing.linked = false;
    }
}

/* Whether the removed member was added again. This uses the newest configuration, because a new
 * leader may still be applying an old removal. */
static bool is_back(const struct member *member) {
    return member_newest_server(member, member->removing.server.id) != NULL;
}

static void send_removed(struct member *member, uint64_t id, uint64_t configuration_index) {
    Raftkv__V1__Removed removed = RAFTKV__V1__REMOVED__INIT;

    removed.configuration_index = configuration_index;
    member_send(member, id, PEER_MESSAGE_OF(REMOVED, removed, &removed));
}

void removing_advance(struct member *member) {
    uint64_t now;
    bool linked, has_stopped;

    if (member->failed || member->stepping || member->removing.server.id == 0)
        return;
    now = member_now(member);
    member->membership.poll_at = now + CHANGE_POLL_MS;
    linked = member->host->linked(member->host, member->removing.server.id);
    has_stopped = member->removing.linked && !linked;
    if (now >= member->removing.until || has_stopped || is_back(member) ||
        !member_is_leader(member)) {
        member->removing.server.id = 0;
        member_changed(member);
        return;
    }
    if (now - member->removing.noticed_at < member->heartbeat)
        return;
    member->removing.noticed_at = now;
    member->removing.linked = linked;
    send_removed(member, member->removing.server.id, member->committed.index);
}

/* ---- the removed member ---- */

void member_expel(struct member *member, uint64_t configuration_index) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLUSTER_LEFT);

    if (member->failed || configuration_index <= member_newest_configuration_index(member) ||
        member_awaits_adding(member))
        return;
    member_event(&event, member, NULL);
    journal_with(LOG_NOTICE, event.fields, "The cluster has removed this node.");
    member->expelled = true;
    member->expelled_index = configuration_index;
    member_changed(member);
}

/* Handles a removal notice. It is ignored if this member follows another leader, because a former
 * leader may not know that the member was added again. */
void removing_receive(struct member *member, uint64_t from, const Raftkv__V1__Removed *removed) {
    struct member_view view;

    member_get_view(member, &view);
    if (configuration_find(&member->committed, from) && (view.leader == 0 || view.leader == from))
        member_expel(member, removed->configuration_index);
}

void removing_note_added(struct member *member, const struct raft_append_entries *append) {
    member->expelled = false;
    if (append->term >= member->raft.current_term)
        member->expelled_index = 0;
}
