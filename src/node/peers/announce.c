/*
 * announce: a node announces itself to others that do not expect it. A member that was started at
 * other addresses than the configuration has tells the members that it knows; one that hears of no
 * leader asks them whether it still is a member; a node with an empty directory asks those of Join=
 * to be added. Each goes from one to the next until one is the leader, and again until it is done.
 * The leader believes nothing of it unchecked (announce_replies.c).
 *
 * A host name in Join= may resolve to all machines. The node tries that name's addresses, starting
 * at a random one. It skips its own address, and nodes that know no leader.
 */
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "node/peers/peers.h"

enum {
    ANSWER_MS = 5000,
    PAUSE_MS = 1000, /* after an answer */
    JOIN_PAUSE_MS = 3000,
    RETRY_MS = 200,        /* after none */
    LONELY_ELECTIONS = 10, /* timeouts without a leader, which an election does not take */
};

static bool is_joining(const struct node *node) {
    return node->identity.cluster_id == 0 && node->peers->announcement.join_count > 0;
}

void announce_update_peers(struct node *node, const struct configuration *peers) {
    const struct server *self = configuration_find(peers, node->identity.member_id);

    node->peers->announcement.misplaced =
        self && !server_is_at(self, node->identity.peer_address, node->identity.client_address);
}

/* The host time from when on this member does without a leader for too long. */
static uint64_t lonely_from(const struct node *node, const struct member_view *view) {
    struct member_statistics statistics;
    uint64_t heard = node->peers->announcement.begun;

    if (node->identity.cluster_id == 0 || view->state == MEMBER_LEADER || view->awaits_adding)
        return UINT64_MAX;
    member_get_statistics(node->member, &statistics);
    if (statistics.leader_heard > heard)
        heard = statistics.leader_heard;
    return heard + node->peers->announcement.patience;
}

bool announce_is_unanswered(const struct node *node) {
    struct member_view view;
    uint64_t from;

    member_get_view(node->member, &view);
    from = lonely_from(node, &view);
    return from != UINT64_MAX && node->host->now(node->host) >= from + ANSWER_MS;
}

static uint64_t wanted_from(const struct node *node) {
    struct member_view view;
    uint64_t from;

    member_get_view(node->member, &view);
    if (node->stopping || view.removed)
        return UINT64_MAX;
    if (is_joining(node) || node->peers->announcement.misplaced || rollback_is_suspected(node))
        return 0;
    from = lonely_from(node, &view);
    /* A copy must exit before it meets a member that has not heard of it. */
    if (from != UINT64_MAX && view.leader == 0 && node->peers->announcement.may_be_copy)
        return 0;
    return from;
}

void announce_add_join(struct node *node, const char *address) {
    struct announcement *announcement = &node->peers->announcement;

    for (unsigned i = 0; i < announcement->join_count; i++)
        if (strcmp(announcement->join[i], address) == 0)
            return;
    check(announcement->join_count < JOIN_ADDRESSES_MAX);
    strcpy(announcement->join[announcement->join_count++], address);
}

void announce_init(struct node *node, const char *join, uint64_t election_timeout) {
    struct announcement *announcement = &node->peers->announcement;
    _cleanup_free_ char *copy = xstrdup(join ? join : "");
    char *rest = NULL;

    announcement->begun = node->host->now(node->host);
    announcement->patience = LONELY_ELECTIONS * election_timeout;
    for (char *word = strtok_r(copy, " ", &rest); word; word = strtok_r(NULL, " ", &rest)) {
        check(announcement->join_count < JOIN_ADDRESSES_MAX && address_valid(word));
        strcpy(announcement->join[announcement->join_count++], word);
    }
}

static void add_own_fields(const struct node *node, struct journal_event *event) {
    member_event_at(event, node->member, node->identity.name, node->identity.peer_address);
}

static void say_not_found(const struct node *node, const char *text) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_MOVE_WAITS);

    add_own_fields(node, &event);
    journal_with(LOG_WARNING, event.fields,
                 "The cluster does not know yet that this node is at %s: %s",
                 node->identity.peer_address, text);
}

static void say(struct node *node, enum error_code code, const char *text) {
    char *said = node->peers->announcement.said;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_JOIN_WAITS);

    if (strcmp(said, text) == 0)
        return;
    snprintf(said, sizeof node->peers->announcement.said, "%s", text);
    add_own_fields(node, &event);
    if (is_joining(node))
        journal_with(code == ERROR_OK ? LOG_NOTICE : LOG_WARNING, event.fields,
                     "This node asks to join a cluster: %s", text);
    else if (node->peers->announcement.misplaced && code != ERROR_OK)
        say_not_found(node, text);
}

/* Not of each attempt: when none of those to ask has answered, of the last one. */
static void say_unreachable(struct node *node, const struct failure *failure) {
    struct announcement *announcement = &node->peers->announcement;

    announcement->unreached++;
    if (!is_joining(node) || announcement->unreached < announcement->join_count)
        return;
    announcement->unreached = 0;
    announcement->next_at += PAUSE_MS;
    say(node, failure->code, failure->message);
}

/* It becomes durable with the cluster id. After a crash before that, it is offered again. */
static bool take_name(struct node *node, const char *name) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_JOIN_WAITS);

    if (!name[0] || !node->peers->adapts_name || !is_joining(node) ||
        strcmp(name, node->identity.name) == 0)
        return false;
    add_own_fields(node, &event);
    journal_with(LOG_NOTICE, event.fields,
                 "This node cannot join under the name %s, and takes the name %s.",
                 node->identity.name, name);
    strcpy(node->identity.name, name);
    return true;
}

/* A node that is accepted has joined long before it would ask again. */
static void note_reply(struct node *node, enum error_code code) {
    if (code == ERROR_NOT_LEADER || code == ERROR_NO_LEADER)
        return;
    if (code != ERROR_OK || node->peers->announcement.was_heard)
        node->peers->turned_away = true;
    node->peers->announcement.was_heard = true;
}

static void stop_as_copy(struct node *node, const struct announce_reply *reply) {
    _cleanup_free_ char *advice = rollback_advise_salvage(node, node->directory.path);
    _cleanup_free_ char *warning =
        xasprintf("%s Keep the old directory: %s.", reply->said.message, advice);

    copies_found(node, rollback_has_lost_writes(node, reply) ? warning : reply->said.message);
}

/* A leader gives its verdict only to a question that soon follows the first. A round through
 * addresses that time out would take too long. */
static void plan_repeats(struct node *node, enum error_code code) {
    struct announcement *announcement = &node->peers->announcement;

    if (is_joining(node) || (code != ERROR_OK && code != ERROR_ALREADY_EXISTS))
        announcement->repeat_until = 0;
    else if (announcement->repeat_until == 0)
        announcement->repeat_until = node_now(node) + ANNOUNCE_REPEAT_MS;
}

static void answered(void *data, const struct announce_reply *announced,
                     const struct failure *failure) {
    struct node *node = data;
    struct announcement *announcement = &node->peers->announcement;
    uint64_t now = node->host->now(node->host);

    announcement->under_way = false;
    announcement->next_at = now + (failure            ? RETRY_MS
                                   : is_joining(node) ? JOIN_PAUSE_MS
                                                      : PAUSE_MS);
    plan_repeats(node, failure ? ERROR_UNAVAILABLE : announced->said.code);
    if (failure) {
        say_unreachable(node, failure);
        return;
    }
    announcement->unreached = 0;
    if (take_name(node, announced->name)) {
        announcement->next_at = now + RETRY_MS;
        return;
    }
    note_reply(node, announced->said.code);
    /* A directory that records a removal is never repaired. */
    if (announced->outdated && node->repair_policy != REPAIR_NO && node->peers->removal.index == 0) {
        rollback_note_outdated(node, announced);
        return;
    }
    if (announced->copy)
        stop_as_copy(node, announced);
    if (announced->configuration_index != 0)
        member_expel(node->member, announced->configuration_index);
    if (announced->leader_address[0] && !announcement->followed) {
        strcpy(announcement->leader_address, announced->leader_address);
        announcement->next_at = now;
    }
    announcement->followed = announcement->leader_address[0];
    if (announced->said.code != ERROR_NOT_LEADER)
        say(node, announced->said.code, announced->said.message);
}

/* Members that were added while this one was away have said hello to it all the same. */
static void add_known(const struct node *node, struct configuration *members) {
    for (size_t i = 0; i < node->peers->known_count && members->count < MEMBERS_MAX; i++) {
        const struct known_member *known = &node->peers->known[i];
        struct server *server = &members->servers[members->count];

        if (configuration_find(members, known->id) ||
            known->cluster_id != node->identity.cluster_id)
            continue;
        *server = (struct server){.id = known->id};
        strcpy(server->peer_address, known->peer_address);
        members->count++;
    }
}

/* They send no hello to a member that was removed, but Join= may lead to them. */
static void add_newcomers(const struct relocation *relocation, struct configuration *members) {
    for (size_t i = 0; i < relocation->hint_count && members->count < MEMBERS_MAX; i++) {
        if (!relocation->has_newcomer[i])
            continue;
        members->servers[members->count] = (struct server){0};
        strcpy(members->servers[members->count++].peer_address, relocation->hints[i]);
    }
}

/* The leader, as far as it is known, then each of the others. */
static void next_address(struct node *node, char *ret) {
    struct announcement *announcement = &node->peers->announcement;
    const struct relocation *relocation = &node->peers->relocation;
    unsigned turn = announcement->turn++;
    struct configuration members;
    const struct server *server;
    struct member_view view;

    if (is_joining(node)) {
        strcpy(ret, announcement->join[turn % announcement->join_count]);
        return;
    }
    if (node->identity.standing.superseded) {
        strcpy(ret, witnesses_address(node, turn));
        return;
    }
    member_get_view(node->member, &view);
    member_peers(node->member, &members);
    add_known(node, &members);
    /* It has the id of its cluster, but no entry yet. */
    if (members.count == 0 && relocation->hint_count > 0) {
        strcpy(ret, relocation->hints[turn % relocation->hint_count]);
        return;
    }
    if (members.count == 0) {
        strcpy(ret, witnesses_address(node, turn));
        return;
    }
    add_newcomers(relocation, &members);
    turn %= (unsigned)members.count + 1;
    server = turn == 0 ? configuration_find(&members, view.leader) : &members.servers[turn - 1];
    if (server && server->id != view.id)
        strcpy(ret, relocation_address(node, server));
}

/* A deposed leader may still write to a member that was removed. */
static void forget_refusal(struct node *node) {
    struct member_view view;

    if (!node->peers->turned_away && !node->peers->announcement.may_be_copy)
        return;
    member_get_view(node->member, &view);
    if (view.leader != 0)
        node->peers->announcement.may_be_copy = false;
    if (view.leader != 0 && !view.awaits_adding && node->peers->turned_away)
        node->peers->turned_away = node->peers->announcement.was_heard = false;
}

void announce_tick(struct node *node) {
    struct announcement *announcement = &node->peers->announcement;
    uint64_t now = node->host->now(node->host);
    char *address = announcement->asked;
    struct member_view view;

    forget_refusal(node);
    if (now < announce_deadline(node))
        return;
    announcement->next_at = now + PAUSE_MS;
    member_get_view(node->member, &view);
    if (view.state == MEMBER_LEADER && !node->identity.standing.superseded) {
        announcement->next_at = now + RETRY_MS;
        if (view.serving)
            announce_replies_move(node, &node->identity);
        return;
    }
    if (now >= announcement->repeat_until) {
        announcement->repeat_until = 0;
        strcpy(address, announcement->leader_address);
        announcement->leader_address[0] = 0;
    }
    if (!address[0])
        next_address(node, address);
    if (!address[0]) {
        announcement->next_at = now + RETRY_MS;
        return;
    }
    announcement->under_way = true;
    node->host->announce(node->host, address, ANSWER_MS, answered, node);
}

uint64_t announce_deadline(const struct node *node) {
    uint64_t from;

    if (node->peers->announcement.under_way)
        return UINT64_MAX;
    from = wanted_from(node);
    return from > node->peers->announcement.next_at ? from : node->peers->announcement.next_at;
}
