#include "raftkvctl/setup/addresses.h"

#include <arpa/inet.h>
#include <stdcountof.h>
#include <strings.h>

#include "base/address.h"
#include "base/text_join.h"
#include "raftkvctl/transport/machine.h"

#define LOOPBACK "127.0.0.1"

static char *with_port(const char *host, unsigned port) {
    return xasprintf(strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

/* ---- hosts ---- */

static int find_default_host(struct task *task, const char *member, char **ret) {
    *ret = task->defaults_to_loopback ? xstrdup("127.0.0.1")
           : member                   ? machine_address_towards(member)
                                      : NULL;
    return *ret ? 0 : machine_default_address(ret, &task->failure);
}

static int take_given_hosts(struct task *task, struct node_addresses *addresses) {
    _cleanup_free_ char *copy = xstrdup(task->arguments->addresses);
    char *rest = copy, *host;

    while ((host = endpoint_next(&rest))) {
        _cleanup_free_ char *address = with_port(host, 1);

        if (!address_valid(address) || address_is_wildcard(address))
            return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                               "\"%.80s\" is not valid for --address: use a host name or an IP "
                               "address that others can connect to, without a port.",
                               host);
        if (!addresses->advertised_host)
            addresses->advertised_host = xstrdup(host);
        if (address_is_loopback(address) || machine_locate(host) == HOST_HERE)
            text_join(&addresses->listened_hosts, " ", host);
    }
    return addresses->advertised_host ? 0
                                      : failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                                                    "--address must not be empty.");
}

static int choose_hosts(struct task *task, const char *member, struct node_addresses *addresses) {
    int r;

    if (!task->arguments->addresses) {
        r = find_default_host(task, member, &addresses->listened_hosts);
        if (r == 0)
            addresses->advertised_host = xstrdup(addresses->listened_hosts);
        return r;
    }
    r = take_given_hosts(task, addresses);
    if (r != 0 || addresses->listened_hosts)
        return r;
    /* Accept a name that resolves to loopback: Debian maps the host's own name to 127.0.1.1, while
     * other machines get its real address. That address may change, so the node listens on all
     * addresses. */
    if (machine_locate(addresses->advertised_host) == HOST_LOOPBACK)
        return 0;
    return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                       "%s is not an address of this machine. Behind NAT, add the address to "
                       "listen on: --address=%s,ADDRESS.",
                       addresses->advertised_host, addresses->advertised_host);
}

/* ---- ports ---- */

struct port {
    enum node_port kind;
    const char *name; /* the NAME in the keys ListenNAME= and AdvertiseNAME= */
    unsigned number;  /* 0: closed */
    bool on_loopback, is_advertised;
};

static struct port port_of_etcd(unsigned number) {
    return (struct port){NODE_PORT_ETCD, "Etcd", number, .on_loopback = true,
                         .is_advertised = true};
}

static struct port port_of_metrics(unsigned number) {
    return (struct port){NODE_PORT_METRICS, "Metrics", number, .on_loopback = true};
}

static void add_setting(struct node_addresses *addresses, const char *verb, const struct port *port,
                        const char *value) {
    _cleanup_free_ char *line = xasprintf("%s%s=%s\n", verb, port->name, value);

    text_join(&addresses->settings, "", line);
}

/* Returns the value of the port's Listen...= setting (malloc'd). */
static char *list_listeners(const struct node_addresses *addresses, const struct port *port) {
    _cleanup_free_ char *copy = NULL;
    bool needs_loopback = port->on_loopback;
    char *rest, *host, *list = NULL;

    if (!addresses->listened_hosts)
        return with_port("", port->number);
    copy = xstrdup(addresses->listened_hosts);
    rest = copy;
    while ((host = endpoint_next(&rest))) {
        _cleanup_free_ char *address = with_port(host, port->number);

        text_join(&list, " ", address);
        needs_loopback &= strcmp(host, LOOPBACK) != 0;
    }
    if (needs_loopback) {
        _cleanup_free_ char *address = with_port(LOOPBACK, port->number);

        text_join(&list, " ", address);
    }
    return list;
}

static void add_port(struct node_addresses *addresses, const struct port *port) {
    _cleanup_free_ char *advertised = with_port(addresses->advertised_host, port->number);
    _cleanup_free_ char *list = list_listeners(addresses, port);
    const char *listened = addresses->listened_hosts;

    add_setting(addresses, "Listen", port, list);
    if (port->is_advertised && (!listened || strcmp(addresses->advertised_host, listened) != 0))
        add_setting(addresses, "Advertise", port, advertised);
    text_join(&addresses->listeners, " ", list);
    addresses->by_port[port->kind] = TAKE(list);
}

static bool is_free(const struct node_addresses *addresses, const struct port *port) {
    _cleanup_free_ char *list = list_listeners(addresses, port);
    char address[ADDRESS_MAX + 1], host[ADDRESS_MAX + 1];
    unsigned number;

    for (const char *rest = addresses->listeners; address_list_next(&rest, address);)
        if (address_split(address, host, &number) == 0 && number == port->number)
            return false;
    for (const char *rest = list; address_list_next(&rest, address);)
        if (machine_port_is_taken(address))
            return false;
    return true;
}

/* Adds a port that the cluster's members use. If the port is taken on this machine, the function
 * only warns, because the user has not asked for that port. */
static void inherit_port(struct node_addresses *addresses, struct port port) {
    if (port.number == 0 || port.number > UINT16_MAX)
        return;
    if (!is_free(addresses, &port))
        /* Try without the loopback address, where another node of this machine may have the
         * port. */
        port.on_loopback = false;
    if (is_free(addresses, &port))
        add_port(addresses, &port);
    else
        shortfall("The cluster has port %u in Listen%s=, but here it is in "
                  "use. Choose another in the node's configuration.",
                  port.number, port.name);
}

void node_addresses_inherit(struct task *task, struct node_addresses *addresses, unsigned etcd_port,
                            unsigned metrics_port) {
    if (task->arguments->etcd_port == 0)
        inherit_port(addresses, port_of_etcd(etcd_port));
    if (task->arguments->metrics_port == 0)
        inherit_port(addresses, port_of_metrics(metrics_port));
}

int node_addresses_choose(struct task *task, const char *member, struct node_addresses *ret) {
    const struct arguments *arguments = task->arguments;
    const unsigned clients = arguments->port ?: task->default_port ?: ENDPOINT_DEFAULT_PORT;
    const struct port ports[] = {
        {NODE_PORT_CLIENTS, "Clients", clients, .on_loopback = true, .is_advertised = true},
        {NODE_PORT_PEERS, "Peers", clients + 1, .is_advertised = true},
        port_of_etcd(arguments->etcd_port),
        port_of_metrics(arguments->metrics_port),
    };
    const size_t count = countof(ports);
    _cleanup_(node_addresses_deinit) struct node_addresses chosen = {0};
    int r;

    if (clients == UINT16_MAX)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "--port must be below %d, because the next port is used for peers.",
                           UINT16_MAX);
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < i; j++)
            if (ports[i].number != 0 && ports[i].number == ports[j].number)
                return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                                   "Listen%s= and Listen%s= cannot both use port %u.",
                                   ports[j].name, ports[i].name, ports[i].number);
    r = choose_hosts(task, member, &chosen);
    if (r != 0)
        return r;
    chosen.peer_address = with_port(chosen.advertised_host, clients + 1);
    for (size_t i = 0; i < count; i++)
        if (ports[i].number != 0)
            add_port(&chosen, &ports[i]);
    *ret = chosen;
    chosen = (struct node_addresses){0};
    return 0;
}

static bool is_same_host(const char *a, const char *b) {
    struct in6_addr first, second;

    if (inet_pton(AF_INET6, a, &first) == 1 && inet_pton(AF_INET6, b, &second) == 1)
        return memcmp(&first, &second, sizeof first) == 0;
    return strcasecmp(a, b) == 0;
}

/* A wildcard in `wanted` matches any host. This accepts files from release 0.3.0, which configured
 * one of the machine's addresses instead of the wildcard. */
bool address_list_covers(const char *list, const char *wanted) {
    char url[ADDRESS_MAX + 1], host[ADDRESS_MAX + 1], wanted_host[ADDRESS_MAX + 1];
    unsigned port, wanted_port;

    if (address_split(wanted, wanted_host, &wanted_port) != 0)
        return false;
    while (address_list_next(&list, url)) {
        const char *address = address_without_scheme(url, NULL);

        if (address_split(address, host, &port) != 0 || port != wanted_port)
            continue;
        if (address_is_wildcard(address) || address_is_wildcard(wanted) ||
            is_same_host(host, wanted_host))
            return true;
    }
    return false;
}

bool node_addresses_are_in(const struct node_addresses *addresses,
                           const struct setup_options *options) {
    char address[ADDRESS_MAX + 1];

    for (enum node_port port = 0; port < NODE_PORT_COUNT; port++)
        for (const char *rest = addresses->by_port[port] ?: ""; address_list_next(&rest, address);)
            if (!address_list_covers(options->listeners[port], address))
                return false;
    return true;
}

void node_addresses_deinit(struct node_addresses *addresses) {
    free(addresses->advertised_host);
    free(addresses->listened_hosts);
    free(addresses->settings);
    free(addresses->listeners);
    free(addresses->peer_address);
    for (enum node_port port = 0; port < NODE_PORT_COUNT; port++)
        free(addresses->by_port[port]);
}
