/* node: what a node does at the end of each turn of the loop, and when the time has come that it
 * asked for; and its end. */
#include <string.h>
#include <sys/param.h>

#include "node/parts.h"

const struct identity *node_identity(const struct node *node) {
    return &node->identity;
}

struct service *node_service(struct node *node) {
    return node->service;
}

struct member *node_member(struct node *node) {
    return node->member;
}

enum node_exit node_exit(const struct node *node) {
    if (node->peers->second.recorded)
        return NODE_EXIT_SECOND_CLUSTER;
    if (node->peers->copies.noted)
        return NODE_EXIT_COPY;
    if (member_is_removed(node->member))
        return NODE_EXIT_REMOVED;
    if (node->forming->restored.must_reopen || node->repair->awaits == REPAIR_AWAITS_REOPENING)
        return NODE_EXIT_REOPEN;
    return NODE_EXIT_NONE;
}

char *node_advise_salvage(const struct node *node) {
    if (!rollback_has_other_history(node))
        return NULL;
    return rollback_advise_salvage(node, node->directory.path);
}

/* The newest configuration says whom to have links with, and where this node should be. */
static void update_peers(struct node *node) {
    if (!member_has_right(node->member, MAY_LINK) ||
        member_peers_version(node->member) == node->peers->version)
        return;

    /* Declared after the guard, because they are large, and are cleared where they are declared. */
    struct configuration configuration;
    struct peer peers[MEMBERS_MAX];
    size_t count = 0;

    node->peers->version = member_peers_version(node->member);
    member_peers(node->member, &configuration);
    announce_update_peers(node, &configuration);
    copies_update(node);
    relocation_update(node, &configuration);
    next_address_update(node, &configuration);
    for (size_t i = 0; i < configuration.count; i++) {
        const struct server *server = &configuration.servers[i];
        const char *address = relocation_address(node, server);

        if (server->id == node->identity.member_id || server_is_vacant(server) || !address[0])
            continue;
        /* A successor replays configurations that have its predecessor at its own address. */
        if (is_successor(node->identity.member_id) &&
            strcmp(address, node->identity.peer_address) == 0)
            continue;
        peers[count] = (struct peer){.member_id = server->id};
        strcpy(peers[count].address, address);
        strcpy(peers[count].name, server->name);
        count++;
    }
    node->host->set_peers(node->host, peers, count);
    incarnations_save(node);
}

/* The hooks of one part of a node. Each may be NULL. */
struct node_part {
    void (*tick)(struct node *node);               /* when any deadline has passed */
    void (*flush)(struct node *node);              /* at the end of each turn of the loop */
    uint64_t (*deadline)(const struct node *node); /* host time; UINT64_MAX: none */
    bool (*busy)(const struct node *node);         /* it has unfinished work */
    void (*deinit)(struct node *node);             /* also after a failed node_open() */
};

/* In the order of their calls. The member and the service come before all of them. */
static const struct node_part parts[] = {
    {NULL, update_peers, NULL, NULL, incarnations_deinit},
    {NULL, removal_note, NULL, NULL, NULL},
    {NULL, history_advance, history_deadline, history_busy, history_deinit},
    {storage_tick, storage_resume_apply, storage_deadline, NULL, storage_deinit},
    {records_tick, NULL, records_deadline, records_busy, records_deinit},
    {saved_commit_tick, saved_commit_flush, saved_commit_deadline, saved_commit_busy, NULL},
    {streams_advance, NULL, streams_deadline, streams_busy, streams_deinit},
    {backups_tick, NULL, backups_deadline, backups_busy, backups_deinit},
    {staging_advance, NULL, staging_deadline, staging_busy, staging_deinit},
    {install_advance, NULL, install_deadline, install_busy, install_deinit},
    {compaction_tick, compaction_resume, compaction_deadline, compaction_busy, compaction_deinit},
    {NULL, merge_advance, merge_deadline, merge_busy, NULL},
    {space_tick, NULL, space_deadline, space_busy, NULL},
    {NULL, data_quota_update, NULL, NULL, NULL},
    {scrubbing_tick, NULL, scrubbing_deadline, scrubbing_busy, scrubbing_deinit},
    {NULL, NULL, slow_disk_deadline, NULL, NULL},
    {NULL, NULL, NULL, measure_busy, NULL},
    {formation_tick, NULL, formation_deadline, NULL, formation_deinit},
    {restored_tick, NULL, restored_deadline, NULL, NULL},
    {announce_tick, NULL, announce_deadline, NULL, NULL},
    {relocation_tick, relocation_flush, relocation_deadline, NULL, NULL},
    {next_address_tick, NULL, next_address_deadline, NULL, NULL},
    {witnesses_tick, NULL, NULL, NULL, NULL},
    {rollback_tick, NULL, rollback_deadline, NULL, NULL},
    {copies_tick, NULL, copies_deadline, NULL, NULL},
    {other_cluster_tick, NULL, other_cluster_deadline, NULL, NULL},
    {last_backup_tick, NULL, last_backup_deadline, NULL, NULL},
    {repair_tick, NULL, repair_deadline, NULL, NULL},
    {lost_writes_tick, NULL, NULL, lost_writes_busy, NULL},
    {NULL, stop_advance, stop_deadline, NULL, NULL},
};

enum { PART_COUNT = sizeof parts / sizeof *parts };

/* Visits the parts that have this hook. Unrolling turns the loop into a list of direct calls. */
#define FOR_EACH_PART(part, hook) \
    _Pragma("GCC unroll 32") \
    for (const struct node_part *part = parts; part < parts + PART_COUNT; part++) \
        if (part->hook)

static void ask_to_wake(struct node *node) {
    uint64_t earliest = member_deadline(node->member);
    uint64_t deadline = service_next_deadline(node->service);

    earliest = MIN(earliest, deadline);
    FOR_EACH_PART(part, deadline) {
        deadline = part->deadline(node);
        earliest = MIN(earliest, deadline);
    }
    node->host->wake_at(node->host, earliest);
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
    rollback_update(node);
    flush_requests(node);
    /* Telling the service may propose anew, which changes the member again: that is told the next
     * time. */
    if (node->changed) {
        node->changed = false;
        service_member_changed(node->service);
        flush_requests(node);
    }
    FOR_EACH_PART(part, flush)
        part->flush(node);
    ask_to_wake(node);
}

void node_tick(struct node *node) {
    member_tick(node->member);
    service_tick(node->service);
    FOR_EACH_PART(part, tick)
        part->tick(node);
    node_flush(node);
}

bool node_is_busy(const struct node *node) {
    FOR_EACH_PART(part, busy) {
        if (part->busy(node))
            return true;
    }
    return member_busy(node->member);
}

struct node *node_close(struct node *node) {
    if (!node)
        return NULL;
    if (node->member)
        check(!node_is_busy(node) || storage_waits(node));
    /* The service answers what it can; what the member still holds ends after it, unheard. */
    node->service = service_free(node->service);
    node->member = member_free(node->member);
    FOR_EACH_PART(part, deinit)
        part->deinit(node);
    node->reader_lanes = reader_lanes_free(node->reader_lanes);
    node->state = state_close(node->state);
    node->log = log_store_close(node->log);
    directory_deinit(&node->directory);
    repair_free(node->repair);
    free(node->transfers);
    free(node->storage);
    free(node->forming);
    free(node->peers);
    free(node);
    return NULL;
}
