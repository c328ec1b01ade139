/*
 * creation: writes a cluster's id and its first log entry into an empty data directory. That entry
 * has index 1 and term 1, and holds a configuration. This happens on a running node, except
 * for Bootstrap=yes with BootstrapWaitSec=0.
 *
 * The id is written first, with a flag that is cleared once the entry has been written. After a
 * crash in between, the next start completes the creation regardless of Bootstrap=.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "base/without_const.h"
#include "node/forming/forming.h"
#include "store/fs/space.h"

bool creation_is_initial_member(const struct node *node) {
    const struct formation *own = &node->identity.formation;
    struct configuration configuration;
    const char *reason;

    return own->existing_id != 0 && own->proposed_id == own->existing_id &&
           configuration_decode(own->configuration, own->size, &configuration, &reason) == 0 &&
           configuration_find(&configuration, node->identity.member_id);
}

static bool was_agreed(const struct node *node, uint64_t cluster_id) {
    return cluster_id == node->identity.formation.existing_id && creation_is_initial_member(node);
}

struct log_entry creation_first_entry(const struct node *node, uint64_t cluster_id) {
    const struct formation *own = &node->identity.formation;
    const struct server self = server_of_identity(&node->identity, MEMBER_VOTER);
    struct log_entry entry = {.term = 1, .type = ENTRY_CHANGE, .size = own->size};
    struct configuration configuration = {.count = 0};
    uint8_t *data;

    configuration_add(&configuration, &self);
    if (was_agreed(node, cluster_id))
        data = xmemdup(own->configuration, own->size);
    else
        configuration_encode(&configuration, &data, &entry.size);
    entry.data = data;
    return entry;
}

static int write_cluster(struct creation *creation) {
    struct node *node = creation->node;
    int result = directory_set_cluster(&node->directory, creation->cluster_id, true);

    creation->has_id = result == 0;
    if (node->forming->restored.present)
        return result; /* the next start does the rest */
    if (result == 0)
        result = log_store_set_vote(node->log, creation->term, 0);
    if (result == 0)
        result = log_store_append(node->log, 1, &creation->entry, 1);
    if (result == 0)
        result = log_store_flush(node->log);
    if (result == 0)
        result = directory_set_cluster(&node->directory, creation->cluster_id, false);
    return result;
}

void creation_announce(const struct node *node, const char *content) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLUSTER_BEGUN);

    journal_field(&event, "RAFTKV_CLUSTER=%016" PRIx64, node->identity.cluster_id);
    journal_with(LOG_NOTICE, event.fields, "Created the new cluster %016" PRIx64 " with %s.",
                 node->identity.cluster_id, content);
}

static void note_created(struct node *node, uint64_t cluster_id) {
    const struct initial_node *initial = node->forming->initial;
    bool is_alone =
        !was_agreed(node, cluster_id) || (initial && initial->agreement.list.count == 1);

    node->identity.cluster_id = cluster_id;
    second_cluster_suspect(node);
    creation_announce(node, is_alone ? "this node as its first member"
                                     : "the members of InitialCluster=");
}

static int explain(const struct node *node, int error, struct failure *failure) {
    return failure_set(
        failure, store_space_error(error) == -ENOSPC ? ERROR_NO_SPACE : ERROR_INTERNAL,
        "The new cluster can't be written to %s: %s.", node->directory.path, strerror(-error));
}

/* ---- at the start ---- */

static int create_now(struct node *node, struct log_recovery *recovery) {
    uint64_t cluster_id = node->identity.cluster_id ?: node_random_id(node->host);
    struct creation creation = {
        .node = node,
        .cluster_id = cluster_id,
        .term = MAX(recovery->term, 1),
        .entry = creation_first_entry(node, cluster_id),
    };
    int result = write_cluster(&creation);

    free(recovery->entries);
    recovery->entries = xmemdup(&creation.entry, sizeof creation.entry);
    recovery->term = creation.term;
    recovery->last_index = 1;
    if (result == 0)
        note_created(node, cluster_id);
    return result;
}

int creation_at_start(struct node *node, bool bootstrap, struct log_recovery *recovery,
                      struct failure *failure) {
    bool interrupted = node->directory.bootstrapping;
    int result = 0;

    if (recovery->last_index == 0 && (interrupted || (bootstrap && node->identity.cluster_id == 0)))
        result = create_now(node, recovery);
    else if (interrupted)
        result = directory_set_cluster(&node->directory, node->identity.cluster_id, false);
    return result < 0 ? explain(node, result, failure) : 0;
}

/* ---- on a running node ---- */

static void create_work(struct job *job) {
    struct creation *creation = container_of(job, struct creation, job);

    creation->result = write_cluster(creation);
}

static void finish(struct creation *creation) {
    struct node *node = creation->node;
    struct failure failure;

    if (creation->result < 0 && creation->has_id) {
        node_fatal(node, "Cannot write the first entry of the new cluster", creation->result);
        return;
    }
    if (creation->result == 0 && node->forming->restored.present) {
        node->forming->restored.must_reopen = true;
        return;
    }
    creation->in_flight = false;
    if (creation->result < 0) {
        explain(node, creation->result, &failure);
        service_cluster_created(node->service, &failure);
        return;
    }
    note_created(node, creation->cluster_id);
    member_restart(node->member, &creation->entry);
    service_cluster_created(node->service, NULL);
}

static void create_done(struct job *job) {
    struct creation *creation = container_of(job, struct creation, job);
    void *data = without_const(creation->entry.data); /* a callback may begin the next attempt */

    finish(creation);
    free(data);
}

static void begin(struct node *node, uint64_t cluster_id) {
    struct creation *creation = &node->forming->creation;
    struct member_view view;

    member_get_view(node->member, &view);
    *creation = (struct creation){
        .node = node,
        .in_flight = true,
        .job = {.run = create_work, .done = create_done},
        .cluster_id = cluster_id,
        /* A leader that tried to add this node may have raised the term. */
        .term = MAX(view.term, 1),
        .entry = creation_first_entry(node, cluster_id),
    };
    node->host->submit(node->host, LANE_LOG, &creation->job);
}

void creation_write_chosen(struct node *node) {
    begin(node, node->identity.formation.existing_id);
}

int creation_request(void *data, struct failure *failure) {
    struct node *node = data;
    uint64_t former = second_cluster_expected_by(node);
    struct member_view view;

    if (node->forming->restored.present)
        return failure_set(failure, ERROR_CONFIGURATION_CONFLICT,
                           "%s has restored data, and waits for the other restored members.",
                           node->identity.name);
    if (node->forming->creation.in_flight)
        return 0;
    member_get_view(node->member, &view);
    if (view.leader != 0)
        return failure_set(failure, ERROR_CONFIGURATION_CONFLICT,
                           "%s is being added to another cluster.", node->identity.name);
    if (former != 0)
        return failure_set(failure, ERROR_CONFIGURATION_CONFLICT,
                           "Cluster %016" PRIx64 " has a member %s at this address, whose data "
                           "directory is lost or not mounted. Mount it, or remove that member and "
                           "add this node again.",
                           former, node->identity.name);
    begin(node, node_random_id(node->host));
    return 0;
}
