#include "raftkvctl/routing/unit_route.h"

#include <sys/stat.h>

#include "cluster/saved_endpoints.h"
#include "raftkvctl/routing/local_route.h"
#include "raftkvctl/routing/routing.h"

static bool is_same_directory(const char *first, const char *second) {
    struct stat a, b;

    return first && second && stat(first, &a) == 0 && stat(second, &b) == 0 &&
           a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* Whether the endpoints lead to the cluster of a node on this machine. If they come from the
 * default settings (`is_default`), that is assumed without a comparison, because host names cannot
 * be compared reliably. */
static bool leads_to_node(const char *endpoints, bool is_default) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++) {
        _cleanup_free_ char *members = NULL;

        if (nodes[i].is_rehearsal)
            continue;
        members = local_node_addresses(&nodes[i], true);
        if (is_default || endpoint_lists_overlap(endpoints, members))
            return true;
    }
    return false;
}

static bool is_default_directory(char *const *environment, const char *directory) {
    _cleanup_free_ char *home = tls_home(environment);
    _cleanup_free_ char *usual = home ? xasprintf("%s/.config/raftkv", home) : NULL;

    return is_same_directory(usual, directory);
}

bool unit_route_uses(char *const *environment, const char *directory, bool of_node) {
    _cleanup_(route_deinit) struct route route = {0};
    _cleanup_free_ char *tls = NULL;
    bool is_default;

    route_predict(environment, &route);
    if (of_node && !route.endpoints)
        return true;
    tls = tls_directory_of_user(&route.login.tls);
    if (tls || tls_choice_is_made(&route.login.tls))
        return is_same_directory(tls, directory);
    /* The unit has no certificate yet. Its raftkvctl would use the certificate that root is going
     * to get, or sign a temporary certificate with the node's CA. */
    is_default = !route.config && (!route.endpoints || route.endpoints_file);
    if (is_default && directory && (of_node || is_default_directory(environment, directory)))
        return true;
    return of_node && leads_to_node(route.endpoints, is_default);
}
