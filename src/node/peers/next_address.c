/*
 * next_address: moves this member to the address that etcd's MemberUpdate has given it.
 *
 * The update only notes the address in the configuration, because the node may need a restart to
 * listen there. The member probes that address until it answers there itself. It then records the
 * address, advertises it, and has the leader move it as after a restart (announce.c). So a wrong
 * address never cuts a member off.
 *
 * The record lasts until the node starts with another AdvertisePeers=. Without it, a restart with
 * the old setting would move the member back.
 */
#include <stdio.h>
#include <string.h>

#include "node/peers/peers.h"
#include "store/fs/last_address.h"

enum { ANSWER_MS = 1500, PROBE_MS = 3000 };

void next_address_load(struct node *node, const char *directory, const char *configured,
                       bool may_form) {
    snprintf(node->peers->next.configured, sizeof node->peers->next.configured, "%s", configured);
    /* A new cluster is formed with the addresses of InitialCluster=. */
    if (!may_form)
        last_address_resolve(directory, configured, node->identity.peer_address);
}

void next_address_update(struct node *node, const struct configuration *peers) {
    const struct server *self = configuration_find(peers, node->identity.member_id);
    struct next_address *next = &node->peers->next;
    const char *wanted = self ? self->next_address : "";

    if (!self || strcmp(self->peer_address, node->identity.peer_address) == 0)
        next->is_moving = false;
    else if (next->is_moving && !wanted[0])
        wanted = self->peer_address; /* a second update has taken the first one back */
    if (strcmp(wanted, node->identity.peer_address) == 0) {
        next->is_moving = true;
        wanted = "";
    }
    if (strcmp(wanted, next->wanted) == 0)
        return;
    strcpy(next->wanted, wanted);
    next->probe_at = 0;
    next->has_warned = false;
}

static void end_attempt(struct node *node) {
    struct next_address *next = &node->peers->next;

    if (strcmp(next->trying, next->wanted) == 0)
        next->probe_at = node_now(node) + PROBE_MS;
    next->trying[0] = 0;
}

static void recorded(struct node *node, bool is_written) {
    struct next_address *next = &node->peers->next;

    if (is_written) {
        strcpy(node->identity.peer_address, next->trying);
        next->is_moving = true;
        node->peers->version = 0; /* compares the configuration with the new address */
        node->changed = true;
    }
    end_attempt(node);
}

static const struct node_record address_record = {.file = LAST_ADDRESS_FILE,
                                                  .lane = LANE_LOG,
                                                  .done = recorded,
                                                  .is_optional = true,
                                                  .is_awaited = true};

static void warn(struct node *node, const struct failure *failure) {
    struct next_address *next = &node->peers->next;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_MOVE_WAITS);

    if (next->has_warned)
        return;
    next->has_warned = true;
    member_event_at(&event, node->member, node->identity.name, next->trying);
    journal_with(LOG_WARNING, event.fields,
                 "This node stays at %s until it listens at its new address %s: %s",
                 node->identity.peer_address, next->trying,
                 failure ? failure->message : "Another node answers there.");
}

static void answered(void *data, const struct identity *there, const struct failure *failure) {
    struct node *node = data;
    struct next_address *next = &node->peers->next;
    _cleanup_free_ char *text = NULL;

    if (node->stopping || strcmp(next->trying, next->wanted) != 0) {
        end_attempt(node);
    } else if (failure || there->member_id != node->identity.member_id ||
               there->runs[0] != node->identity.runs[0]) {
        warn(node, failure);
        end_attempt(node);
    } else {
        text = last_address_format_move(next->configured, next->trying);
        records_write_text(node, &address_record, text);
    }
}

uint64_t next_address_deadline(const struct node *node) {
    const struct next_address *next = &node->peers->next;

    return next->wanted[0] && !next->trying[0] && !node->stopping ? next->probe_at : UINT64_MAX;
}

void next_address_tick(struct node *node) {
    struct next_address *next = &node->peers->next;

    if (!next->wanted[0] || node_now(node) < next_address_deadline(node))
        return;
    strcpy(next->trying, next->wanted);
    node->host->identify(node->host, next->trying, ANSWER_MS, answered, node);
}
