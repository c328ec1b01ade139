/*
 * Implements join for a node. It sets up the node's certificate, a copy of the CA, the
 * configuration and the systemd unit, and makes the node a voter.
 *
 * On an invited node, raftkvctl join checks that the members' peer ports are reachable, and joins
 * with two requests. The first request obtains the node's certificate, and records the node's
 * address and public key in the invitation. Once the node runs, the second request adds it to the
 * cluster at the recorded address. After that, the invitation has no further effect.
 */
#include <inttypes.h>
#include <unistd.h>

#include "base/address.h"
#include "config/parser.h"
#include "library/internal.h"
#include "raftkvctl/core/endpoints_file.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/dependents.h"
#include "raftkvctl/setup/former.h"
#include "raftkvctl/setup/join.h"
#include "raftkvctl/setup/known_revocations.h"
#include "raftkvctl/setup/new_node.h"
#include "raftkvctl/setup/rehearsal.h"
#include "raftkvctl/setup/scheduled_backups.h"
#include "raftkvctl/setup/survivors.h"
#include "raftkvctl/setup/units.h"
#include "raftkvctl/transport/invitation.h"
#include "tls/rotation/rotation.h"

/* A note in the marker, which says that this join may replace the machine's TLS files. The first
 * run decides that from the node's data. A repeated join needs the note, because that data has been
 * moved away by then. */
#define REPLACES_FILES "replaces=yes\n"

static bool has_other_authority(const char *directory, const struct invitation_token *token) {
    return !credentials_trust(directory, token) &&
           (certificate_file_refuse(directory, FILE_AUTHORITIES, NULL) != 0 ||
            certificate_file_refuse(directory, FILE_AUTHORITY_KEY, NULL) != 0);
}

/* Whether the machine already uses the token's cluster. That is the case when a removed member
 * returns, or when a client's machine becomes a member. */
static bool keeps_cluster(const struct survey *survey, const struct invitation_token *token,
                          const char *own_directory) {
    if (survey->data != DATA_NONE)
        return survey->is_of_token && !survey->data_is_new;
    return !survey->has_file && own_directory && credentials_trust(own_directory, token);
}

static int examine(struct new_node *node, const struct invitation_token *token,
                   const char *own_directory) {
    _cleanup_(survivors_deinit) struct survivors survivors = {.cluster_id = node->data.cluster_id};
    struct survey *survey = &node->survey;
    struct task *task = node->task;

    survey->is_of_token = node->data.cluster_id == token->cluster_id;
    survey->data_is_new &= survey->is_of_token;
    survey->trusts_token = credentials_trust(node->marker.directory, token);
    survey->is_voter =
        survey->is_of_token && survey->unfinished != SETUP_JOIN && new_node_is_voter(node);
    survey->was_replacing = node->marker.notes && strcmp(node->marker.notes, REPLACES_FILES) == 0;
    if (has_other_authority(authority_directory(task->arguments), token))
        survey->authority = CA_OTHER;
    if (own_directory)
        survey->own = credentials_examine(task, own_directory);
    /* Compare the user's certificate with the token's CA, which will become the machine's CA. */
    if (survey->own != OWN_NONE && survey->own != OWN_LEFTOVER && survey->authority != CA_SAME)
        survey->own = credentials_trust(own_directory, token) ? OWN_USER : OWN_FOREIGN;
    if (survey->data != DATA_NONE && !survey->is_of_token)
        survivors_find(&survivors, node);
    if (!keeps_cluster(survey, token, own_directory)) {
        bool keeps_certificate = survey->own == OWN_FOREIGN && !task->arguments->force;

        survey->has_dependents = dependents_find(task, keeps_certificate ? NULL : own_directory,
                                                 !dependents_have_other_node(task));
    }
    if (survey->is_voter && !survey->has_file)
        return 0;
    return new_node_choose_addresses(node, token->addresses[0]);
}

/* Moves the node's old data away. Also moves the TLS files away if they are outdated. They count as
 * outdated even with the right CA if the node has missed the end of a CA rotation, because it then
 * still trusts the old CA too. */
static int set_aside(struct new_node *node, const struct invitation_token *token) {
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    struct task *task = node->task;
    const char *directory = node->marker.directory;
    const char *authority = authority_directory(task->arguments);
    bool is_outdated = has_other_authority(directory, token) ||
                       rotation_load(&rotation, directory, &task->failure) != 0 ||
                       rotation_is_unfinished(&rotation);
    int r = node->plan.steps & STEP_MOVE_DATA ? former_move_data(node) : 0;

    if (r == 0 &&
        (has_other_authority(authority, token) || (is_outdated && !node->survey.has_other_node)))
        r = former_move_credentials(task, authority);
    return r == 0 && is_outdated ? former_move_credentials(task, directory) : r;
}

/* Fails if the member's peer port cannot be reached. A member whose client port cannot be reached
 * either is probably down. That is an error only if the member is the leader. */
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

/* Checks that this machine can reach the members' peer ports. Otherwise the node would be added
 * although it cannot answer the leader, and would block other membership changes. */
static int check_peer_ports(struct new_node *node,
                            const Raftkv__V1__UseInvitationResponse *cluster) {
    struct task *task = node->task;
    int r = 0;

    for (size_t i = 0; i < cluster->n_members && r == 0; i++)
        r = check_peer_port(cluster->members[i], &task->failure);
    /* Without systemd, an unreachable port is only a warning in the first run. That run just writes
     * files, for example to prepare an image. */
    if (r == 0 || node->survey.has_file || units_are_available())
        return r;
    warning("%s", task->failure.message);
    return 0;
}

/* Returns the etcd port of the first member that serves it on a non-loopback address, or 0. */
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

/* Saves the members' addresses, so that root's commands work while this node is down. */
static int save_members(const struct new_node *node, const struct invitation_token *token,
                        const Response *response, const char *own_directory) {
    const struct cluster_ids replaced = response_replaced_clusters(response);
    _cleanup_free_ char *members = invitation_list_members(token, response->use_invitation);

    former_refuse_clusters(node, &replaced, own_directory);
    return former_forget_members(node, own_directory, members)
               ?: members_file_save(node->marker.directory, members, &node->task->failure);
}

/* Whether an earlier run has written all of the node's files. That run may also have added the node
 * to the cluster, although no data has reached the node yet. */
static bool has_written_files(const struct new_node *node) {
    return node->survey.data == DATA_NONE && node->survey.has_file && node->survey.trusts_token &&
           marker_key_is_installed(&node->marker);
}

/* Replaces the machine's data and TLS files with those for the token's cluster. The revocations are
 * saved before the data moves, so that an interruption cannot lose them. They are saved again
 * afterwards, because the cluster's CRL may have replaced the machine's. */
static int replace_files(struct new_node *node, const struct invitation_token *token,
                         const Response *response) {
    const Raftkv__V1__UseInvitationResponse *received = response->use_invitation;
    struct cluster_ids lineage = response_replaced_clusters(response);
    _cleanup_(buffer_deinit) struct buffer revoked = BUFFER_NULL;
    _cleanup_(certificate_free) X509 *authority = NULL;
    struct task *task = node->task;
    const char *own = authority_directory(task->arguments);
    int r = certificate_from_pem(text_bytes(received->authority_certificate), &authority,
                                 &task->failure);

    if (r != 0)
        return in_file("The cluster's response", r, &task->failure);
    cluster_ids_add(&lineage, token->cluster_id);
    known_revocations_collect(node, authority, &lineage, &revoked);
    if (credentials_trust(own, token) && authority_is_shared(own))
        r = known_revocations_save(task, &revoked);
    if (r == 0)
        r = set_aside(node, token) ?: rehearsal_end(node);
    if (r == 0)
        r = credentials_install(task, &node->marker, CERTIFICATE_NODE, received);
    return r != 0 ? r : known_revocations_save(task, &revoked);
}

static int write_files(struct new_node *node, const struct invitation_token *token,
                       const char *own_directory) {
    _cleanup_(response_free) Response *response = NULL;
    Raftkv__V1__UseInvitationResponse *received;
    int r = credentials_request(node->task, token, &node->marker, &node->identity,
                                node->addresses.peer_address, &response);

    if (r == ERROR_ALREADY_EXISTS && has_written_files(node))
        return 0;
    if (r != 0)
        return r;
    received = response->use_invitation;
    r = check_peer_ports(node, received) ?: replace_files(node, token, response);
    explicit_bzero(received->authority_key, strlen(received->authority_key));
    if (r == 0)
        r = save_members(node, token, response, own_directory);
    if (r != 0)
        return r;
    if (!node->survey.has_file)
        node_addresses_inherit(node->task, &node->addresses, find_etcd_port(received),
                               received->metrics_port);
    return new_node_configure(
        node, &(struct inheritance){.settings = received->settings,
                                    .lifetime_ms = received->certificate_lifetime_ms});
}

/* Asks the cluster to add the node as a voter. The default timeout is the longest allowed, because
 * the node must first receive all data. */
static int add_voter(struct task *task, const struct invitation_token *token) {
    Raftkv__V1__AddInvitedVoterRequest body = RAFTKV__V1__ADD_INVITED_VOTER_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    uint64_t deadline = task->arguments->timeout_given ? task_deadline(task)
                                                       : transport_now() + REQUEST_TIMEOUT_MAX_MS;
    int r;

    progress_phase("waiting until the node has caught up");
    r = invitation_call(token, REQUEST_OF(ADD_INVITED_VOTER, add_invited_voter, &body), deadline,
                        &task->invocation->has_written, &response, &task->failure);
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

static int certify_root(struct new_node *node, const char *directory) {
    int64_t lifetime = (int64_t)(node->options.lifetime_ms / 1000);

    return credentials_issue_administrator(node->task, directory, lifetime)
               ?: credentials_keep_renewed(node->task, directory);
}

/* Replaces root's certificate if it is left over from an earlier cluster. Call this before the node
 * starts, so that an interrupted join does not leave root connecting to the old cluster. */
static int replace_leftover(struct new_node *node, const char *directory) {
    if (!directory || !credentials_are_leftover(node->task, directory))
        return 0;
    return former_move_credentials(node->task, directory) ?: certify_root(node, directory);
}

/* Makes sure that root can reach the new node. If root has no certificate, it can use D-Bus. If the
 * node is not on D-Bus either, root gets a certificate. If root has a certificate for another
 * cluster, the function warns. */
static int admit_root(struct new_node *node, const char *directory,
                      const struct invitation_token *token) {
    if (certificate_file_refuse(directory, FILE_CERTIFICATE, NULL) == 0)
        return new_node_is_on_bus(node) ? 0 : certify_root(node, directory);
    if (!credentials_trust(directory, token))
        warning("Your certificate in %s is for another cluster. Move it "
                "away to use raftkvctl with this one.",
                directory);
    return 0;
}

static int become_voter(struct new_node *node, const struct invitation_token *token,
                        const char *own_directory) {
    struct task *task = node->task;
    int r = node->plan.steps & STEP_WRITE_FILES ? write_files(node, token, own_directory) : 0;

    if (r == 0)
        r = replace_leftover(node, own_directory) ?: new_node_start(node);
    /* Do not use the token again if the node is already a voter, because the token may have expired
     * since. */
    if (r != 0 || task->awaits || (node->survey.data_is_new && new_node_is_voter(node)))
        return r;
    return add_voter(task, token);
}

static int set_up(struct new_node *node, const struct invitation_token *token,
                  const char *own_directory) {
    struct task *task = node->task;
    int r = new_node_decide(node, examine(node, token, own_directory));

    if (r != 0)
        return r;
    if (node->plan.steps == 0) {
        task_report(task, "Node %s has already joined; nothing was changed.", task->name);
        return 0;
    }
    if (node->survey.authority == CA_OTHER && !node->marker.notes)
        node->marker.notes = xstrdup(REPLACES_FILES);
    r = become_voter(node, token, own_directory);
    if (r != 0 || task->awaits)
        return r;
    r = own_directory ? admit_root(node, own_directory, token) : 0;
    if (r != 0)
        return r;
    scheduled_backups_begin(node);
    dependents_restart(task);
    r = marker_remove(task, &node->marker, CERTIFICATE_NODE);
    if (r != 0)
        return r;
    task_report(task, "%s is a voter of cluster %016" PRIx64 ".", task->name, token->cluster_id);
    former_warn_if_refused(token->cluster_id, node->marker.directory, own_directory);
    return 0;
}

int join_as_node(struct task *task, const struct invitation_token *token) {
    _cleanup_(new_node_deinit) struct new_node node = {0};
    const struct subject administrator = {.kind = CERTIFICATE_USER};
    _cleanup_free_ char *own_directory = NULL;
    int r = task_lock(task, CONFIG_DIRECTORY, CERTIFICATE_NODE);

    /* own_directory stays NULL for an account without a home directory. */
    (void)certificate_directory(task->arguments, &administrator, &own_directory, NULL);
    if (r == 0)
        r = new_node_open(&node, task);
    return r != 0 ? r : set_up(&node, token, own_directory);
}
