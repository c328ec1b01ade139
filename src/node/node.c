/* node: what a node does at the end of each turn of the loop, and when the time has come that it
 * asked for; and its end. */
#include <string.h>

#include "node/node_internal.h"

const struct identity *node_identity(const struct node *node) {
    return &node->identity;
}

struct service *node_service(struct node *node) {
    return node->service;
}

struct member *node_member(struct node *node) {
    return node->member;
}

bool node_is_removed(const struct node *node) {
    struct member_view view;

    member_get_view(node->member, &view);
    return view.removed;
}

static void ask_to_wake(struct node *node) {
    uint64_t deadline = member_deadline(node->member);
    uint64_t others[] = {
        service_next_deadline(node->service),
        storage_deadline(node),
        node->history.deadline,
        node->merge.deadline,
        streams_deadline(node),
        backups_deadline(node),
        staging_deadline(node),
        install_deadline(node),
        compaction_deadline(node),
        space_deadline(node),
        scrubbing_deadline(node),
        slow_disk_deadline(node),
        announce_deadline(node),
        copies_deadline(node),
        stop_deadline(node),
    };

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        if (others[i] < deadline)
            deadline = others[i];
    node->host->wake_at(node->host, deadline);
}

/* The newest configuration says whom to have links with, and where this node should be. */
static void update_peers(struct node *node) {
    struct configuration configuration;
    struct peer peers[MEMBERS_MAX];
    size_t count = 0;

    if (node->copies.undecided || member_peers_version(node->member) == node->peers_version)
        return;
    node->peers_version = member_peers_version(node->member);
    member_peers(node->member, &configuration);
    announce_update_peers(node, &configuration);
    copies_update(node);
    for (size_t i = 0; i < configuration.count; i++) {
        const struct server *server = &configuration.servers[i];

        if (server->id == node->identity.member_id)
            continue;
        peers[count] = (struct peer){.member_id = server->id};
        strcpy(peers[count].address, server->peer_address);
        strcpy(peers[count].name, server->name);
        count++;
    }
    node->host->set_peers(node->host, peers, count);
    runs_note(node);
}

/* What the member ends may be routed anew, and want a read index again. */
static void flush_requests(struct node *node) {
    service_flush(node->service);
    member_flush(node->member);
    service_flush(node->service);
}

void node_flush(struct node *node) {
    member_require_protocol(node->member, kv_protocol(node->state));
    slow_disk_check(node);
    flush_requests(node);
    /* Telling the service may propose anew, which changes the member again: that is told the next
     * time. */
    if (node->changed) {
        node->changed = false;
        service_member_changed(node->service);
        flush_requests(node);
    }
    update_peers(node);
    removal_note(node);
    history_advance(node);
    storage_resume_apply(node);
    compaction_resume(node);
    merge_advance(node);
    if (node->stopping)
        stop_advance(node);
    ask_to_wake(node);
}

void node_tick(struct node *node) {
    member_tick(node->member);
    service_tick(node->service);
    storage_tick(node);
    streams_advance(node);
    backups_tick(node);
    staging_advance(node);
    install_advance(node);
    compaction_tick(node);
    space_tick(node);
    scrubbing_tick(node);
    announce_tick(node);
    copies_tick(node);
    node_flush(node);
}

bool node_is_busy(const struct node *node) {
    return member_busy(node->member) || node->compaction.under_way || streams_busy(node) ||
           backups_busy(node) || staging_busy(node) || node->install.under_way ||
           space_busy(node) || node->measure.under_way || node->merge.under_way ||
           node->history.planning || node->scrubbing.under_way;
}

bool node_waits(const struct node *node) {
    return retry_waits(&node->write_retry) || retry_waits(&node->install.retry) ||
           node->apply_held || node->compaction.awaits_merge;
}

struct node *node_close(struct node *node) {
    if (!node)
        return NULL;
    if (node->member)
        check(!node_is_busy(node) || node_waits(node));
    /* The service answers what it can; what the member still holds ends after it, unheard. */
    node->service = service_free(node->service);
    node->member = member_free(node->member);
    streams_deinit(node);
    backups_deinit(node);
    staging_deinit(node);
    node->install.stage = stage_discard(node->install.stage);
    node->install.access = kv_access_unref(node->install.access);
    log_mark_deinit(&node->compaction.mark);
    kv_stored_history_free(&node->history.loaded.stored);
    storage_deinit(node);
    runs_deinit(node);
    scrub_close(node->scrubbing.scrub);
    node->state = state_close(node->state);
    node->log = log_store_close(node->log);
    directory_deinit(&node->directory);
    free(node);
    return NULL;
}
