#include "raftkvctl/routing/own_target.h"

#include <netdb.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/environment.h"
#include "cluster/saved_endpoints.h"
#include "base/user_name.h"
#include "raftkvctl/routing/local_route.h"
#include "tls/certificates/files.h"

/* ---- another node ---- */

/* Resolves `address` (HOST:PORT), and adds each resulting IP address and port to *list. Loopback
 * and wildcard addresses are all added as "localhost", so that they compare equal. */
static void add_numeric(char **list, const char *address) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char host[ADDRESS_MAX + 1];
    struct addrinfo *found;
    unsigned port;

    if (address_split(address, host, &port) != 0 || getaddrinfo(host, NULL, &hints, &found) != 0)
        return;
    for (const struct addrinfo *at = found; at; at = at->ai_next) {
        _cleanup_free_ char *numeric = NULL;

        if (getnameinfo(at->ai_addr, at->ai_addrlen, host, sizeof host, NULL, 0, NI_NUMERICHOST) !=
            0)
            continue;
        numeric = xasprintf(
            "%s:%u", host_is_loopback(host) || address_is_wildcard(address) ? "localhost" : host,
            port);
        endpoint_list_add(list, numeric);
    }
    freeaddrinfo(found);
}

static char *resolve_all(const char *addresses) {
    char address[ADDRESS_MAX + 1], *list = NULL;

    while (address_list_next(&addresses, address))
        add_numeric(&list, address);
    return list;
}

static bool leads_elsewhere(const char *endpoints, const char *own) {
    _cleanup_free_ char *named = NULL, *known = NULL;

    if (!endpoints || endpoint_lists_overlap(endpoints, own))
        return false;
    named = resolve_all(endpoints);
    known = resolve_all(own);
    return !endpoint_lists_overlap(named, known);
}

static bool names_file(const struct arguments *arguments) {
    return arguments->config && strcmp(arguments->config, CONFIG_NONE) != 0;
}

/* Returns the name of an environment variable that selects endpoints other than those of `node`, or
 * NULL. selects_other_user() does the same for a variable that selects another user. */
static const char *selects_other_node(const struct arguments *arguments,
                                      const struct local_node *node) {
    _cleanup_free_ char *own = local_node_addresses(node, !(arguments->flags & COMMAND_OWN_FILES));
    _cleanup_(client_options_deinit) struct client_options settings = {0};

    if (arguments->endpoints)
        return leads_elsewhere(arguments->endpoints, own) ? "RAFTKV_ENDPOINTS" : NULL;
    if (!names_file(arguments) || client_options_load(&settings, OWN_ENVIRONMENT, arguments->config,
                                                      config_ignore_report, NULL) != 0)
        return NULL;
    if (!leads_elsewhere(settings.endpoints, own))
        return NULL;
    return arguments->cluster ? CLUSTER_VARIABLE : "RAFTKV_CONFIG";
}

/* ---- another user ---- */

static bool is_same_file(const char *path, const char *other) {
    _cleanup_free_ char *a = realpath(path, NULL), *b = other ? realpath(other, NULL) : NULL;

    return a && b && strcmp(a, b) == 0;
}

static bool is_own_configuration(const struct arguments *arguments) {
    const char *directory = arguments->tls.directory;
    _cleanup_free_ char *usual = client_options_file_of_user(OWN_ENVIRONMENT);
    _cleanup_free_ char *beside = directory ? xasprintf("%s/" CONFIG_CLIENT_FILE, directory) : NULL;

    return is_same_file(arguments->config, usual) || is_same_file(arguments->config, beside) ||
           is_same_file(arguments->config, CONFIG_DIRECTORY "/" CONFIG_CLIENT_FILE);
}

static bool is_of_other_user(const char *path) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(certificates_free) STACK_OF(X509) *chain = NULL;
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    struct failure ignored;

    if (!path || certificates_load(path, &chain, &text, &ignored) != 0 || sk_X509_num(chain) <= 0)
        return false;
    certificate_summarize(sk_X509_value(chain, 0), &summary);
    return summary.identity.kind == CERTIFICATE_USER &&
           strcmp(summary.identity.name, ADMINISTRATOR) != 0;
}

static const char *selects_other_user(const struct arguments *arguments, bool has_node) {
    const struct tls_choice *tls = &arguments->tls;
    _cleanup_free_ char *certificate =
        tls->directory ? certificate_path(tls->directory, FILE_CERTIFICATE) : NULL;

    if (names_file(arguments) && !is_own_configuration(arguments))
        return "RAFTKV_CONFIG";
    if (!has_node)
        return NULL;
    if (is_of_other_user(certificate ?: tls->certificate))
        return certificate ? "RAFTKV_TLS" : TLS_VARIABLE_CERTIFICATE;
    return NULL;
}

int own_target_check(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = access(CONFIG_DIRECTORY, W_OK) == 0 ? local_nodes_list(&nodes) : 0;
    _cleanup_free_ char *without_file = geteuid() == 0 ? local_node_without_file() : NULL;
    bool deletes = arguments->flags & COMMAND_OWN_FILES;
    const char *variable = NULL;

    if (arguments->name || (deletes && arguments->directory))
        return 0;
    if (deletes)
        variable = selects_other_user(arguments, count > 0 || without_file);
    if (!variable && count == 1)
        variable = selects_other_node(arguments, nodes);
    /* Otherwise the confirmation would name a cluster that the command may not act on. */
    if (arguments->cluster && count != 1)
        variable = CLUSTER_VARIABLE;
    if (!variable)
        return 0;
    return fail_usage(invocation,
                      "$%s selects another %s, but \"%s\" acts on this machine's own. Unset it, or "
                      "name the node with --name=%s.",
                      variable, deletes ? "node or user" : "cluster", arguments->command->name,
                      deletes ? " or a user's files with --directory=" : "");
}

int own_target_check_authority(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = access(CONFIG_DIRECTORY, W_OK) == 0 ? local_nodes_list(&nodes) : 0, others = 0;

    if (arguments->authority || count == 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        others += selects_other_node(arguments, &nodes[i]) != NULL;
    if (others < count)
        return 0;
    return fail_usage(invocation,
                      "%s selects another cluster, but \"%s\" acts on this machine's own. Run it "
                      "on a member of the cluster that you mean, or name the CA with --authority=.",
                      arguments->endpoints ?: arguments->cluster ?: arguments->config,
                      arguments->command->name);
}
