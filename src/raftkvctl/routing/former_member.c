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

/* Whether the transport's node is in this cluster, and has a leader. */
static bool reaches_cluster(struct transport *transport, uint64_t cluster_id) {
    _cleanup_(response_free) Response *status = NULL;
    struct failure ignored;

    return transport_get_status(transport, false, &status, &ignored) == 0 && status->status->self &&
           status->status->self->cluster_id == cluster_id && status->status->self->leader[0];
}

/* The first to answer may be the local node, at each of its addresses, so further nodes are tried.
 */
static bool cluster_lacks(const struct invocation *invocation, const struct local_node *node) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *members = NULL;
    struct transport *transport =
        route_connect(invocation->route, MIN(invocation->arguments->timeout_ms / 4 + 1, CHECK_MS));
    struct failure ignored;
    bool lacks = false;

    transport->is_strict = true;
    for (int tries = 0; !lacks && tries < NODES_TRIED; tries++) {
        if (tries > 0)
            transport_tcp_leave(transport);
        lacks = reaches_cluster(transport, local_node_cluster_id(node));
    }
    lacks = lacks && transport_call_checked(transport, REQUEST_OF(MEMBERS, members, &body),
                                            &members, &ignored) == 0;
    transport_free(transport);
    for (size_t i = 0; lacks && i < members->members->n_members; i++)
        lacks = strcmp(members->members->members[i]->name, node->name) != 0;
    return lacks;
}

/* A node that was down, cut off or revoked has not learned of its removal, and has no leader. */
static bool is_removed(const struct invocation *invocation, const struct local_node *node) {
    if (local_node_is_removed(node))
        return true;
    return local_node_cluster_id(node) != 0 &&
           bus_probe("system", node->name, BUS_PROBE_MS) != BUS_READY &&
           cluster_lacks(invocation, node);
}

int former_member_check(struct invocation *invocation) {
    _cleanup_free_ struct local_node *nodes = NULL;
    struct failure failure;
    size_t count;

    if (!acts_as_root_of_member(invocation->route))
        return 0;
    count = local_nodes_list(&nodes);
    for (size_t i = 0; i < count; i++)
        if (!is_removed(invocation, &nodes[i]))
            return 0;
    if (count == 0)
        return 0;
    failure_set(&failure, ERROR_PERMISSION_DENIED,
                "Node %s was removed from its cluster, so root on this machine is no longer "
                "an administrator. Run \"raftkvctl leave\" to delete its files, or join again with "
                "a new invitation.",
                nodes[0].name);
    return fail_with(invocation, &failure);
}
