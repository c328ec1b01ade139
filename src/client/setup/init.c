/*
 * init: sets up the first node of a cluster.
 *
 * Until access control is on, the cluster is protected by TLS alone: the node requires a client
 * certificate, and the administrator has the only one.
 */
#include <inttypes.h>
#include <unistd.h>

#include "base/address.h"
#include "base/without_const.h"
#include "client/certificates/issuer.h"
#include "client/setup/credentials.h"
#include "client/setup/former.h"
#include "client/setup/restore.h"
#include "client/setup/machine.h"
#include "client/setup/new_node.h"
#include "client/setup/setup.h"
#include "config/local_nodes.h"
#include "config/parser.h"

enum { CALLER_WAIT_MS = 2200 }; /* members dial a missing peer at least every 2 s */

/* ---- the name ---- */

static char *find_configured(void) {
    _cleanup_free_ struct local_node *nodes = NULL;

    return local_nodes_list(&nodes) == 1 ? xstrdup(nodes[0].name) : NULL;
}

/* A second node needs --name, so that repeating the command never creates a second cluster. */
static int choose_name(struct task *task) {
    task->name = task->arguments->name ? xstrdup(task->arguments->name) : marker_find_node();
    if (!task->name)
        task->name = find_configured();
    if (!task->name)
        task->name = new_node_find_waiting();
    if (task->name)
        return 0;
    task->name = machine_name();
    if (new_node_check_name(task->name, NULL) == 0 && !host_is_localhost(task->name))
        return 0;
    return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                       "The host name \"%s\" is not suitable for a node. Use --name=.", task->name);
}

/* ---- files ---- */

static bool is_our_administrator(const struct task *task, const char *directory) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    if (certificate_load(directory, &certificate, &ignored) != 0 ||
        issuer_open(&issuer, authority_directory(task->arguments), &ignored) != 0)
        return false;
    certificate_summarize(certificate, &summary);
    return issuer_has_signed(&issuer, certificate) &&
           strcmp(summary.identity.name, ADMINISTRATOR) == 0;
}

/* Unless an earlier run has left them, existing files are the administrator's own. */
static int check_files(struct new_node *node) {
    struct task *task = node->task;
    const char *authority = authority_directory(task->arguments);
    bool is_new = !node->marker.is_resumed;

    if (node->has_data && (is_new || !node->text))
        return new_node_refuse_data(node);
    if (is_new && new_node_was_created_by(node, NULL))
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "Node %s was set up before, and has lost its data. To get it back, "
                           "remove the member from its cluster and invite it again. To create a "
                           "new cluster, move %s away first.",
                           task->name, node->file);
    if (node->text && (is_new || !new_node_was_created_by(node, "init")))
        return new_node_refuse_file(node, node->file);
    if (is_new && credentials_exist(node->marker.directory))
        return new_node_refuse_file(node, node->marker.directory);
    if (is_new && access(authority, F_OK) == 0)
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "%s already exists, so nothing was changed. init creates a new CA, and "
                           "gives its key to all nodes. Move that directory away first.",
                           authority);
    return 0;
}

static int check_administrator(struct new_node *node, const char *own_directory) {
    struct task *task = node->task;

    if (certificate_file_refuse(own_directory, FILE_CERTIFICATE, NULL) != 0 &&
        !is_our_administrator(task, own_directory) &&
        !credentials_are_leftover(task, own_directory))
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "%s already has a certificate, so nothing was changed. Move it away, or "
                           "choose a directory for the administrator's with --directory=.",
                           own_directory);
    if (node->options.admits_strangers)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "AllowPlain= or ClientCertificates= would let anyone use the cluster "
                           "before access control is on. Set them after init has finished.");
    return 0;
}

/* A reinstalled machine has no trace of its cluster, but the other members keep dialling it. */
static int check_callers(struct new_node *node) {
    const char *advertised = node->addresses.peer_address, *hosts = node->addresses.listened_hosts;
    _cleanup_free_ char *address = NULL, *caller = NULL;
    struct task *task = node->task;

    if (node->marker.is_resumed || task->arguments->force || address_is_loopback(advertised))
        return 0;
    if (hosts ? strcmp(hosts, node->addresses.advertised_host) == 0 : *advertised == '[')
        address = xstrdup(advertised);
    else
        address = xasprintf("0.0.0.0%s", strrchr(advertised, ':'));
    caller = machine_await_caller(address, CALLER_WAIT_MS);
    if (!caller)
        return 0;
    return failure_set(
        &task->failure, ERROR_ALREADY_EXISTS,
        "%s is calling this machine's peer port, so a cluster probably counts it as "
        "a member. Nothing was changed. To return to that cluster, run \"raftkvctl "
        "member remove %s\" and \"raftkvctl invite\" there, or \"raftkvctl recover\" "
        "if it has no majority. To create a second cluster, use --force.",
        caller, task->name);
}

static int create_authority(struct task *task) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    const char *directory = authority_directory(task->arguments);
    int r;

    /* Its certificate is written last. */
    if (certificate_file_refuse(directory, FILE_AUTHORITIES, NULL) == 0) {
        r = authority_create(directory, NULL, 0, true, &certificate, &task->failure);
        if (r != 0)
            return r;
        task_report(task, "Created a CA in %s.", directory);
    }
    return authority_share(directory, &task->failure);
}

static int write_files(struct new_node *node, const char *own_directory) {
    struct task *task = node->task;
    uint64_t lifetime_ms = task->arguments->lifetime_ms;
    int64_t lifetime = (int64_t)((lifetime_ms ? lifetime_ms : node->options.lifetime_ms) / 1000);
    int r = marker_create(task, &node->marker, CERTIFICATE_NODE);

    if (r == 0 && task->arguments->restore)
        r = restore_prepare_files(node);
    if (r == 0)
        r = create_authority(task);
    if (r == 0 && credentials_are_leftover(task, own_directory))
        r = former_move_credentials(task, own_directory);
    /* Also when the task is resumed, as the earlier certificates may have expired. */
    if (r == 0)
        r = credentials_issue(task, node->marker.directory, &node->identity, node->marker.key,
                              lifetime);
    if (r == 0)
        r = credentials_issue_administrator(task, own_directory, lifetime);
    return r != 0 ? r : new_node_configure(node, lifetime_ms);
}

/* ---- the cluster ---- */

static int create_cluster(struct task *task, struct transport *transport) {
    Raftkv__V1__CreateClusterRequest body = RAFTKV__V1__CREATE_CLUSTER_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int r = transport_call_checked(transport, REQUEST_OF(CREATE_CLUSTER, create_cluster, &body),
                                   &response, &task->failure);

    if (r == 0)
        task_report(task, "Created cluster %016" PRIx64 ".", response->create_cluster->cluster_id);
    return r == ERROR_ALREADY_EXISTS ? 0 : r;
}

/* The first role requires an administrator with a password. Nobody needs to know it: root can set
 * another one over D-Bus. */
static int create_administrator(struct task *task, struct transport *transport) {
    Raftkv__V1__SetUserRequest set_user;
    Raftkv__V1__SetRoleRequest set_role = RAFTKV__V1__SET_ROLE_REQUEST__INIT;
    Raftkv__V1__AccessRole role;
    Raftkv__V1__User user;
    char *name = without_const(ADMINISTRATOR), *password = password_generate();
    int r;

    raftkv__v1__set_user_request__init(&set_user);
    raftkv__v1__access_role__init(&role);
    raftkv__v1__user__init(&user);
    user.name = role.name = name;
    user.roles = &name;
    user.n_roles = 1;
    role.administer = true;
    set_user.user = &user;
    set_user.password = password;
    set_role.role = &role;
    r = transport_call_checked(transport, REQUEST_OF(SET_USER, set_user, &set_user), NULL,
                               &task->failure);
    password_free(password);
    if (r == 0)
        r = transport_call_checked(transport, REQUEST_OF(SET_ROLE, set_role, &set_role), NULL,
                                   &task->failure);
    if (r == 0)
        task_report(task, "Created user " ADMINISTRATOR ", and turned access control on.");
    return r;
}

static int set_up_cluster(struct new_node *node, const char *own_directory) {
    Raftkv__V1__AccessRequest body = RAFTKV__V1__ACCESS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct transport *transport = new_node_connect(node, own_directory);
    int r = create_cluster(node->task, transport);

    if (r == 0)
        r = transport_call_checked(transport, REQUEST_OF(ACCESS, access, &body), &response,
                                   &node->task->failure);
    if (r == 0 && response->access->n_roles == 0)
        r = create_administrator(node->task, transport);
    transport_free(transport);
    return r;
}

/* ---- the command ---- */

static int set_up(struct new_node *node, const char *own_directory) {
    struct task *task = node->task;
    bool restores = task->arguments->restore;
    int r;

    if (!restores && node->has_data && !node->marker.is_resumed &&
        new_node_was_created_by(node, "init")) {
        r = new_node_plan(node, NULL);
        if (r == 0)
            task_report(task, "Node %s is already set up; nothing was changed.", task->name);
        return r;
    }
    r = restores ? restore_check(node) : check_files(node);
    if (r == 0)
        r = check_administrator(node, own_directory);
    if (r == 0)
        r = new_node_plan(node, NULL) ?: check_callers(node);
    if (r == 0)
        r = write_files(node, own_directory);
    if (r == 0 && restores)
        r = restore_data(node);
    if (r == 0)
        r = new_node_start(node);
    if (r != 0 || task->awaits)
        return r;
    r = restores ? restore_report(node, own_directory) : set_up_cluster(node, own_directory);
    if (r == 0)
        r = credentials_keep_renewed(task, own_directory);
    if (r == 0)
        r = marker_remove(task, &node->marker, CERTIFICATE_NODE);
    if (r == 0 && !task->arguments->saved_authority)
        notice("hint: " SAVE_AUTHORITY);
    if (r == 0)
        task_report(task, "%s is ready. To add a node, run \"raftkvctl invite NAME\".", task->name);
    return r;
}

int run_init(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(new_node_deinit) struct new_node node = {0};
    const struct identity administrator = {.kind = CERTIFICATE_USER};
    _cleanup_free_ char *own_directory = NULL;
    struct task task;
    int r;

    if (!arguments->restore &&
        arguments_have_any(arguments, OPTIONS(OPTION_SAVED_AUTHORITY, OPTION_RESTORE_UNTIL)))
        return fail_usage(invocation, "--authority and --until require --restore=PATH.");
    task_init(&task, invocation);
    r = arguments->lifetime_ms ? setup_options_check_lifetime(arguments->lifetime_ms, &task.failure)
                               : 0;
    if (r == 0)
        r = certificate_directory(arguments, &administrator, &own_directory, &task.failure);
    if (r == 0)
        r = task_lock(&task, CONFIG_DIRECTORY, CERTIFICATE_NODE);
    if (r == 0)
        r = choose_name(&task);
    if (r == 0)
        r = new_node_open(&node, &task);
    if (r == 0)
        r = set_up(&node, own_directory);
    return task_end(&task, r);
}
