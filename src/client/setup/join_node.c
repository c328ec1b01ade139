/* join for a node: its certificate, a copy of the CA, its configuration, its unit, and its vote. */
#include <inttypes.h>
#include <unistd.h>

#include "base/address.h"
#include "client/core/endpoints_file.h"
#include "client/setup/credentials.h"
#include "client/setup/former.h"
#include "client/setup/survivors.h"
#include "client/setup/join.h"
#include "client/setup/new_node.h"
#include "client/setup/units.h"
#include "client/transport/invitation.h"
#include "config/parser.h"
#include "tls/rotation/rotation.h"

/* In the marker, since the data that has allowed it is moved first. */
#define REPLACES_FILES "replaces=yes\n"

static bool has_old_data(const struct new_node *node, const struct invitation_token *token) {
    return node->has_data &&
           (node->cluster_id != token->cluster_id || !marker_key_is_installed(&node->marker));
}

/*
 * A token of the same cluster shows that the node was removed, and one of the same CA that the
 * cluster was recovered or restored. That may have been a test, so a live cluster is left alone.
 */
static int check_old_data(struct new_node *node, const struct invitation_token *token) {
    struct survivors survivors = {0};
    struct task *task = node->task;

    if (!new_node_was_created_by(node, NULL))
        return new_node_refuse_data(node);
    if (task->arguments->force || node->cluster_id == token->cluster_id)
        return 0;
    if (!credentials_trust(node->marker.directory, token))
        return failure_set(
            &task->failure, ERROR_ALREADY_EXISTS,
            "Node %s already has data of cluster %016" PRIx64 ", but the token is "
            "for another cluster, with another CA. Nothing was changed. If init has "
            "run on a reinstalled machine, that cluster is empty: invite the machine "
            "from here instead. To change clusters, use --force, which sets this "
            "node's data aside.",
            task->name, node->cluster_id);
    survivors_find(&survivors, node);
    if (!survivors.has_majority && !(survivors.leader[0] && survivors.members.count == 1))
        return 0;
    return failure_set(
        &task->failure, ERROR_ALREADY_EXISTS,
        "The token is for another cluster, and the cluster %016" PRIx64
        " of %s still has a majority. Nothing was changed, because it may have newer "
        "writes. To change clusters, use --force, which sets this node's data aside.",
        node->cluster_id, task->name);
}

static bool has_other_authority(const char *directory, const struct invitation_token *token) {
    return !credentials_trust(directory, token) &&
           (certificate_file_refuse(directory, FILE_AUTHORITIES, NULL) != 0 ||
            certificate_file_refuse(directory, FILE_AUTHORITY_KEY, NULL) != 0);
}

/* A node that joins again keeps its configuration. Its cluster may have replaced the CA since. */
static int check_files(struct new_node *node, const struct invitation_token *token) {
    struct task *task = node->task;
    const char *directory = node->marker.directory;
    const char *authority = authority_directory(task->arguments);
    bool replaces = task->arguments->force || node->cluster_id == token->cluster_id ||
                    (node->marker.is_resumed && strcmp(node->marker.notes, REPLACES_FILES) == 0);
    bool is_known = replaces || node->marker.is_resumed || credentials_trust(directory, token);
    int r = has_old_data(node, token) ? check_old_data(node, token) : 0;

    if (r != 0)
        return r;
    if (node->text && (!is_known || !new_node_was_created_by(node, NULL)))
        return new_node_refuse_file(node, node->file);
    if (!node->text && !node->marker.is_resumed && credentials_exist(directory))
        return new_node_refuse_file(node, directory);
    if (has_other_authority(authority, token) && !(replaces && new_node_is_alone(node)))
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "%s holds the CA of another cluster, so nothing was changed. Move it "
                           "away first.",
                           authority);
    if (replaces && !node->marker.notes)
        node->marker.notes = xstrdup(REPLACES_FILES);
    return 0;
}

/* A node that has missed the end of a rotation has the right CA, but trusts the old one too. */
static int set_aside(struct new_node *node, const struct invitation_token *token) {
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    struct task *task = node->task;
    const char *directory = node->marker.directory;
    const char *authority = authority_directory(task->arguments);
    bool is_outdated = has_other_authority(directory, token) ||
                       rotation_load(&rotation, directory, &task->failure) != 0 ||
                       rotation_is_unfinished(&rotation);
    int r = node->has_data ? former_move_data(node) : 0;

    if (r == 0 &&
        (has_other_authority(authority, token) || (is_outdated && new_node_is_alone(node))))
        r = former_move_credentials(task, authority);
    return r == 0 && is_outdated ? former_move_credentials(task, directory) : r;
}

/* A member that does not answer on its client port either is probably down, which is no obstacle
 * unless it leads. */
static int check_peer_port(const Raftkv__V1__Member *member, struct failure *failure) {
    struct failure reason, ignored;

    if (!address_valid(member->peer_address) || !address_valid(member->client_address) ||
        invitation_probe(member->peer_address, &reason) == 0 ||
        (!member->leader && invitation_probe(member->client_address, &ignored) != 0))
        return 0;
    return failure_set(failure, ERROR_UNAVAILABLE,
                       "This machine cannot reach the peer port of member %.64s, at %.300s Check "
                       "the firewalls; the token stays valid on this machine.",
                       member->name, reason.message);
}

/* A node that cannot answer the leader would be added, and block other membership changes. */
static int check_peer_ports(struct new_node *node,
                            const Raftkv__V1__UseInvitationResponse *cluster) {
    struct task *task = node->task;
    int r = 0;

    for (size_t i = 0; i < cluster->n_members && r == 0; i++)
        r = check_peer_port(cluster->members[i], &task->failure);
    /* Without systemd the first run only writes files, for example to prepare an image. */
    if (r == 0 || node->text || units_are_available())
        return r;
    warning("%s", task->failure.message);
    return 0;
}

/* The first at which a member serves other machines, or 0. */
static unsigned find_etcd_port(const Raftkv__V1__UseInvitationResponse *cluster) {
    for (size_t i = 0; i < cluster->n_members; i++) {
        const char *address = address_without_scheme(cluster->members[i]->etcd_url, NULL);
        char host[ADDRESS_MAX + 1];
        unsigned port;

        if (address_split(address, host, &port) == 0 && !host_is_loopback(host))
            return port;
    }
    return 0;
}

/* With these, root's commands work while this node is down. */
static int save_members(const struct new_node *node, const struct invitation_token *token,
                        const Raftkv__V1__UseInvitationResponse *cluster) {
    _cleanup_free_ char *members = invitation_list_members(token, cluster);

    return members_file_save(node->marker.directory, members, &node->task->failure);
}

static int write_files(struct new_node *node, const struct invitation_token *token) {
    _cleanup_(response_free) Response *response = NULL;
    Raftkv__V1__UseInvitationResponse *received;
    int r = credentials_request(node->task, token, &node->marker, &node->identity,
                                node->addresses.peer_address, &response);

    if (r != 0)
        return r;
    received = response->use_invitation;
    r = check_peer_ports(node, received) ?: set_aside(node, token);
    if (r == 0)
        r = credentials_install(node->task, &node->marker, CERTIFICATE_NODE, received);
    explicit_bzero(received->authority_key, strlen(received->authority_key));
    if (r == 0)
        r = save_members(node, token, received);
    if (r != 0 || node->text)
        return r;
    node_addresses_inherit(node->task, &node->addresses, find_etcd_port(received),
                           received->metrics_port);
    return new_node_configure(node, received->certificate_lifetime_ms);
}

/* The node must first receive all data, which may take much longer than a request. */
static int add_voter(struct task *task, const struct invitation_token *token) {
    Raftkv__V1__AddInvitedVoterRequest body = RAFTKV__V1__ADD_INVITED_VOTER_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    uint64_t deadline = task->arguments->timeout_given ? task_deadline(task)
                                                       : transport_now() + REQUEST_TIMEOUT_MAX_MS;
    int r;

    progress_phase("waiting until the node has caught up");
    r = invitation_call(token, REQUEST_OF(ADD_INVITED_VOTER, add_invited_voter, &body), deadline,
                        &response, &task->failure);
    progress_end();
    if (r == ERROR_UNAVAILABLE) {
        const struct failure reason = task->failure;

        failure_set(&task->failure, ERROR_UNAVAILABLE,
                    "%.380s Check that no firewall blocks the peer ports between the members and "
                    "this machine.",
                    reason.message);
    }
    return r;
}

/* Root reaches the node over D-Bus if it has no certificate. Otherwise it needs the right one. */
static int admit_root(struct new_node *node, const char *directory,
                      const struct invitation_token *token) {
    struct task *task = node->task;
    bool had_one = credentials_are_leftover(task, directory);
    int r = had_one ? former_move_credentials(task, directory) : 0;

    if (r != 0)
        return r;
    if (certificate_file_refuse(directory, FILE_CERTIFICATE, NULL) != 0) {
        if (!credentials_trust(directory, token))
            warning("Your certificate in %s is for another cluster. Move it "
                    "away to use raftkvctl with this one.",
                    directory);
        return 0;
    }
    if (!had_one && new_node_is_on_bus(node))
        return 0;
    r = credentials_issue_administrator(task, directory,
                                        (int64_t)(node->options.lifetime_ms / 1000));
    return r != 0 ? r : credentials_keep_renewed(task, directory);
}

static int become_voter(struct new_node *node, const struct invitation_token *token) {
    struct task *task = node->task;
    int r = node->has_data && !has_old_data(node, token) ? 0 : write_files(node, token);

    if (r == 0)
        r = new_node_start(node);
    /* The token may have expired since it was added. */
    if (r != 0 || task->awaits || (node->has_data && new_node_is_voter(node)))
        return r;
    return add_voter(task, token);
}

static int set_up(struct new_node *node, const struct invitation_token *token,
                  const char *own_directory) {
    struct task *task = node->task;
    int r;

    if (!node->marker.is_resumed && node->has_data && node->cluster_id == token->cluster_id &&
        new_node_is_voter(node)) {
        r = node->text ? new_node_plan(node, token->addresses[0]) : 0;
        if (r == 0)
            task_report(task, "Node %s has already joined; nothing was changed.", task->name);
        return r;
    }
    r = check_files(node, token);
    if (r == 0)
        r = new_node_plan(node, token->addresses[0]);
    if (r == 0)
        r = become_voter(node, token);
    if (r != 0 || task->awaits)
        return r;
    r = own_directory ? admit_root(node, own_directory, token) : 0;
    if (r == 0)
        r = marker_remove(task, &node->marker, CERTIFICATE_NODE);
    if (r == 0)
        task_report(task, "%s is a voter of cluster %016" PRIx64 ".", task->name,
                    token->cluster_id);
    return r;
}

int join_as_node(struct task *task, const struct invitation_token *token) {
    _cleanup_(new_node_deinit) struct new_node node = {0};
    const struct identity administrator = {.kind = CERTIFICATE_USER};
    _cleanup_free_ char *own_directory = NULL;
    int r = task_lock(task, CONFIG_DIRECTORY, CERTIFICATE_NODE);

    /* It stays NULL for an account without a home directory. */
    certificate_directory(task->arguments, &administrator, &own_directory, NULL);
    if (r == 0)
        r = new_node_open(&node, task);
    return r != 0 ? r : set_up(&node, token, own_directory);
}
