/*
 * announce_replies: replies to a node that announces itself (announce.c). A follower replies with
 * the leader's name and address. The leader updates the addresses of a member that has moved,
 * treats a non-member as a request to join, and notifies a member that was removed while it was
 * down.
 *
 * A deposed leader does not know the members that were added since, and must never report one as
 * removed. So before a leader reports a removal, it commits a barrier, which confirms its
 * leadership. It reports the removal at the node's next announcement. The barrier proves that the
 * node was not a member at some time during its current incarnation.
 *
 * That next announcement must come within 5 s of the barrier, and without a restart in between. So
 * the node keeps asking one leader for 5 s before it tries other addresses.
 *
 * Before a node joins or moves, the leader checks the node's identity, and can make no other
 * membership change meanwhile. So that an unreachable node does not block those changes, the leader
 * backs off after failed checks. If two nodes at different addresses ask to join under the same
 * name, the leader keeps the first request for as long as that is pending.
 */
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "cluster/announce_reply.h"
#include "node/peers/peers.h"

enum { MOVE_MS = 30 * 1000 };

/* ---- members that have moved ---- */

static struct failed_move *find_failed(struct node *node, uint64_t id) {
    for (size_t i = 0; i < MEMBERS_MAX; i++)
        if (node->peers->replies.failed[i].id == id)
            return &node->peers->replies.failed[i];
    return NULL;
}

/* Finds or creates the record for this member and its new address. */
static struct failed_move *note_failed(struct node *node, const struct change *change) {
    struct failed_move *failed = find_failed(node, change->member_id);

    if (failed && strcmp(failed->peer_address, change->peer_address) == 0)
        return failed;
    if (!failed)
        failed = find_failed(node, 0);
    if (!failed) { /* the table is full, so some records belong to removed members */
        failed = &node->peers->replies.failed[0];
        for (size_t i = 1; i < MEMBERS_MAX; i++)
            if (node->peers->replies.failed[i].attempts.not_before < failed->attempts.not_before)
                failed = &node->peers->replies.failed[i];
    }
    *failed = (struct failed_move){.id = change->member_id};
    snprintf(failed->peer_address, sizeof failed->peer_address, "%s", change->peer_address);
    return failed;
}

static void say_not_moved(const struct node *node, const struct change *change,
                          const struct failure *failure) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_MEMBER_NOT_MOVED);

    member_event_at(&event, node->member, change->name, change->peer_address);
    journal_with(LOG_WARNING, event.fields, "Cannot change the address of member %s to %s: %s",
                 change->name, change->peer_address, failure->message);
}

static void move_failed(struct node *node, const struct change *change,
                        const struct failure *failure) {
    struct failed_move *failed = note_failed(node, change);
    uint64_t now = node->host->now(node->host);

    failed->failure = *failure;
    if (!attempts_failed(&failed->attempts, now, failure->code) || now < failed->silent_until)
        return;
    failed->silent_until =
        now + (failed->attempts.pause ? failed->attempts.pause : UNREACHED_MAX_MS);
    say_not_moved(node, change, failure);
}

static void move_done(struct change *change, const struct failure *failure, uint64_t,
                      const char *) {
    struct node *node = container_of(change, struct peers, replies.move)->node;
    struct failed_move *failed = find_failed(node, change->member_id);

    node->peers->replies.moving = false;
    if (failure)
        move_failed(node, change, failure);
    else if (failed)
        *failed = (struct failed_move){0};
}

void announce_replies_move(struct node *node, const struct identity *mover) {
    struct change *change = &node->peers->replies.move;

    if (node->peers->replies.moving)
        return;
    *change = (struct change){
        .kind = CHANGE_MOVE,
        .member_id = mover->member_id,
        .deadline = node->host->now(node->host) + MOVE_MS,
        .done = move_done,
    };
    snprintf(change->name, sizeof change->name, "%s", mover->name);
    snprintf(change->peer_address, sizeof change->peer_address, "%s", mover->peer_address);
    node->peers->replies.moving = true;
    member_change(node->member, change);
}

/* Replies to a member that has moved. The address change continues after the reply, and the
 * member's next announcement gets the outcome. */
static void answer_moved(struct node *node, const struct identity *from,
                         struct announce_reply *ret) {
    const struct announce_replies *replies = &node->peers->replies;
    const struct failed_move *failed = find_failed(node, from->member_id);
    bool is_known = failed && strcmp(failed->peer_address, from->peer_address) == 0;

    if (replies->moving) {
        announce_reply_set(ret, replies->move.member_id == from->member_id ? ERROR_OK : ERROR_BUSY,
                           "The address of member %s is being updated.", replies->move.name);
        return;
    }
    if (is_known)
        ret->said = failed->failure;
    else
        announce_reply_set(ret, ERROR_OK, "The address is being updated.");
    if (!is_known || node->host->now(node->host) >= failed->attempts.not_before)
        announce_replies_move(node, from);
}

/* ---- members that were removed ---- */

static void confirmed(struct proposal *barrier, const struct failure *failure, const void *) {
    struct node *node = container_of(barrier, struct peers, replies.barrier)->node;
    struct announce_replies *replies = &node->peers->replies;
    struct member_view view;

    replies->confirming = false;
    member_get_view(node->member, &view);
    /* Rely on the barrier only if the term is unchanged. Otherwise a later leader may have
     * committed it. */
    if (!failure && view.serving && view.term == replies->term)
        replies->confirmed_until = node->host->now(node->host) + ANNOUNCE_REPEAT_MS;
}

static void confirm(struct node *node, const struct identity *from, uint64_t term) {
    struct announce_replies *replies = &node->peers->replies;

    replies->is_slow =
        replies->member_id == from->member_id && replies->incarnation == from->incarnation;
    replies->member_id = from->member_id;
    replies->incarnation = from->incarnation;
    replies->term = term;
    replies->confirmed_until = 0;
    replies->confirming = true;
    replies->barrier = proposal_of_barrier(confirmed);
    member_propose(node->member, &replies->barrier);
}

/* Whether a barrier has committed since an earlier announcement of this incarnation. If not,
 * proposes a barrier, unless one is already in flight or still valid, for whichever node. */
static bool confirm_for(struct node *node, const struct identity *from, uint64_t term) {
    const struct announce_replies *replies = &node->peers->replies;
    bool is_same =
        replies->member_id == from->member_id && replies->incarnation == from->incarnation;
    /* Other nodes need not wait for a slow one. */
    uint64_t until = replies->confirmed_until + (is_same && replies->is_slow ? QUESTION_MAX_MS : 0);
    bool is_confirmed =
        replies->confirmed_until != 0 && node_now(node) < until && replies->term == term;

    if (!is_confirmed && !replies->confirming)
        confirm(node, from, term);
    return is_confirmed && is_same;
}

static void answer_removed(struct node *node, const struct identity *from, uint64_t term,
                           struct announce_reply *ret) {
    announce_reply_set(ret, ERROR_OK, "The leader is checking whether %s is a member.", from->name);
    if (member_is_peer(node->member, from->member_id) ||
        member_is_adding(node->member, from->name) || !confirm_for(node, from, term))
        return;
    announce_reply_set(ret, ERROR_NOT_FOUND, "%s is not a member of the cluster.", from->name);
    ret->configuration_index = member_configuration(node->member)->index;
}

/* ---- names ---- */

static bool is_name_taken(const struct configuration *configuration, const char *name) {
    for (size_t i = 0; i < configuration->count; i++)
        if (member_names_conflict(configuration->servers[i].name, name))
            return true;
    return false;
}

/* Offers a name to a joining node. etcd knows a new member by its address and allows any name, but
 * raftkv's names are unique. Every member makes the same offer. */
static void offer_name(const struct configuration *configuration, const struct identity *from,
                       char ret[static MEMBER_NAME_MAX + 1]) {
    const struct server *place = configuration_find(configuration, from->member_id);

    for (size_t i = 0; !place && i < configuration->count; i++)
        if (server_is_vacant(&configuration->servers[i]) &&
            strcmp(configuration->servers[i].peer_address, from->peer_address) == 0)
            place = &configuration->servers[i];
    if (place && place->reserved_role == MEMBER_NONE)
        strcpy(ret, place->name);
    else if (place && is_name_taken(configuration, from->name))
        snprintf(ret, MEMBER_NAME_MAX + 1, "%.56s_%06x", from->name,
                 (unsigned)from->member_id & 0xffffff);
}

/* ---- choosing the reply ---- */

static void name_leader(const struct node *node, const struct member_view *view,
                        struct announce_reply *ret) {
    struct configuration members;
    const struct server *leader;

    member_peers(node->member, &members); /* a member in repair has applied no configuration */
    leader = configuration_find(&members, view->leader);
    if (view->leader == 0 || view->leader == view->id || !leader) {
        announce_reply_set(ret, ERROR_NO_LEADER, "%s currently has no leader.",
                           node->identity.name);
        return;
    }
    announce_reply_set(ret, ERROR_NOT_LEADER, "The leader is %s at %s.", leader->name,
                       relocation_address(node, leader));
    strcpy(ret->leader_address, relocation_address(node, leader));
}

static bool is_of_this_cluster(const struct node *node, const struct identity *from) {
    return from->cluster_id != 0 && from->cluster_id == node->identity.cluster_id;
}

static bool is_copy_of_this_node(const struct node *node, const struct identity *from) {
    return is_of_this_cluster(node, from) && from->member_id == node->identity.member_id &&
           from->runs[0] != node->identity.runs[0];
}

/* Whether to refuse the announcement, with the reason in *ret. Only the leader decides that a node
 * runs on a copied data directory. */
static bool is_refused(struct node *node, const struct identity *from, bool serving,
                       struct announce_reply *ret) {
    int result = admission_check_identity(node, from, &ret->said);

    if (serving && is_copy_of_this_node(node, from))
        result = failure_set(&ret->said, ERROR_ALREADY_EXISTS,
                             "Member %s leads the cluster at %s: this data directory is outdated.",
                             node->identity.name, node->identity.peer_address);
    ret->copy = serving && result == ERROR_ALREADY_EXISTS;
    return serving ? result != 0 : result == ERROR_INVALID_ARGUMENT;
}

void node_announced(struct node *node, const struct identity *from, struct announce_reply *ret) {
    const struct server *server;
    struct member_view view;

    *ret = (struct announce_reply){0};
    node_meet(node, from);
    member_get_view(node->member, &view);
    server = configuration_find(member_configuration(node->member), from->member_id);
    if (repair_replies_answer(node, from, ret)) {
        if (ret->said.code == ERROR_NOT_LEADER)
            name_leader(node, &view, ret);
        return;
    }
    /* A clone that has taken over the leader's address cannot reach the leader. */
    if (is_of_this_cluster(node, from) && from->member_id == view.leader &&
        view.leader != view.id && copy_proofs_cover(node, from)) {
        ret->copy = copies_check(node, from, &ret->said) == ERROR_ALREADY_EXISTS;
        return;
    }
    if (from->cluster_id == 0)
        offer_name(member_configuration(node->member), from, ret->name);
    /* Do not report a node as removed if it matches a vacancy. A deposed leader may have begun to
     * fill the vacancy with that node. */
    if (view.serving && !server && is_of_this_cluster(node, from) &&
        !configuration_find_vacancy(member_configuration(node->member), from->name,
                                    from->peer_address))
        /* This case comes first, because a removed member's name may have been reused. */
        answer_removed(node, from, view.term, ret);
    else if (is_refused(node, from, view.serving, ret))
        ; /* *ret has the reason */
    else if (!view.serving)
        name_leader(node, &view, ret);
    else if (!server)
        service_join(node->service, from, node->peers->allow_join, ret);
    else if (server_is_at(server, from->peer_address, from->client_address))
        announce_reply_set(ret, ERROR_OK, "The configuration already has this address.");
    else
        answer_moved(node, from, ret);
    /* Do not tell the node that it is a copy while the member's last incarnation still counts as
     * answering, unless it is proved to run. The node would exit instead of being repaired. */
    if (ret->copy && rollback_needs_majority(node, from))
        ret->copy =
            confirm_for(node, from, view.term) &&
            (copy_proofs_cover(node, from) || !member_is_answering(node->member, from->member_id));
    ret->outdated =
        (ret->copy || ret->configuration_index != 0) && repair_replies_is_outdated(node, from);
    if (ret->outdated) {
        uint64_t fork = member_compare_log(node->member, &from->standing).fork;

        ret->fork_index = fork == UINT64_MAX ? 0 : fork;
    }
}
