#include "raftkvctl/routing/former_member.h"

#include <sys/param.h>

#include "config/local_nodes.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/routing/local_admin.h"
#include "raftkvctl/transport/route.h"
#include "tls/user.h"

enum {
    CHECK_MS = 500, /* short, because each command pays it while the members are silent */
    NODES_TRIED = 4,
};

static bool acts_as_root_of_member(const struct route *route) {
    _cleanup_free_ char *directory = NULL;

    if (route->bus || route->login.user || !local_admin_is_available())
        return false;
    directory = tls_directory_of_user(&route->login.tls);
    return route->login.certify || local_admin_is_from_set_up(directory);
}

static int refuse(const char *name, struct failure *failure) {
    return failure_set(
        failure, ERROR_PERMISSION_DENIED,
        "Node %s was removed from its cluster, so root on this machine is no longer "
        "an administrator. Run \"raftkvctl leave\" to delete its files, or join again "
        "with a new invitation.",
        name);
}

/* Whether these are the members of the node's cluster, and the node is not among them. */
static bool cluster_lacks(const Raftkv__V1__MembersResponse *members,
                          const struct local_node *node) {
    for (size_t i = 0; i < members->n_members; i++)
        if (strcmp(members->members[i]->name, node->name) == 0)
            return false;
    return members->cluster_id == local_node_cluster_id(node);
}

/* Asks the cluster whether it has removed all nodes of this machine. This is a transport_guard. */
static int ask_cluster(struct transport *transport, Response **ret, struct failure *failure) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *members = NULL;
    _cleanup_free_ struct local_node *nodes = NULL;
    const size_t count = local_nodes_list(&nodes);
    int r = transport_call(transport, REQUEST_OF(MEMBERS, members, &body), &members, failure);

    if (r != 0 || members->error) {
        *ret = TAKE(members);
        return r;
    }
    for (size_t i = 0; i < count; i++)
        if (!local_node_is_removed(&nodes[i]) && !cluster_lacks(members->members, &nodes[i]))
            return 0;
    return count > 0 ? refuse(nodes[0].name, failure) : 0;
}

static bool has_leader(struct transport *transport) {
    _cleanup_(response_free) Response *status = NULL;
    struct failure ignored;

    return transport_get_status(transport, false, &status, &ignored) == 0 && status->status->self &&
           status->status->self->leader[0];
}

/* Like ask_cluster(), but never waits for a leader, and returns ERROR_NO_LEADER if it cannot tell.
 * The first to answer may be the local node, at each of its addresses, so further nodes are tried.
 */
static int ask_briefly(const struct invocation *invocation, struct failure *failure) {
    _cleanup_(response_free) Response *error = NULL;
    struct transport *transport =
        route_connect(invocation->route, MIN(invocation->arguments->timeout_ms / 4 + 1, CHECK_MS));
    bool is_led = false;
    int r;

    transport->is_strict = true;
    for (int tries = 0; !is_led && tries < NODES_TRIED; tries++) {
        if (tries > 0)
            transport_tcp_leave(transport);
        is_led = has_leader(transport);
    }
    r = is_led ? ask_cluster(transport, &error, failure) : ERROR_NO_LEADER;
    transport_free(transport);
    return !error && (r == 0 || r == ERROR_PERMISSION_DENIED) ? r : ERROR_NO_LEADER;
}

/* A node that was down, cut off or revoked has not learned of its removal, and has no leader. */
static bool may_have_missed_removal(const struct local_node *node) {
    return local_node_cluster_id(node) != 0 &&
           bus_probe("system", node->name, BUS_PROBE_MS) != BUS_READY;
}

int former_member_check(struct invocation *invocation, transport_guard **ret_guard) {
    _cleanup_free_ struct local_node *nodes = NULL;
    const size_t count = acts_as_root_of_member(invocation->route) ? local_nodes_list(&nodes) : 0;
    struct failure failure;
    bool must_ask = false;
    int r;

    *ret_guard = NULL;
    if (count == 0)
        return 0;
    for (size_t i = 0; i < count; i++) {
        if (local_node_is_removed(&nodes[i]))
            continue;
        if (!may_have_missed_removal(&nodes[i]))
            return 0;
        must_ask = true;
    }
    r = must_ask ? ask_briefly(invocation, &failure) : refuse(nodes[0].name, &failure);
    if (r == ERROR_NO_LEADER)
        *ret_guard = ask_cluster;
    return r == ERROR_PERMISSION_DENIED ? fail_with(invocation, &failure) : 0;
}
