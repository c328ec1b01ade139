#include "raftkvctl/setup/new_node.h"

#include <grp.h>
#include <stdio.h>
#include <unistd.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/store_text.h"
#include "base/text_join.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "raftkvctl/certificates/new_authority.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/routing/local_admin.h"
#include "raftkvctl/setup/origin.h"
#include "raftkvctl/setup/program.h"
#include "raftkvctl/setup/removal.h"
#include "raftkvctl/setup/units.h"
#include "raftkvctl/transport/machine.h"
#include "tls/user.h"

#define DEFAULT_PEER_ADDRESS "127.0.0.1:4712"

void new_node_deinit(struct new_node *node) {
    marker_deinit(&node->marker);
    node_addresses_deinit(&node->addresses);
    subject_deinit(&node->identity);
    free(node->rehearsal);
    free(node->file);
}

int new_node_check_name(const char *name, struct failure *failure) {
    if (!member_name_valid(name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "\"%.80s\" is not a valid node name: use " MEMBER_NAME_RULE ".", name);
    if (certificate_name_is_reserved(name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           CONFIG_DIRECTORY "/%s is reserved; choose another name.", name);
    return 0;
}

/* ---- the running node ---- */

/* Requests the node's status over `transport`, and frees the transport. Returns NULL if there is no
 * answer. */
static Response *ask_status(struct transport *transport) {
    Response *response = NULL;

    if (transport_probe(transport, &response) == 0 && !response->status->self)
        response_free(&response);
    return response;
}

static struct transport *connect_with(const char *endpoint, const char *tls, uint64_t deadline) {
    return transport_tcp_new_local(endpoint, (struct tls_choice){.directory = tls}, deadline);
}

char *new_node_find_waiting(void) {
    _cleanup_(response_free) Response *response =
        ask_status(connect_with(ENDPOINT_DEFAULT, TLS_OF_NOBODY, 0));
    const Raftkv__V1__MemberStatus *self = response ? response->status->self : NULL;

    return self && self->cluster_id == 0 ? xstrdup(self->name) : NULL;
}

struct transport *new_node_connect(const struct new_node *node, const char *directory) {
    return connect_with(node->options.endpoint, directory, task_deadline(node->task));
}

static Response *ask_over_bus(const struct new_node *node) {
    return ask_status(transport_bus_new("system", node->task->name, 0));
}

/* Requests the node's status over TLS. That request needs no user, so the node's own certificate is
 * enough. */
static Response *ask_over_tls(const struct new_node *node) {
    return ask_status(new_node_connect(node, node->marker.directory));
}

bool new_node_is_on_bus(const struct new_node *node) {
    _cleanup_(response_free) Response *response = ask_over_bus(node);

    return response;
}

/* Whether the node's endpoint leads to another machine, as it does on a clone of a member. It is
 * not enough that this machine lacks the endpoint's address, because that also happens behind NAT.
 * So the function also checks that no running node holds the lock on the data directory. */
static bool endpoint_is_of_other_machine(const struct new_node *node) {
    _cleanup_close_ int lock = -1;

    return machine_lacks_address(node->options.endpoint) &&
           lock_data(node->task, node->options.data_directory, false, &lock) == 0;
}

/* D-Bus is preferred, because root needs no certificate there. If the node is not on the bus, root
 * has a certificate for TCP. */
int new_node_call(const struct new_node *node, const char *own_directory, Request *request,
                  Response **ret) {
    bool uses_bus = !own_directory || new_node_is_on_bus(node);
    struct transport *transport;
    int r;

    if (!uses_bus && endpoint_is_of_other_machine(node))
        return failure_set(&node->task->failure, ERROR_UNAVAILABLE,
                           "%s is not running here, and %s is not an address of this machine.",
                           node->task->name, node->options.endpoint);
    if (own_directory)
        new_authority_take_local(own_directory);
    transport = uses_bus ? transport_bus_new("system", node->task->name, task_deadline(node->task))
                         : new_node_connect(node, own_directory);
    r = transport_call_checked(transport, request, ret, &node->task->failure);
    transport_free(transport);
    return r;
}

bool new_node_is_voter(const struct new_node *node) {
    _cleanup_(response_free) Response *response = ask_over_tls(node);

    /* Fall back to D-Bus. The certificate in the node's directory may have expired, because renewed
     * ones are kept with the node's data. */
    if (!response)
        response = ask_over_bus(node);
    return response && strcmp(response->status->self->name, node->task->name) == 0 &&
           response->status->self->role == RAFTKV__V1__ROLE__ROLE_VOTER &&
           *response->status->self->leader;
}

/* Whether the node is running with its NAME.conf. A node that was started before that file was
 * written has not read it. */
static bool is_running_with_file(const struct new_node *node) {
    _cleanup_(response_free) Response *response = node->survey.has_file ? ask_over_tls(node) : NULL;

    return response || (node->survey.data != DATA_NONE && new_node_is_on_bus(node));
}

static bool is_roots(const char *path) {
    struct stat status;

    return lstat(path, &status) == 0 && status.st_uid == 0;
}

bool new_node_create_data_directory(const struct new_node *node) {
    _cleanup_free_ char *path = xasprintf(CONFIG_DATA_DIRECTORY "/%s", node->task->name);

    if (geteuid() != 0 || strcmp(node->options.data_directory, path) != 0)
        return false;
    if (mkdir(CONFIG_DATA_DIRECTORY, 0755) == 0 && chmod(CONFIG_DATA_DIRECTORY, 0755) == 0)
        (void)sync_directory_at(AT_FDCWD, CONFIG_DATA_DIRECTORY "/..");
    /* Below another user's directory, raftkvd creates it as that user. */
    if (is_roots(CONFIG_DATA_DIRECTORY "/.") && mkdir(path, 0700) == 0)
        (void)sync_directory_at(AT_FDCWD, CONFIG_DATA_DIRECTORY);
    return is_roots(path);
}

/* Lets the user raftkv start the node too. The directory stays root's, because a node that root
 * starts would otherwise switch to that user, and could not take part in a rotation. A directory
 * that a node has used is left alone. */
static int provide_data_directory(const struct new_node *node) {
    const char *path = node->options.data_directory;
    _cleanup_free_ char *identity = xasprintf("%s/" DIRECTORY_IDENTITY, path);
    bool is_restored = node->task->command == SETUP_RESTORE && (node->plan.steps & STEP_WRITE_DATA);

    if ((path_exists(identity) && !is_restored) || !new_node_create_data_directory(node) ||
        !getgrnam(DAEMON_GROUP))
        return 0;
    return program_run(node->task, (const char *[]){"chgrp", "-R", DAEMON_GROUP, path, NULL}, NULL)
               ?: program_run(node->task, (const char *[]){"chmod", "-R", "g=u", path, NULL}, NULL);
}

int new_node_start(struct new_node *node) {
    struct task *task = node->task;
    _cleanup_free_ char *unit = xasprintf("raftkv@%s.service", task->name);
    _cleanup_free_ char *home = tls_directory_in_home(OWN_ENVIRONMENT);
    int r;

    local_admin_name_machine(home);
    /* Restart a node that is in no cluster yet, because it has not read the new files. */
    r = unit_enable_and_start(unit, node->survey.data == DATA_NONE, &task->failure);
    if (r == 0)
        task_report(task, "Enabled and started %s.", unit);
    if (r != ERROR_NOT_FOUND)
        return r;
    if (is_running_with_file(node))
        return 0;
    task_report(task, "The node was not started, because %s", task->failure.message);
    task->awaits = xasprintf("raftkvd %s", task->name);
    return provide_data_directory(node);
}

/* ---- the plan ---- */

int new_node_decide(struct new_node *node, int examined) {
    node->plan = plan_make(node->task->command, &node->survey);
    /* If a port or file is taken, a hazard may explain why. Any other error is about the arguments,
     * and is returned unchanged. */
    if (examined == ERROR_ALREADY_EXISTS)
        return task_refuse(node->task, node->plan.hazards) ?: examined;
    return examined ?: task_check(node->task, node->plan.hazards);
}

/* ---- the configuration ---- */

/* Whether `listener` equals `address`, or is the wildcard address with the same port. */
static bool covers(const char *listener, const char *address) {
    return strcmp(listener, address) == 0 || strcmp(listener, strchr(address, ':')) == 0;
}

static bool listens_at(const struct local_node *other, const char *address) {
    char listener[ADDRESS_MAX + 1];

    for (const char *rest = other->listen_clients; address_list_next(&rest, listener);)
        if (covers(listener, address) || covers(address, listener))
            return true;
    return false;
}

/* Fails if another node of this machine is configured for `address`. A stopped node counts if it is
 * enabled, because it would compete for the port at the next boot. A removed node does not count,
 * because it would not start. */
static int check_other_nodes(struct task *task, const char *address) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++) {
        _cleanup_free_ char *unit = xasprintf("raftkv@%s.service", nodes[i].name);

        if (!listens_at(&nodes[i], address) || local_node_is_removed(&nodes[i]))
            continue;
        if (machine_port_is_taken(address) || unit_is_enabled(unit))
            return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                               "%s is in use by node %s. If that node was created by mistake, "
                               "delete it with \"raftkvctl leave --name=%s --force\". Otherwise "
                               "choose another port with --port=.",
                               address, nodes[i].name, nodes[i].name);
    }
    return 0;
}

static int check_ports(struct new_node *node) {
    _cleanup_free_ char *list = xstrdup(node->addresses.listeners), *waiting = NULL;
    char *rest = list, *address;

    while ((address = endpoint_next(&rest))) {
        bool is_default =
            covers(address, ENDPOINT_DEFAULT) || covers(address, DEFAULT_PEER_ADDRESS);
        int r = check_other_nodes(node->task, address);

        if (r != 0)
            return r;
        if (!machine_port_is_taken(address))
            continue;
        if (!waiting)
            waiting = new_node_find_waiting();
        if (!is_default || !waiting)
            return failure_set(&node->task->failure, ERROR_ALREADY_EXISTS,
                               "%s is in use. Stop the program that listens there, or choose "
                               "another port with --port=, --etcd-port= or --metrics-port=.",
                               address);
        if (strcmp(waiting, node->task->name) != 0)
            return failure_set(&node->task->failure, ERROR_ALREADY_EXISTS,
                               "%s is in use by node %s, which is in no cluster. Stop it first.",
                               address, waiting);
    }
    return 0;
}

static int check_file_agrees(struct new_node *node, const char *member) {
    bool has_addresses =
        arguments_have_any(node->task->arguments, OPTIONS(OPTION_ADDRESS, OPTION_PORT,
                                                          OPTION_ETCD_PORT, OPTION_METRICS_PORT));
    _cleanup_(node_addresses_deinit) struct node_addresses wanted = {0};
    struct task *task = node->task;
    uint64_t lifetime_ms = task->arguments->lifetime_ms;
    int r = has_addresses ? node_addresses_choose(task, member, &wanted) : 0;

    if (r != 0)
        return r;
    if (node_addresses_are_in(&wanted, &node->options) &&
        (!task->arguments->addresses ||
         address_list_covers(node->options.peer_address, wanted.peer_address)) &&
        (lifetime_ms == 0 || lifetime_ms == node->options.lifetime_ms))
        return 0;
    return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                       "%s has other settings than these options. Leave the options out, or edit "
                       "the file.",
                       node->file);
}

static void add_if_host(struct subject *identity, const char *host) {
    _cleanup_(subject_deinit) struct subject trial = {CERTIFICATE_NODE, xstrdup(identity->name),
                                                      xstrdup(host)};

    if (subject_check(&trial, NULL) == 0)
        text_join(&identity->addresses, ",", host);
}

/* Sets the identity for the node's certificate. It names every host that clients may use, including
 * the hosts in the node's earlier certificate. */
static int choose_identity(struct new_node *node) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary earlier = {0};
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_free_ char *host_name = machine_name(), *list = NULL, *current = NULL;
    struct task *task = node->task;
    char host[ADDRESS_MAX + 1], *rest, *address;
    struct failure ignored;
    unsigned port;

    subject_deinit(&node->identity);
    node->identity = (struct subject){CERTIFICATE_NODE, .name = xstrdup(task->name)};
    list = xasprintf("%s %s", node->addresses.peer_address,
                     node->addresses.listeners ? node->addresses.listeners : "");
    for (rest = list; (address = endpoint_next(&rest));)
        if (address_split(address, host, &port) == 0)
            text_join(&node->identity.addresses, ",", host);
    if (task->arguments->addresses)
        text_join(&node->identity.addresses, ",", task->arguments->addresses);
    if (!node->survey.has_file && !node->addresses.listened_hosts &&
        machine_default_address(&current, &ignored) == 0)
        text_join(&node->identity.addresses, ",", current);
    add_if_host(&node->identity, host_name);
    add_if_host(&node->identity, task->name);
    if (node->survey.has_file &&
        certificate_load(node->marker.directory, &certificate, &ignored) == 0)
        certificate_summarize(certificate, &earlier);
    if (earlier.identity.addresses)
        text_join(&node->identity.addresses, ",", earlier.identity.addresses);
    return subject_check(&node->identity, &task->failure);
}

int new_node_choose_addresses(struct new_node *node, const char *member) {
    int r;

    node_addresses_deinit(&node->addresses);
    node->addresses = (struct node_addresses){0};
    if (node->survey.has_file) {
        node->addresses.peer_address = xstrdup(node->options.peer_address);
        r = check_file_agrees(node, member);
    } else {
        r = node_addresses_choose(node->task, member, &node->addresses);
        if (r == 0)
            r = check_ports(node);
    }
    return r != 0 ? r : choose_identity(node);
}

static int create_file(struct new_node *node, const char *shared) {
    struct task *task = node->task;
    _cleanup_free_ char *name = xasprintf("%s.conf", task->name);
    _cleanup_free_ char *settings =
        xasprintf("# You may edit this file; see raftkv.conf(5).\n"
                  "[Node]\n%sRepair=empty\n\n[TLS]\nRequired=yes\nSigningDirectory=%s\n%s",
                  node->addresses.settings, authority_directory(task->arguments), shared ?: "");
    int r = task_write_configuration(task, CONFIG_DIRECTORY, name, settings);

    if (r != 0)
        return r;
    task_report(task, "Wrote %s. Other nodes reach this one at %s.", node->file,
                node->addresses.peer_address);
    return 0;
}

/* Appends the shared settings to NAME.conf. The file is changed in place, because it may be a link,
 * or have an owner and a mode of its own. */
static int extend_file(struct new_node *node, const char *shared) {
    _cleanup_close_ int fd = open(node->file, O_WRONLY | O_APPEND | O_CLOEXEC);
    off_t size = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);
    int r;

    if (size < 0)
        return task_fail_errno(node->task, node->file);
    r = fd_write(fd, (struct bytes){(const uint8_t *)shared, strlen(shared)})
            ?: (fsync(fd) < 0 ? -errno : 0);
    if (r == 0)
        return 0;
    /* Remove the appended text after an error. A truncated value could look valid, and text whose
     * sync has failed may be only in memory. */
    if (ftruncate(fd, size) == 0)
        errno = -r;
    return task_fail_errno(node->task, node->file);
}

int new_node_configure(struct new_node *node, const struct inheritance *inheritance) {
    _cleanup_(inherited_options_deinit) struct inherited_options inherited = {0};
    _cleanup_free_ char *shared = NULL;
    struct task *task = node->task;
    int r = origin_save(node);

    if (r != 0)
        return r;
    if (node->survey.has_file && !node->options.renews_certificate)
        warning("Node %s does not use the CA in %s, so it cannot invite or renew, and ignores the "
                "CRL there. Set SigningDirectory= in %s, and restart the node.",
                task->name, authority_directory(task->arguments), node->file);
    shared_options_inherit(task->name, node->file, inheritance, &inherited);
    if (inherited.lines)
        shared = xasprintf("\n# The cluster's shared settings. Files in " CONFIG_COMMON_DIRECTORY
                           " override them.\n%s",
                           inherited.lines);
    if (!node->survey.has_file)
        r = create_file(node, shared);
    else if (shared)
        r = extend_file(node, shared);
    if (r != 0)
        return r;
    if (inheritance->settings && inherited.copied)
        notice("Copied the cluster's settings: %s.", inherited.copied);
    if (inheritance->settings && inherited.differing)
        warning("The %s has %s, but this node keeps other values. \"raftkvd --check-config %s\" "
                "shows them.",
                task->command == SETUP_JOIN ? "cluster" : "backup", inherited.differing,
                task->name);
    return setup_options_load(&node->options, task->name, node->file, false, &task->failure);
}
