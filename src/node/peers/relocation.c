/*
 * relocation: members that move together cannot find each other at their configured addresses. A
 * member without a leader therefore probes the addresses in Join= or InitialCluster=. If it finds a
 * member that advertises a new address and does not answer at the configured one, it redirects its
 * link to that member. Ordinary address changes then update the configuration (announce.c).
 *
 * A failure to reach the configured address does not prove a move: its host name may not resolve at
 * the moment, and the listed address may be a second name for the same machine.
 *
 * Such a group may also be a clone of a cluster that it cannot reach at the moment. Once the
 * clone's configuration is updated, its members stop probing for their originals (copies.c). So
 * when a member that has moved itself redirects a link, it also abandons the addresses of all other
 * members that are neither listed in those settings nor connected. It opens no link to those
 * addresses. The file `addresses` keeps these decisions across restarts.
 *
 * Both redirecting and abandoning can turn out wrong, so the member keeps probing the configured
 * address. A probe has no effect on the node there. If that node is the expected member, and lists
 * this node at this node's present address, then it is not the original of a clone. The link then
 * returns to the configured address.
 */
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "base/address.h"
#include "node/peers/peers.h"
#include "store/fs/sync.h"

#define ADDRESSES_FILE "addresses"

enum {
    ANSWER_MS = 1500,
    PAUSE_MS = 250,
    REVIEW_MS = 3000,
    PATIENCE_ELECTIONS = 3, /* election timeouts without a leader; enough for links to come up */
};

/* ---- redirections ---- */

static bool applies_to(const struct redirection *redirection, const struct server *server) {
    return server && server->id == redirection->id &&
           strcmp(server->peer_address, redirection->configured) == 0;
}

const char *relocation_address(const struct node *node, const struct server *server) {
    const struct relocation *relocation = &node->peers->relocation;

    for (size_t i = 0; i < relocation->count; i++)
        if (applies_to(&relocation->redirections[i], server))
            return relocation->redirections[i].address;
    return server->peer_address;
}

static struct redirection *find(struct relocation *relocation, uint64_t id) {
    for (size_t i = 0; i < relocation->count; i++)
        if (relocation->redirections[i].id == id)
            return &relocation->redirections[i];
    return NULL;
}

static void forget(struct relocation *relocation, struct redirection *redirection) {
    *redirection = relocation->redirections[--relocation->count];
    relocation->changed = true;
}

/* Redirects the link to a member. An empty `address` abandons the configured address. Passing the
 * configured address ends the redirection. */
static void redirect(struct node *node, const struct server *server, const char *address) {
    struct relocation *relocation = &node->peers->relocation;
    struct redirection *old = find(relocation, server->id);
    struct redirection redirection = {.id = server->id};
    struct journal_event event = JOURNAL_EVENT(MESSAGE_MEMBER_REDIRECTED);

    if (strcmp(relocation_address(node, server), address) == 0)
        return;
    strcpy(redirection.configured, server->peer_address);
    strcpy(redirection.address, address);
    if (old)
        forget(relocation, old);
    if (strcmp(address, server->peer_address) != 0 && relocation->count < MEMBERS_MAX)
        relocation->redirections[relocation->count++] = redirection;
    relocation->changed = true;
    node->peers->version = 0;
    member_event_at(&event, node->member, server->name, server->peer_address);
    if (address[0])
        journal_with(LOG_NOTICE, event.fields, "Found member %s at %s.", server->name, address);
    else
        journal_with(LOG_WARNING, event.fields,
                     "Several members have moved, so this node no longer looks for %s at %s. List "
                     "the addresses of all members in Join= or InitialCluster= on all of them.",
                     server->name, server->peer_address);
}

void relocation_note_hello(struct node *node, const struct identity *from) {
    const struct redirection *redirection = find(&node->peers->relocation, from->member_id);
    struct configuration members;
    const struct server *server;

    if (!redirection)
        return;
    member_peers(node->member, &members);
    server = configuration_find(&members, from->member_id);
    /* Use the advertised address only if the link was abandoned, or if the advertised address
     * equals the configured one. Otherwise keep the redirection: the advertised address may be
     * unreachable from here. */
    if (server &&
        (!redirection->address[0] || strcmp(from->peer_address, server->peer_address) == 0))
        redirect(node, server, from->peer_address);
}

/* ---- the file: lines "MEMBER=CONFIGURED ADDRESS", with "-" for an abandoned one ---- */

/* The file is written on the log lane, so that it is durable before the entries that arrive on the
 * new links. */
static const struct node_record addresses_record = {.file = ADDRESSES_FILE, .lane = LANE_LOG};

static void save(struct node *node) {
    struct relocation *relocation = &node->peers->relocation;
    _cleanup_free_ char *text = xstrdup("");

    relocation->changed = false;
    for (size_t i = 0; i < relocation->count; i++) {
        const struct redirection *each = &relocation->redirections[i];
        _cleanup_free_ char *before = text;

        text = xasprintf("%s%016" PRIx64 "=%s %s\n", before, each->id, each->configured,
                         each->address[0] ? each->address : "-");
    }
    records_write_text(node, &addresses_record, text);
}

static void parse_line(struct relocation *relocation, char *line) {
    struct redirection redirection = {.id = strtoull(strsep(&line, "="), NULL, 16)};
    const char *configured = strsep(&line, " ");

    if (!line || !address_valid(configured) || relocation->count == MEMBERS_MAX)
        return;
    strcpy(redirection.configured, configured);
    if (address_valid(line))
        strcpy(redirection.address, line);
    relocation->redirections[relocation->count++] = redirection;
}

/* Loads the redirections, unless Join= and InitialCluster= were removed. If the file cannot be
 * read, the node searches for the members again. */
void relocation_load(struct node *node) {
    struct relocation *relocation = &node->peers->relocation;
    _cleanup_free_ char *text = NULL;

    if (relocation->hint_count == 0 ||
        store_read_file(node->directory.path, ADDRESSES_FILE, &text) < 0)
        return;
    for (char *rest = text; rest;)
        parse_line(relocation, strsep(&rest, "\n"));
}

void relocation_flush(struct node *node) {
    const struct relocation *relocation = &node->peers->relocation;

    if (relocation->changed && !records_is_writing(node, &addresses_record))
        save(node);
}

void relocation_update(struct node *node, const struct configuration *peers) {
    const struct configuration *committed = member_configuration(node->member);
    struct relocation *relocation = &node->peers->relocation;

    for (size_t i = relocation->count; i > 0; i--) {
        struct redirection *each = &relocation->redirections[i - 1];

        if (!applies_to(each, configuration_find(peers, each->id)) &&
            !applies_to(each, configuration_find(committed, each->id)))
            forget(relocation, each);
    }
}

/* ---- the review ---- */

static bool is_member(const struct node *node, const struct identity *there, uint64_t id) {
    return there && there->member_id == id && there->cluster_id == node->identity.cluster_id;
}

static void reviewed(void *data, const struct identity *there, const struct failure *) {
    const struct address_review *review = data;
    struct node *node = review->node;
    struct configuration members;
    const struct server *server;

    if (node->stopping || !is_member(node, there, review->member_id) ||
        !standing_lists_address(&there->standing, &node->identity))
        return;
    member_peers(node->member, &members);
    server = configuration_find(&members, there->member_id);
    if (server)
        redirect(node, server, server->peer_address);
}

static uint64_t review_deadline(const struct node *node) {
    const struct relocation *relocation = &node->peers->relocation;

    return relocation->count == 0 || node->stopping ? UINT64_MAX : relocation->review_at;
}

static void review(struct node *node) {
    struct relocation *relocation = &node->peers->relocation;

    relocation->review_at = node_now(node) + REVIEW_MS;
    for (size_t i = 0; i < relocation->count; i++) {
        const struct redirection *each = &relocation->redirections[i];

        relocation->reviews[i] = (struct address_review){.node = node, .member_id = each->id};
        node->host->identify(node->host, each->configured, ANSWER_MS, reviewed,
                             &relocation->reviews[i]);
    }
}

/* ---- the search ---- */

void relocation_add_hint(struct node *node, const char *address) {
    struct relocation *relocation = &node->peers->relocation;

    check(relocation->hint_count < JOIN_ADDRESSES_MAX);
    strcpy(relocation->hints[relocation->hint_count++], address);
}

static bool is_listed(const struct relocation *relocation, const char *address) {
    for (size_t i = 0; i < relocation->hint_count; i++)
        if (strcmp(relocation->hints[i], address) == 0)
            return true;
    return false;
}

static bool has_moved(const struct configuration *members, const struct identity *member) {
    const struct server *server = configuration_find(members, member->member_id);

    return server && strcmp(server->peer_address, member->peer_address) != 0;
}

static void abandon_unlisted(struct node *node, const struct configuration *members) {
    struct relocation *relocation = &node->peers->relocation;

    for (size_t i = 0; i < members->count; i++) {
        const struct server *server = &members->servers[i];
        const struct known_member *known = known_find(node, server->id);

        if (server->id == node->identity.member_id || server_is_vacant(server) ||
            relocation_address(node, server) != server->peer_address ||
            is_listed(relocation, server->peer_address))
            continue;
        redirect(node, server, known ? known->peer_address : "");
    }
}

static void end_question(struct node *node) {
    node->peers->relocation.ask_at = node->host->now(node->host) + PAUSE_MS;
}

/* Whether to keep the current link to the member instead of redirecting it. The node that was found
 * may be a copy of a paused member, or the same node under a second listed address. */
static bool keeps_link(struct node *node, const struct server *server) {
    const struct known_member *known = known_find(node, server->id);
    struct relocation *relocation = &node->peers->relocation;
    bool is_linked = node->host->linked(node->host, server->id);

    if (known && known->nonce != relocation->found_nonce)
        return is_linked || node->host->hears(node->host, server->id);
    return is_linked && find(relocation, server->id);
}

/* Handles the reply from the member's configured address. If the member answers there too, the
 * address from Join= or InitialCluster= is only an alias, or a copy of the member runs there. */
static void answered_at_configured(void *data, const struct identity *there,
                                   const struct failure *) {
    struct node *node = data;
    const struct redirection *found = &node->peers->relocation.found;
    struct configuration members;
    const struct server *server;

    end_question(node);
    member_peers(node->member, &members);
    server = configuration_find(&members, found->id);
    if (node->stopping || !applies_to(found, server) || is_member(node, there, found->id))
        return;
    if (keeps_link(node, server))
        return;
    redirect(node, server, found->address);
    if (has_moved(&members, &node->identity))
        abandon_unlisted(node, &members);
}

static void answered_at_hint(void *data, const struct identity *there, const struct failure *) {
    struct node *node = data;
    struct relocation *relocation = &node->peers->relocation;
    struct redirection *found = &relocation->found;
    struct configuration members;
    const struct server *server;

    end_question(node);
    member_peers(node->member, &members);
    server = there ? configuration_find(&members, there->member_id) : NULL;
    relocation->has_newcomer[(relocation->turn - 1) % relocation->hint_count] =
        !server && there && there->cluster_id == node->identity.cluster_id &&
        there->member_id != node->identity.member_id;
    if (node->stopping || !server || server->id == node->identity.member_id ||
        !is_member(node, there, server->id))
        return;
    /* If the member has not moved, use its configured address, even if that fails now. The address
     * that was found may be only an alias. */
    if (!has_moved(&members, there) || strcmp(server->peer_address, found->address) == 0) {
        redirect(node, server, server->peer_address);
        return;
    }
    if (strcmp(relocation_address(node, server), found->address) == 0)
        return;
    found->id = server->id;
    relocation->found_nonce = there->runs[0];
    strcpy(found->configured, server->peer_address);
    relocation->ask_at = UINT64_MAX;
    node->host->identify(node->host, found->configured, ANSWER_MS, answered_at_configured, node);
}

static uint64_t search_deadline(const struct node *node) {
    const struct relocation *relocation = &node->peers->relocation;
    struct member_statistics statistics;
    uint64_t heard;

    if (relocation->hint_count == 0 || node->identity.cluster_id == 0 || node->stopping ||
        !member_has_right(node->member, MAY_LINK) || member_is_leader(node->member))
        return UINT64_MAX;
    member_get_statistics(node->member, &statistics);
    heard = MAX(statistics.leader_heard, node->peers->announcement.begun);
    return MAX(relocation->ask_at, heard + relocation->patience);
}

static void search(struct node *node) {
    struct relocation *relocation = &node->peers->relocation;

    relocation->ask_at = UINT64_MAX;
    strcpy(relocation->found.address,
           relocation->hints[relocation->turn++ % relocation->hint_count]);
    node->host->search(node->host, relocation->found.address, ANSWER_MS, answered_at_hint, node);
}

uint64_t relocation_deadline(const struct node *node) {
    uint64_t search_at = search_deadline(node), review_at = review_deadline(node);

    return MIN(search_at, review_at);
}

void relocation_tick(struct node *node) {
    if (node_now(node) >= search_deadline(node))
        search(node);
    if (node_now(node) >= review_deadline(node))
        review(node);
}

void relocation_init(struct node *node, const char *hints, uint64_t election_timeout) {
    _cleanup_free_ char *copy = xstrdup(hints ?: "");
    char *rest = copy, *address;

    node->peers->relocation.patience = PATIENCE_ELECTIONS * election_timeout;
    while ((address = endpoint_next(&rest)))
        relocation_add_hint(node, address);
}
