/*
 * init: sets up the first node of a cluster.
 *
 * Until access control is on, the cluster is protected by TLS alone: the node requires a client
 * certificate, and the administrator has the only one.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdcountof.h>
#include <unistd.h>

#include "base/address.h"
#include "base/revision_limit.h"
#include "base/without_const.h"
#include "config/parser.h"
#include "proto/access_list.h"
#include "raftkvctl/certificates/issuer.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/dependents.h"
#include "raftkvctl/setup/former.h"
#include "raftkvctl/setup/new_node.h"
#include "raftkvctl/setup/rehearsal.h"
#include "raftkvctl/setup/restore.h"
#include "raftkvctl/setup/scheduled_backups.h"
#include "raftkvctl/setup/setup.h"
#include "raftkvctl/transport/machine.h"

enum { CALLER_WAIT_MS = 1200 }; /* members dial a missing peer every 500 ms */
/* A rehearsal avoids the default port, which programs without configured endpoints would try. */
enum { REHEARSAL_PORT = 4721 };

/* ---- the name ---- */

/* Chooses the node's name. Without --name=, an existing node is reused, so that repeating the
 * command never creates a second cluster. */
static int choose_name(struct task *task) {
    int r = new_node_choose(task);

    if (r != 0)
        return r;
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

/* ---- the survey ---- */

/* Waits briefly for a connection to the peer port, and returns the IP address (malloc'd) of the
 * connecting machine, or NULL. This detects a reinstalled member: the machine has no trace of its
 * cluster, but the other members keep connecting to it. */
static char *await_caller(const struct new_node *node) {
    const char *advertised = node->addresses.peer_address, *hosts = node->addresses.listened_hosts;
    _cleanup_free_ char *address = NULL;

    if (address_is_loopback(advertised))
        return NULL;
    if (hosts ? strcmp(hosts, node->addresses.advertised_host) == 0 : *advertised == '[')
        address = xstrdup(advertised);
    else
        address = xasprintf("0.0.0.0%s", strrchr(advertised, ':'));
    return machine_await_caller(address, CALLER_WAIT_MS);
}

static int choose_addresses(struct new_node *node) {
    const unsigned steps = plan_make(node->task->command, &node->survey).steps;

    if (steps & STEP_AVOID_PORTS)
        node->task->default_port = REHEARSAL_PORT;
    /* A rehearsal has the real data, but not the later revocations. */
    node->task->defaults_to_loopback = steps & STEP_REHEARSE;
    return new_node_choose_addresses(node, NULL);
}

static int examine(struct restore *restore, const char *own_directory) {
    struct new_node *node = restore->node;
    struct survey *survey = &node->survey;
    struct task *task = node->task;
    bool restores = task->command == SETUP_RESTORE;
    _cleanup_free_ char *caller = NULL;
    int r;

    if (restores)
        rehearsal_examine(node);
    survey->own = credentials_examine(task, own_directory);
    r = (restores ? restore_examine_source(restore) : 0) ?: choose_addresses(node);
    if (r != 0 || plan_make(task->command, survey).steps == 0)
        return r;
    if (survey->unfinished == SETUP_NONE || survey->unfinished == SETUP_RECOVER)
        caller = await_caller(node);
    survey->is_called = caller;
    hazard_set_subject(task, HAZARD_CALLED, "%s", caller ?: "");
    if (restores)
        restore_examine_cluster(restore, own_directory, caller);
    if (plan_make(task->command, survey).steps & STEP_REHEARSE) {
        own_directory = NULL; /* a rehearsal leaves the caller's files alone */
        r = choose_addresses(node);
        if (task->default_port != 0 && task->arguments->port != ENDPOINT_DEFAULT_PORT)
            return r; /* on another port, no singleton or pull finds the rehearsal */
    }
    survey->has_dependents =
        dependents_find(task, own_directory, !dependents_have_other_node(task));
    survey->units_had_cluster = dependents_had_cluster(task);
    return r;
}

/* ---- files ---- */

static int create_authority(struct task *task) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    const char *directory = authority_directory(task->arguments);
    int r;

    /* A CA is complete only if it has ca.crt, because that file is written last. */
    if (certificate_file_refuse(directory, FILE_AUTHORITIES, NULL) == 0) {
        r = authority_create(directory, NULL, 0, true, &certificate, &task->failure);
        if (r != 0)
            return r;
        task_report(task, "Created a CA in %s.", directory);
    }
    return authority_share(directory, &task->failure);
}

static int write_files(const struct restore *restore, const char *own_directory,
                       const struct inheritance *inheritance) {
    struct new_node *node = restore->node;
    struct task *task = node->task;
    int64_t lifetime = (int64_t)((inheritance->lifetime_ms ?: node->options.lifetime_ms) / 1000);
    bool rehearses = node->plan.steps & STEP_REHEARSE;
    int r = marker_create(task, &node->marker, CERTIFICATE_NODE);

    if (r == 0 && task->arguments->restore)
        r = restore_prepare_files(restore);
    if (r == 0)
        r = create_authority(task);
    if (r == 0 && credentials_are_leftover(task, own_directory))
        r = former_move_credentials(task, own_directory);
    /* Issue new certificates even if the command is being repeated, because those of the earlier
     * run may have expired. */
    if (r == 0)
        r = credentials_issue(task, node->marker.directory, &node->identity, node->marker.key,
                              lifetime);
    if (r == 0)
        r = credentials_issue_administrator(task, own_directory, lifetime);
    if (r == 0)
        r = new_node_configure(node, inheritance);
    if (r != 0)
        return r;
    if (rehearses)
        return rehearsal_configure(node, lifetime);
    return former_forget_members(node, own_directory, node->options.client_address);
}

/* ---- the cluster ---- */

static int create_cluster(struct task *task, struct transport *transport) {
    Raftkv__V1__CreateClusterRequest body = RAFTKV__V1__CREATE_CLUSTER_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    Request *request = REQUEST_OF(CREATE_CLUSTER, create_cluster, &body);
    int r = transport_call_checked(transport, request, &response, &task->failure);
    struct failure ignored;

    /* If the answer was lost, repeat the request. AlreadyExists then counts as success, because it
     * does not matter which attempt has created the cluster. */
    if (r == ERROR_UNAVAILABLE && task->failure.outcome_unknown) {
        int again = transport_call_checked(transport, request, &response, &ignored);

        if (again == 0 || again == ERROR_ALREADY_EXISTS)
            r = again;
    }
    if (r == 0)
        task_report(task, "Created cluster %016" PRIx64 ".", response->create_cluster->cluster_id);
    return r == ERROR_ALREADY_EXISTS ? 0 : r;
}

/* Creates the user admin and its role. Before the first role can be created, an administrator must
 * have a password, so this function generates a password. Nobody needs to know it, because root can
 * set another over D-Bus. A node that cannot hash the password, as in FIPS mode, stores a locked
 * password instead. */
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
    if (r == ERROR_UNSUPPORTED) {
        set_user.password = without_const("");
        set_user.only_new = user.has_password = true;
        r = transport_call_checked(transport, REQUEST_OF(SET_USER, set_user, &set_user), NULL,
                                   &task->failure);
    }
    if (r == 0 || r == ERROR_ALREADY_EXISTS)
        r = transport_call_checked(transport, REQUEST_OF(SET_ROLE, set_role, &set_role), NULL,
                                   &task->failure);
    if (r == 0)
        task_report(task, "Created user " ADMINISTRATOR ", and turned access control on.");
    return r;
}

static int set_up_cluster(struct new_node *node, const char *own_directory) {
    Raftkv__V1__AccessRequest body = access_request_for_all();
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

/* ---- warning if init ends before access control is on ---- */

static volatile sig_atomic_t may_be_open;

static void warn_if_open(void) {
    static const char text[] =
        "raftkvctl: warning: Access control may still be off, so every certificate of this CA can "
        "administer the cluster. Repeat this command before you invite anyone.\n";

    if (may_be_open && write(STDERR_FILENO, text, sizeof text - 1) > 0)
        may_be_open = false;
}

static void end_by_signal(int number) {
    warn_if_open();
    raise(number);
}

static void expect_open_cluster(void) {
    static const int numbers[] = {SIGHUP, SIGINT, SIGPIPE, SIGTERM};
    const struct sigaction action = {.sa_handler = end_by_signal, .sa_flags = (int)SA_RESETHAND};
    struct sigaction old;

    may_be_open = true;
    for (size_t i = 0; i < countof(numbers); i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
            sigaction(numbers[i], &action, NULL);
}

/* ---- the command ---- */

static int finish(struct new_node *node, const char *own_directory) {
    struct task *task = node->task;
    bool rehearses = node->plan.steps & STEP_REHEARSE;
    int r = rehearses ? 0 : credentials_keep_renewed(task, own_directory);

    if (r != 0)
        return r;
    if (!rehearses)
        scheduled_backups_begin(node);
    dependents_restart(task);
    r = marker_remove(task, &node->marker, CERTIFICATE_NODE);
    if (r != 0)
        return r;
    if (rehearses) {
        rehearsal_report(node);
        return 0;
    }
    if (!task->arguments->saved_authority)
        notice("hint: " SAVE_AUTHORITY);
    task_report(task, "%s is ready. To add a node, run \"raftkvctl invite NAME\".", task->name);
    return 0;
}

static int set_up(struct new_node *node, const char *own_directory) {
    struct task *task = node->task;
    bool restores = task->arguments->restore;
    _cleanup_(restore_deinit) struct restore restore = {.node = node};
    struct inheritance inheritance = {.lifetime_ms = task->arguments->lifetime_ms};
    int r;

    if (node->survey.unfinished == SETUP_INIT && node->survey.data != DATA_NONE)
        expect_open_cluster();
    r = new_node_decide(node, examine(&restore, own_directory));
    if (r != 0)
        return r;
    if (node->plan.steps == 0) {
        task_report(task, "Node %s is already set up; nothing was changed.", task->name);
        return 0;
    }
    if (restores) {
        restore_begin(&restore);
        restore_inherit_settings(&restore, &inheritance);
    }
    if (node->plan.steps & STEP_REHEARSE) {
        r = rehearsal_begin(node, own_directory);
        own_directory = node->rehearsal;
    } else {
        r = rehearsal_end(node);
    }
    if (r == 0)
        r = write_files(&restore, own_directory, &inheritance);
    if (r == 0 && (node->plan.steps & STEP_WRITE_DATA))
        r = restore_data(&restore);
    if (r != 0)
        return r;
    former_refuse_clusters(node, &node->data.replaces, own_directory);
    r = new_node_start(node);
    if (r != 0 || task->awaits)
        return r;
    if (restores) /* raftkvd has turned access control on in the data */
        return restore_report(node, own_directory) ?: finish(node, own_directory);
    expect_open_cluster();
    r = set_up_cluster(node, own_directory);
    may_be_open = r != 0;
    return r != 0 ? r : finish(node, own_directory);
}

int run_init(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(new_node_deinit) struct new_node node = {0};
    const struct subject administrator = {.kind = CERTIFICATE_USER};
    _cleanup_free_ char *own_directory = NULL;
    struct task task;
    int r;

    if (!arguments->restore &&
        arguments_have_any(arguments, OPTIONS(OPTION_SAVED_AUTHORITY, OPTION_RESTORE_UNTIL)))
        return fail_usage(invocation, "--authority and --until require --restore=PATH.");
    if (!arguments->restore &&
        arguments_have_any(arguments, OPTIONS(OPTION_RESTORE_MINIMUM, OPTION_CONTINUE_REVISIONS)))
        return fail_usage(invocation,
                          "--min-revision and --continue-revisions require --restore=PATH.");
    if (arguments->replace + arguments->copy + arguments->rehearse > (arguments->restore ? 1 : 0))
        return fail_usage(
            invocation,
            "Give only one of --replace, --copy and --rehearse. Each requires --restore=PATH.");
    if (arguments->restore && strcmp(arguments->restore, "-") == 0 && isatty(STDIN_FILENO) == 1)
        return fail_usage(invocation, "--restore=- reads a backup from a pipe, not a terminal.");
    if (arguments->given[OPTION_RESTORE_MINIMUM] &&
        (arguments->restore_minimum == 0 || arguments->restore_minimum > REVISION_MINIMUM_MAX))
        return fail_usage(invocation, "--min-revision must be a number from 1 to 2^52.");
    task_init(&task, invocation, arguments->restore ? SETUP_RESTORE : SETUP_INIT);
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
    warn_if_open();
    return task_end(&task, r);
}
