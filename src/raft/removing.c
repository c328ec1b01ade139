/* Removes a member, or demotes a voter, unless the cluster would lose its quorum. A removed member
 * never receives its own removal through the log, so the leader sends it removal notices for a
 * while; both sides are in this file. A member that was down asks when it returns
 * (src/node/peers/announce.c). */
#include "base/defect.h"
#include "proto/reason.h"
#include "raft/member_internal.h"

enum { NOTICES_MS = 3000 }; /* how long removal notices are sent */

/* ---- which voters can be spared ---- */

/* Such a follower still answers heartbeats, but the others commit without it. A disk that is only
 * slow completes a write while the change waits. */
static bool waits_for_disk(const struct member *member, uint64_t id) {
    const struct sender *sender = id == member->id ? NULL : member_sender(member, id);

    return sender && (sender->condition.impairments & IMPAIRMENT_DISK_SLOW) &&
           sender->stored < member->raft.commit_index &&
           sender->stored_at <= member->membership.started && !DEFECT(HANGING_VOTER_COUNTS);
}

static bool quorum_survives(const struct member *member, uint64_t without,
                            struct failure *failure) {
    size_t voters = 0, live = 0, stalled = 0;

    for (size_t i = 0; i < member->committed.count; i++) {
        const struct server *server = &member->committed.servers[i];

        if (server->role != MEMBER_VOTER || server->id == without)
            continue;
        voters++;
        if (!follower_answers(member, server->id))
            continue;
        if (waits_for_disk(member, server->id))
            stalled++;
        else
            live++;
    }
    if (voters == 0) {
        failure_set_reason(failure, ERROR_WOULD_LOSE_QUORUM, REASON(LAST_VOTER),
                           "The last voter can't be removed or demoted.");
        return false;
    }
    if (live < voters / 2 + 1) {
        failure_set(failure, ERROR_WOULD_LOSE_QUORUM,
                    "Only %zu of the %zu remaining voters are responding%s, fewer than a majority.",
                    live, voters, stalled > 0 ? " with a working disk" : "");
        return false;
    }
    return true;
}

/* A forced change is proposed although too few voters respond, and is committed once enough of them
 * return. The last voter cannot be removed even so. */
static bool may_force(const struct member *member, const struct failure *against) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CHANGE_FORCED);

    if (!member->change->force || configuration_voters(&member->committed) == 1)
        return false;
    member_event(&event, member, member->change->name);
    journal_with(LOG_WARNING, event.fields, "Member %s is %s by force: %s", member->change->name,
                 member->change->kind == CHANGE_REMOVE ? "removed" : "made a non-voter",
                 against->message);
    return true;
}

/* A new leader may not have heard from every voter yet, so a voter counts as dead only after the
 * change has waited for two election timeouts. */
static bool has_listened(const struct member *member) {
    return member_now(member) - member->membership.started >= 2 * member->election_timeout;
}

/* ---- the change ---- */

void removing_start(struct member *member) {
    struct change *change = member->change;
    struct configuration configuration = member->committed;
    const struct server *server = configuration_find_name(&configuration, change->name);
    struct failure failure;

    if (!server) {
        membership_refuse(member, ERROR_NOT_FOUND, "There is no member %s.", change->name);
        return;
    }
    if (change->kind == CHANGE_DEMOTE && !server_is_to_vote(server)) {
        membership_finish(member, NULL, configuration.index, NULL);
        return;
    }
    if (server->role == MEMBER_VOTER && !quorum_survives(member, server->id, &failure) &&
        !may_force(member, &failure)) {
        member->membership.phase = PHASE_LISTEN;
        if (configuration_voters(&configuration) == 1 || has_listened(member))
            membership_fail(member, &failure);
        return;
    }
    if (server->id == member->id) {
        transferring_start(member, 0); /* hazard L2: the new leader carries it out */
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

/* Uses the newest configuration, because a new leader may still be applying an old removal. */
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

/* A former leader may not know yet that this member was added again. */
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
