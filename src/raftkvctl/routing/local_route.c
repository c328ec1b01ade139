/*
 * When root runs raftkvctl on a node's machine, raftkvctl can sign an administrator's certificate
 * for itself, in memory. Two rules limit the use of this certificate:
 *
 * - raftkvctl prefers D-Bus to signing a certificate for root. D-Bus needs no raftkv user, and so
 *   still works after the user admin has been removed.
 * - raftkvctl uses the certificate that it has signed for root only with members of the machine's
 *   own cluster, because an unrelated node may have no TLS. It recognizes the members by their
 *   addresses, which are saved on the machine. If an endpoint is not among those, raftkvctl opens
 *   an extra connection to find out whether a member runs there.
 */
#include "raftkvctl/routing/local_route.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "base/address.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/environment.h"
#include "cluster/saved_endpoints.h"
#include "config/parser.h"
#include "library/internal.h"
#include "raftkvctl/core/invocation.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/routing/local_admin.h"
#include "tls/certificates/files.h"
#include "tls/renewal.h"
#include "tls/user.h"

#define BUS "system"

enum { MEMBER_PROBE_MS = 5000 }; /* long, so that a slow member is not taken for a foreign server */

static void replace(char **field, char *value) {
    free(*field);
    *field = value;
}

/* ---- what the files say ---- */

static unsigned split(const char *address, char ret_host[static ADDRESS_MAX + 1]) {
    unsigned port;

    check(address_split(address, ret_host, &port) == 0);
    return port;
}

static bool covers_default(const char *address) {
    char host[ADDRESS_MAX + 1];

    if (split(address, host) != ENDPOINT_DEFAULT_PORT)
        return false;
    return address_is_wildcard(address) || host_is_localhost(host) ||
           strcmp(address, ENDPOINT_DEFAULT) == 0;
}

static bool listens_at_default(const struct local_node *node) {
    char address[ADDRESS_MAX + 1];

    for (const char *rest = node->listen_clients; address_list_next(&rest, address);)
        if (covers_default(address))
            return true;
    return false;
}

/* Returns how likely the node is to own the default endpoint, from 0 to 2. A node whose
 * configuration file has an error ranks lower, because the address that was read from that file may
 * be wrong. */
static int rank(const struct local_node *node) {
    if (!listens_at_default(node))
        return 0;
    return node->error.code == ERROR_OK ? 2 : 1;
}

static bool can_access(const char *directory, const char *name, int mode) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    return access(path, mode) == 0;
}

/* Whether the caller is root, and the certificate in `directory` has expired. For other users, the
 * command still uses an expired certificate, because they get a clearer error over TCP than over
 * D-Bus. */
static bool is_expired_and_of_root(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    return geteuid() == 0 && certificate_load(directory, &certificate, &ignored) == 0 &&
           certificate_seconds(X509_get0_notAfter(certificate)) <= time(NULL);
}

static bool user_has_tls_files_for(const struct route *route, const struct local_node *node) {
    _cleanup_free_ char *directory = tls_directory_of_user(&route->login.tls);

    if (!directory)
        return node->allows_plain;
    if (can_access(directory, "tls.crt", F_OK))
        return can_access(directory, "tls.key", R_OK) && !is_expired_and_of_root(directory) &&
               !local_admin_find_defect(directory);
    return !node->requires_certificate;
}

static char *describe_nodes(const struct local_node *nodes, size_t count) {
    _cleanup_free_ char *list = xstrdup("");

    for (size_t i = 0; i < count; i++) {
        _cleanup_free_ char *start = list;
        _cleanup_free_ char *endpoint = local_node_endpoint(&nodes[i]);

        list = xasprintf("%s%s%s (%s)", start, i > 0 ? ", " : "", nodes[i].name,
                         nodes[i].error.code == ERROR_OK ? endpoint : nodes[i].error.message);
    }
    return xasprintf("Choose a node with --endpoints=. This machine has: %s.", list);
}

/* ---- what answers ---- */

static bool default_port_is_closed(void) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(ENDPOINT_DEFAULT_PORT),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval limit = {.tv_sec = TRANSPORT_PROBE_MS / 1000};
    _cleanup_close_ int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    return fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
           connect(fd, (const struct sockaddr *)&address, sizeof address) < 0 &&
           errno == ECONNREFUSED;
}

/* Whether a probe of the default endpoint is rejected, or fails before its timeout. A node that is
 * only slow or busy does not count. */
static bool default_refuses(const struct route *route) {
    uint64_t deadline = transport_now() + TRANSPORT_PROBE_MS;
    int r = transport_probe(transport_tcp_new_local(ENDPOINT_DEFAULT, route->login.tls, 0), NULL);

    return r == ERROR_UNAUTHENTICATED || (r < 0 && transport_left(deadline) > 0);
}

enum verdict { ACCEPTED, REFUSED, UNDECIDED };

/* Asks whether the route's certificate is an administrator's. A connection that fails within half
 * of the timeout counts as REFUSED. */
static enum verdict check_administrator(const struct route *route, uint32_t timeout_ms) {
    Raftkv__V1__WhoAmIRequest body = RAFTKV__V1__WHO_AM_IREQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct transport *transport = route_connect(route, MIN(timeout_ms, TRANSPORT_PROBE_MS));
    uint64_t deadline = transport_now() + MIN(timeout_ms, TRANSPORT_PROBE_MS) / 2;
    struct failure ignored;
    int r = transport_call_checked(transport, REQUEST_OF(WHO_AM_I, who_am_i, &body), &response,
                                   &ignored);

    transport_free(transport);
    if (r == 0)
        return response->who_am_i->administers ? ACCEPTED : REFUSED;
    return r == ERROR_UNAUTHENTICATED || (r < 0 && transport_left(deadline) > 0) ? REFUSED
                                                                                 : UNDECIDED;
}

/* Whether one of the route's endpoints has a certificate from this machine's CA. The test sends no
 * password. */
static bool answers_as_member(const struct route *route, const struct local_node *node,
                              uint32_t timeout_ms) {
    _cleanup_(route_deinit) struct route trial = {.endpoints = xstrdup(route->endpoints),
                                                  .login.accepts_replaced = true};
    struct transport *transport = route_connect(&trial, MIN(timeout_ms, MEMBER_PROBE_MS));
    struct failure ignored;
    int r;

    local_admin_enable(&trial.login, node->name);
    r = transport_get_status(transport, false, NULL, &ignored);
    transport_free(transport);
    return r == 0;
}

/* Whether the default endpoint leads to `node` itself, or to a node that is in no cluster, such as
 * one that was started by mistake. */
static bool default_is_of_no_other_cluster(const struct route *route,
                                           const struct local_node *node) {
    _cleanup_(response_free) Response *response = NULL;
    int r =
        transport_probe(transport_tcp_new_local(ENDPOINT_DEFAULT, route->login.tls, 0), &response);

    return r == 0 && response->status->self &&
           (strcmp(response->status->self->name, node->name) == 0 ||
            response->status->self->cluster_id == 0);
}

/* ---- whose the default endpoint is ---- */

static void write_note(const char *directory) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct failure ignored; /* without a writable home, the note is not saved */

    buffer_append_text(&text, ENDPOINT_DEFAULT "\n");
    if (certificate_directory_create(directory, CERTIFICATE_USER, &ignored) == 0)
        (void)file_replace(directory, LOCAL_NOTE_FILE, 0600, &text, &ignored);
}

/*
 * Whether the default endpoint belongs to a server other than `node`, the machine's only configured
 * node. That other server may be down now. A tunnel or a node started with --config= leaves no
 * trace on the machine, so this function saves a note whenever it finds one running.
 *
 * `node` itself may still listen at the default endpoint, if its configuration file has just been
 * changed. The result is then true, but no note is saved.
 */
static bool default_is_taken(struct route *route, const struct local_node *node) {
    _cleanup_free_ char *directory = user_state_directory(), *other = local_node_without_file();
    _cleanup_free_ char *endpoint = local_node_endpoint(node);

    if (other) {
        replace(&route->origin,
                xasprintf("Node %s has no file in " CONFIG_DIRECTORY ", so it is expected "
                          "there. For node %s, use --endpoints=%s.",
                          other, node->name, endpoint));
        return true;
    }
    if (directory && can_access(directory, LOCAL_NOTE_FILE, F_OK)) {
        replace(&route->origin,
                xasprintf("Earlier commands went there. For node %s, which may be in another "
                          "cluster, use --endpoints=%s or remove %s/" LOCAL_NOTE_FILE ".",
                          node->name, endpoint, directory));
        return true;
    }
    if (default_port_is_closed())
        return false;
    if (directory && !default_is_of_no_other_cluster(route, node))
        write_note(directory);
    return true;
}

/* ---- the choice ---- */

/* Returns the node with the rank `best_rank` that is on D-Bus, or NULL unless there is exactly one.
 * Several nodes may be configured for the default endpoint, but only one can be running there. */
static const struct local_node *find_running(const struct local_node *nodes, size_t count,
                                             int best_rank) {
    const struct local_node *running = NULL;

    for (size_t i = 0; i < count; i++) {
        if (rank(&nodes[i]) != best_rank || nodes[i].is_rehearsal)
            continue;
        if (bus_probe(BUS, nodes[i].name, BUS_PROBE_MS) == BUS_ABSENT)
            continue;
        if (running)
            return NULL;
        running = &nodes[i];
    }
    return running;
}

/* Returns the node that listens at the default endpoint, or else the machine's only node. Returns
 * NULL if there is no such node. */
static const struct local_node *choose_node(const struct local_node *nodes, size_t count) {
    const struct local_node *chosen = NULL;
    int best = -1;

    for (size_t i = 0; i < count; i++) {
        if (rank(&nodes[i]) < best)
            continue;
        chosen = rank(&nodes[i]) > best ? &nodes[i] : NULL;
        best = rank(&nodes[i]);
    }
    if (count == 1 || best <= 0)
        return chosen;
    if (chosen && chosen->error.code == ERROR_OK)
        return chosen;
    /* The configuration files do not show which node has the default endpoint. If that port is
     * closed, choose no node. Being on D-Bus would prove nothing then, because a node that listens
     * elsewhere is on D-Bus too. */
    if (default_port_is_closed())
        return NULL;
    return chosen ?: find_running(nodes, count, best);
}

/* Returns the path (malloc'd) of the file with the members' saved addresses, or NULL. Only a
 * certificate from init or join gets such a file, because its CA belongs to one cluster. With any
 * other CA, a saved address could lead to another cluster. */
static char *find_members_file(const struct route *route) {
    _cleanup_free_ char *directory = tls_directory_of_user(&route->login.tls);
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    if (!directory || certificate_load(directory, &certificate, &ignored) != 0 ||
        !certificate_terms(certificate, 0).renewable || certificate_is_of_node(certificate))
        return NULL;
    return xasprintf("%s/" SAVED_MEMBERS_FILE, directory);
}

static char *members_file_of(const struct local_node *node) {
    return xasprintf(CONFIG_DIRECTORY "/%s/" SAVED_MEMBERS_FILE, node->name);
}

/* Adds the members' addresses that are saved in the caller's file `path` to *list. If that file has
 * not been written yet, uses the file that join has saved in the node's directory. */
static void add_saved_members(char **list, const char *path, const struct local_node *node) {
    _cleanup_free_ char *of_node = members_file_of(node);
    _cleanup_free_ char *members =
        (path ? saved_members_read(path) : NULL) ?: saved_members_read(of_node);

    endpoint_list_merge(list, members);
}

char *local_node_addresses(const struct local_node *node, bool members) {
    _cleanup_free_ char *path = members ? find_members_file(&(struct route){0}) : NULL;
    char *list = local_node_endpoint(node);

    endpoint_list_merge(&list, node->listen_clients);
    if (members)
        add_saved_members(&list, path, node);
    return list;
}

/* Whether the user or the unit has chosen TLS files. If so, the command must use those files, and
 * not D-Bus or a temporary certificate for root. */
static bool has_chosen_tls(const struct route *route) {
    return tls_choice_is_made(&route->login.tls) || tls_directory_of_unit(OWN_ENVIRONMENT);
}

/* Whether a restore has replaced the node's cluster. D-Bus would still reach that node, whereas TCP
 * leads to the new cluster, or to an error that explains the refusal. */
static bool is_in_replaced_cluster(const struct local_node *node) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", node->name), *paths = NULL;
    struct replaced_places places = {0};

    if (!replaced_files_exist(&places))
        return false;
    places.authority = replaced_authority_in(directory);
    paths = replaced_files_find(&places, local_node_cluster_id(node));
    return paths;
}

/* Whether to reach the node over D-Bus instead of TCP. D-Bus is the first choice, because root
 * needs no user there, but it cannot fail over to another member. */
static bool prefers_bus(const struct arguments *arguments, const struct route *route,
                        const struct local_node *node) {
    enum bus_presence presence = bus_probe(BUS, node->name, BUS_PROBE_MS);
    bool serves = presence == BUS_READY || (presence == BUS_LEADERLESS && arguments->stale);

    if (presence == BUS_ABSENT || (route->login.certify && is_in_replaced_cluster(node)))
        return false;
    if (!route->login.certify || !(arguments->flags & COMMAND_ANY_MEMBER))
        return true;
    if (!serves)
        return check_administrator(route, arguments->timeout_ms) == REFUSED;
    return !(arguments->flags & COMMAND_KEEPS_RUNNING) ||
           check_administrator(route, arguments->timeout_ms) != ACCEPTED;
}

/* Chooses how to authenticate a caller who lacks the TLS files that the node requires: with a
 * temporary certificate, or over D-Bus. */
static void choose_identity(const struct arguments *arguments, struct route *route,
                            const struct local_node *node) {
    bool needs_tcp = arguments->flags & COMMAND_NEEDS_TCP;

    /* If the CA does not come from init or join, sign with it only as a last resort, because its
     * cluster may have no user admin. */
    if (local_admin_is_available() || (geteuid() == 0 && needs_tcp && !route->login.user))
        local_admin_enable(&route->login, node->name);
    if (needs_tcp || route->login.user || !prefers_bus(arguments, route, node))
        return;
    route->bus = BUS;
    route->node = xstrdup(node->name);
}

/* Whether the route can keep the default endpoint. `node` must be configured to listen there. */
static bool default_will_do(const struct route *route, const struct local_node *node,
                            bool lacks_files) {
    if (!node->has_tls || (!lacks_files && strcmp(node->advertise_clients, ENDPOINT_DEFAULT) == 0))
        return true;
    /* The node may still be running without TLS, because it uses a newly added certificate only
     * after a restart. Probe the node to find out. A node from init or join needs no probe, because
     * it always has TLS. */
    return !(lacks_files && local_admin_is_available()) && !default_refuses(route);
}

static void route_to(const struct arguments *arguments, struct route *route,
                     const struct local_node *node) {
    bool lacks_files = node->has_tls && !user_has_tls_files_for(route, node);
    bool keeps_default = listens_at_default(node) && default_will_do(route, node, lacks_files);

    replace(&route->origin, xasprintf("The node is configured in " CONFIG_DIRECTORY "/%s.conf; see "
                                      "\"systemctl status raftkv@%s\".",
                                      node->name, node->name));
    if (local_node_is_removed(node))
        replace(&route->origin, xstrdup(ORIGIN_REMOVED));
    if (!keeps_default)
        replace(&route->endpoints, local_node_endpoint(node));
    if (lacks_files && local_admin_is_available())
        route->members_file = members_file_of(node);
    else if (node->has_tls && !lacks_files && !node->is_rehearsal)
        route->members_file = find_members_file(route);
    if (route->members_file && (arguments->flags & COMMAND_ANY_MEMBER))
        add_saved_members(&route->endpoints, route->members_file, node);
    if (lacks_files && !keeps_default && !has_chosen_tls(route))
        choose_identity(arguments, route, node);
}

/* Returns the name (malloc'd) of a member whose NAME.conf is gone, or NULL. Only members from init
 * or join count, because other nodes may never have had that file. */
static char *find_member_that_lost_its_file(void) {
    _cleanup_free_ char *name = local_node_without_file();
    _cleanup_free_ char *directory = name ? xasprintf(CONFIG_DIRECTORY "/%s", name) : NULL;

    return directory && tls_is_renewable(directory) ? TAKE(name) : NULL;
}

/* Lists the machine's nodes. A member whose NAME.conf is gone is included as long as it runs. */
static size_t list_nodes(struct local_node **ret) {
    _cleanup_free_ char *name = find_member_that_lost_its_file();

    if (name && bus_probe(BUS, name, BUS_PROBE_MS) != BUS_ABSENT)
        return local_nodes_list_with(name, ret);
    return local_nodes_list(ret);
}

static char *describe_lost_file(void) {
    _cleanup_free_ char *name = find_member_that_lost_its_file();

    return name ? xasprintf("Node %s has data, but " CONFIG_DIRECTORY "/%s.conf does not exist.",
                            name, name)
                : NULL;
}

/* Lists the nodes that the command may use. Long-running and deploying commands skip the node of a
 * test restore (a rehearsal). Such a node would grant the real cluster's locks a second time, and
 * serve old files. */
static size_t list_candidates(const struct arguments *arguments, struct local_node **ret) {
    size_t count = list_nodes(ret), kept = 0;

    for (size_t i = 0; i < count; i++)
        if (!(*ret)[i].is_rehearsal ||
            !(arguments->flags & (COMMAND_KEEPS_RUNNING | COMMAND_DEPLOYS)))
            (*ret)[kept++] = (*ret)[i];
    return kept;
}

bool local_route_find(const struct arguments *arguments, struct route *route) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = list_candidates(arguments, &nodes);
    const struct local_node *node = choose_node(nodes, count);

    if (arguments->flags & COMMAND_ANY_MEMBER)
        route->login.follows_members = true;
    if (node && (listens_at_default(node) || !default_is_taken(route, node)))
        route_to(arguments, route, node);
    if (!node && nodes && count > 0) {
        replace(&route->origin, NULL);
        route->doubt = describe_nodes(nodes, count);
    } else if (node && node->error.code != ERROR_OK) {
        route->doubt = xasprintf("The configuration of node %s has an error: %s", node->name,
                                 node->error.message);
    } else {
        route->doubt = describe_lost_file();
    }
    return count > 0;
}

void local_route_certify(const struct arguments *arguments, struct route *route) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = !has_chosen_tls(route) && local_admin_is_available() ? list_nodes(&nodes) : 0;

    for (size_t i = 0; i < count && !route->login.certify; i++) {
        const struct local_node *node = &nodes[i];
        _cleanup_free_ char *members = NULL;

        if (!node->has_tls || user_has_tls_files_for(route, node))
            continue;
        members = local_node_addresses(node, true);
        if (endpoint_lists_overlap(route->endpoints, members) ||
            answers_as_member(route, node, arguments->timeout_ms))
            local_admin_enable(&route->login, node->name);
    }
}
