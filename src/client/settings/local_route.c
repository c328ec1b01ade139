#include "client/settings/local_route.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "base/address.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/environment.h"
#include "base/saved_endpoints.h"
#include "client/core/invocation.h"
#include "client/dbus/bus.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "tls/certificates/files.h"
#include "tls/certificates/signer.h"
#include "tls/user.h"

#define NOTE_FILE "default-endpoint"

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

/* The node of the default endpoint, or else the only one. NULL if there is no such node. */
static const struct local_node *choose_node(const struct local_node *nodes, size_t count) {
    const struct local_node *chosen = NULL;

    if (count == 1)
        return nodes[0].is_readable ? nodes : NULL;
    for (size_t i = 0; i < count; i++) {
        if (!listens_at_default(&nodes[i]))
            continue;
        if (chosen)
            return NULL;
        chosen = &nodes[i];
    }
    return chosen;
}

/* A certificate is valid for the advertised address, but maybe not for any other. */
static char *endpoint_of(const struct local_node *node) {
    const char *list = node->listen_clients;
    char first[ADDRESS_MAX + 1], host[ADDRESS_MAX + 1];

    if (node->has_tls)
        return xstrdup(node->advertise_clients);
    check(address_list_next(&list, first));
    if (address_is_wildcard(first))
        return xasprintf("localhost:%u", split(first, host));
    return xstrdup(first);
}

static bool can_access(const char *directory, const char *name, int mode) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    return access(path, mode) == 0;
}

/* Other users get a clearer error over TCP than over D-Bus. */
static bool is_expired_and_of_root(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    return geteuid() == 0 && certificate_load(directory, &certificate, &ignored) == 0 &&
           X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0;
}

static bool user_has_tls_files_for(const struct local_node *node) {
    _cleanup_free_ char *directory = tls_directory_of_user();

    if (!directory)
        return node->allows_plain;
    if (can_access(directory, "tls.crt", F_OK))
        return can_access(directory, "tls.key", R_OK) && !is_expired_and_of_root(directory);
    return !node->requires_certificate;
}

static char *describe_nodes(const struct local_node *nodes, size_t count) {
    _cleanup_free_ char *list = xstrdup("");

    for (size_t i = 0; i < count; i++) {
        _cleanup_free_ char *start = list;
        _cleanup_free_ char *endpoint = nodes[i].is_readable ? endpoint_of(&nodes[i]) : NULL;

        list = xasprintf("%s%s%s (%s)", start, i > 0 ? ", " : "", nodes[i].name,
                         endpoint ? endpoint : "its configuration is invalid or unreadable");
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

/* A node that is only slow or busy has not refused. */
static bool default_refuses(void) {
    static const char *const endpoint = ENDPOINT_DEFAULT;
    uint64_t deadline = transport_now() + TRANSPORT_PROBE_MS;
    int r = transport_probe(transport_tcp_new(&endpoint, 1, 0), NULL);

    return r == ERROR_UNAUTHENTICATED || (r < 0 && transport_left(deadline) > 0);
}

static bool is_on_bus(const struct local_node *node) {
    return transport_probe(transport_bus_new(LOCAL_ROUTE_BUS, node->name, 0), NULL) >= 0;
}

static bool answers_at_default(const struct local_node *node) {
    static const char *const endpoint = ENDPOINT_DEFAULT;
    _cleanup_(response_free) Response *response = NULL;
    int r = transport_probe(transport_tcp_new(&endpoint, 1, 0), &response);

    return r == 0 && response->status->self &&
           strcmp(response->status->self->name, node->name) == 0;
}

/* ---- whose the default endpoint is ---- */

/* The directory of the user's NOTE_FILE, or NULL. */
static char *note_directory(void) {
    const char *base = environment_value("XDG_STATE_HOME");
    _cleanup_free_ char *home = home_directory();

    if (base)
        return xasprintf("%s/raftkv", base);
    return home ? xasprintf("%s/.local/state/raftkv", home) : NULL;
}

static void write_note(const char *directory) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct failure ignored; /* a user without a writable home has no note */

    buffer_append_text(&text, ENDPOINT_DEFAULT "\n");
    if (certificate_directory_create(directory, CERTIFICATE_USER, &ignored) == 0)
        file_replace(directory, NOTE_FILE, 0600, &text, &ignored);
}

/*
 * Whether the default endpoint belongs to something other than the machine's only configured node,
 * even if that is down now. A tunnel or a node with --config= leaves no trace, so this takes a note
 * when it sees one. The node itself may still listen there, if its file has just been changed.
 */
static bool default_is_taken(const struct local_node *node, char **ret_origin) {
    _cleanup_free_ char *directory = note_directory(), *other = local_node_without_file();
    _cleanup_free_ char *endpoint = endpoint_of(node);

    if (other) {
        *ret_origin = xasprintf("Node %s has no file in " CONFIG_DIRECTORY ", so it is expected "
                                "there. For node %s, use --endpoints=%s.",
                                other, node->name, endpoint);
        return true;
    }
    if (directory && can_access(directory, NOTE_FILE, F_OK)) {
        *ret_origin = xasprintf("Earlier commands went there. For node %s, which may be in another "
                                "cluster, use --endpoints=%s or remove %s/" NOTE_FILE ".",
                                node->name, endpoint, directory);
        return true;
    }
    if (default_port_is_closed())
        return false;
    if (directory && !answers_at_default(node))
        write_note(directory);
    return true;
}

/* ---- the choice ---- */

/* Only a certificate from init or join has a CA that belongs to one cluster. With any other, a
 * saved address could lead to another cluster. */
static char *find_members_file(void) {
    _cleanup_free_ char *directory = tls_directory_of_user();
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    if (!directory || certificate_load(directory, &certificate, &ignored) != 0 ||
        !certificate_terms(certificate, 0).renewable || certificate_is_of_node(certificate))
        return NULL;
    return xasprintf("%s/" SAVED_MEMBERS_FILE, directory);
}

/* Root on a node from init or join needs no certificate of its own; see local_admin.h. */
static char *find_members_file_of_root(const struct local_node *node) {
    if (geteuid() != 0 || !authority_is_shared(CONFIG_DIRECTORY "/authority"))
        return NULL;
    return xasprintf(CONFIG_DIRECTORY "/%s/" SAVED_MEMBERS_FILE, node->name);
}

static struct local_route route_to(const struct local_node *node, bool may_use_bus) {
    struct local_route route = {0};
    _cleanup_free_ char *endpoint = endpoint_of(node);
    bool lacks_files = node->has_tls && !user_has_tls_files_for(node);
    bool wants_bus = may_use_bus && lacks_files;
    bool is_default = listens_at_default(node);

    if (!is_default && default_is_taken(node, &route.origin))
        return route;
    route.origin = xasprintf("The node is configured in " CONFIG_DIRECTORY "/%s.conf; see "
                             "\"systemctl status raftkv@%s\".",
                             node->name, node->name);
    if (node->has_tls)
        route.members_file = lacks_files ? find_members_file_of_root(node) : find_members_file();
    if (is_default && (!node->has_tls || (!lacks_files && strcmp(endpoint, ENDPOINT_DEFAULT) == 0)))
        return route;
    /* A node uses a new certificate only from its next start. One from init or join always has one.
     */
    if (is_default && !(lacks_files && route.members_file) && !default_refuses())
        return route;
    if (wants_bus && is_on_bus(node))
        route.bus_node = xstrdup(node->name);
    route.endpoint = TAKE(endpoint);
    if (lacks_files)
        route.node_needing_certificate = xstrdup(node->name);
    return route;
}

struct local_route local_route_find(bool may_use_bus) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);
    const struct local_node *node = choose_node(nodes, count);

    if (node)
        return route_to(node, may_use_bus);
    return (struct local_route){.origin = nodes && count > 0 ? describe_nodes(nodes, count) : NULL};
}
