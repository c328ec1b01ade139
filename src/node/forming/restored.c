/*
 * restored: forming a cluster with an initial state (store/fs/initial_state.h).
 *
 * 1. The node counts as empty, and takes part in the agreement, using the member list of the
 *    initial state. The list's checksum covers the data, so all initial members have the same data.
 * 2. An initial member records the cluster's id with the flag `bootstrapping`, and asks to be
 *    opened again. A node that is listed alone needs no agreement, and takes this step at its first
 *    start.
 * 3. When the node starts with that flag, the initial state becomes its state, as if the node had
 *    installed a snapshot that ends with the first configuration. This is repeated after a crash.
 * 4. A node that is not an initial member gets the leader's state. Each node removes the initial
 *    state once it has the cluster's state.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/without_const.h"
#include "kv/backup.h"
#include "node/forming/forming.h"
#include "node/node.h"
#include "store/fs/files.h"
#include "store/state/current.h"

static int fail(const struct node *node, int error, struct failure *failure) {
    return failure_set(failure, ERROR_INTERNAL, "The restored data in %s can't be used: %s.",
                       node->directory.path, strerror(-error));
}

/* ---- the options ---- */

/* Checks that the restored list has this node's name and address. Call it before the directory gets
 * an identity, so that the node can still be started with the right name. */
static int check_place(const struct initial_cluster *list, const struct node_options *options,
                       struct failure *failure) {
    const struct initial_member *self = initial_cluster_find(list, options->name);
    char members[INITIAL_CLUSTER_SIZE];

    if (self && strcmp(self->address, options->peer_address) == 0)
        return 0;
    initial_cluster_format(list, members);
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "This node is %s=%s, but its data was restored for the members %s. Correct "
                       "its name or peer address, or restore the data again.",
                       options->name, options->peer_address, members);
}

static void take_listed_name(struct restored_data *restored, const struct initial_cluster *list,
                             struct node_options *options) {
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->members[i].address, options->peer_address) == 0)
            options->name = strcpy(restored->name, list->members[i].name);
}

int restored_load(struct node *node, struct node_options *options, struct failure *failure) {
    struct restored_data *restored = &node->forming->restored;
    struct initial_cluster list;
    int result = initial_state_read(options->data_directory, &restored->initial);

    /* If the directory is inaccessible, the error is reported later, when the directory is
     * opened. */
    if (result == -ENOENT || (result < 0 && access(options->data_directory, X_OK) < 0))
        return 0;
    if (result == -EBADMSG)
        return failure_set(failure, ERROR_INTERNAL,
                           "%s/" INITIAL_STATE_DIRECTORY " can't be read: %s. Restore it again.",
                           options->data_directory, strerror(-result));
    if (result < 0)
        return failure_set(failure, ERROR_INTERNAL, "The data directory %s can't be read: %s.",
                           options->data_directory, strerror(-result));
    check(initial_cluster_parse(restored->initial.members, &list) == 0);
    restored->present = true;
    restored->alone = list.count == 1;
    options->join = NULL;
    options->bootstrap = false;
    options->initial_cluster = restored->alone ? NULL : restored->initial.members;
    if (options->adapts_name && !restored->alone)
        take_listed_name(restored, &list, options);
    if (restored->alone || !store_is_missing(options->data_directory, "identity"))
        return 0;
    return check_place(&list, options, failure);
}

int restored_adapt_list(const struct node *node, const struct node_options *options,
                        struct initial_cluster *list, struct failure *failure) {
    const struct restored_data *restored = &node->forming->restored;

    if (!restored->present)
        return 0;
    list->checksum = restored->initial.checksum;
    return node->identity.cluster_id == 0 ? check_place(list, options, failure) : 0;
}

/* ---- the start of an initial member ---- */

static bool is_forming(const struct node *node) {
    return node->forming->restored.present && node->directory.bootstrapping;
}

int restored_activate(struct node *node, struct failure *failure) {
    int result = 0;

    if (!node->forming->restored.present && node->identity.cluster_id != 0)
        (void)initial_state_remove(node->directory.path); /* a removal may have been interrupted */
    if (node->forming->restored.alone && node->identity.cluster_id == 0) {
        node->identity.cluster_id = node_random_id(node->host);
        result = directory_set_cluster(&node->directory, node->identity.cluster_id, true);
    }
    if (result == 0 && is_forming(node))
        result = initial_state_activate(node->directory.path, node->directory.state_path);
    return result < 0 ? fail(node, result, failure) : 0;
}

int restored_begin_state(struct node *node, struct failure *failure) {
    const struct restored_data *restored = &node->forming->restored;
    const uint64_t first =
        restored->alone ? restored->initial.first_index : node->identity.formation.first_index;
    uint64_t index, term, configuration_index;
    struct bytes configuration;
    struct log_entry entry;
    int result;

    if (!is_forming(node))
        return 0;
    state_applied(node->state, &index, &term);
    state_configuration(node->state, &configuration_index, &configuration.data,
                        &configuration.size);
    if (index > 0 && configuration_index == first)
        return 0;
    if (index == 0 || index >= first)
        return fail(node, -EBADMSG, failure);
    entry = creation_first_entry(node, node->identity.cluster_id);
    result = kv_begin_cluster(node->state, (struct bytes){entry.data, entry.size}, first, term + 1,
                              NULL);
    free(without_const(entry.data));
    return result != 0 ? fail(node, result < 0 ? result : -EIO, failure) : 0;
}

/* Raises the log's term to the state's. It never lowers the term, because the node may have voted
 * in a later one while it was empty. */
int restored_begin_log(struct node *node, struct log_recovery *recovery, struct failure *failure) {
    uint64_t index, term;
    int result = 0;

    if (!is_forming(node))
        return 0;
    state_applied(node->state, &index, &term);
    if (recovery->term < term) {
        recovery->term = term;
        recovery->vote = 0;
        result = log_store_set_vote(node->log, term, 0) ?: log_store_flush(node->log);
    }
    if (result == 0)
        result = directory_set_cluster(&node->directory, node->identity.cluster_id, false);
    if (result < 0)
        return fail(node, result, failure);
    creation_announce(node, "the restored data");
    return 0;
}

/* ---- removal ---- */

static void remove_work(struct job *job) {
    struct restored_data *restored = container_of(job, struct restored_data, job);

    restored->result = initial_state_remove(restored->directory);
}

static void remove_done(struct job *job) {
    const struct restored_data *restored = container_of(job, struct restored_data, job);

    if (restored->result < 0)
        state_say_left_over(restored->directory, restored->result);
}

/* The removal of the initial state is due once a configuration has been applied. By then, the
 * cluster's id is durable. */
uint64_t restored_deadline(const struct node *node) {
    const struct restored_data *restored = &node->forming->restored;
    bool is_due = restored->present && !restored->directory && !node->stopping &&
                  member_configuration(node->member)->count > 0;

    return is_due ? 0 : UINT64_MAX;
}

void restored_tick(struct node *node) {
    struct restored_data *restored = &node->forming->restored;

    if (restored_deadline(node) != 0)
        return;
    restored->directory = node->directory.path;
    restored->job = (struct job){.run = remove_work, .done = remove_done};
    node->host->submit(node->host, LANE_BACKGROUND, &restored->job);
}
