#include "client/setup/addresses.h"

#include "base/address.h"
#include "client/setup/machine.h"

#define LOOPBACK "127.0.0.1"

struct hosts {
    char *advertised;
    char *listened; /* separated by spaces */
};

static void hosts_deinit(struct hosts *hosts) {
    free(hosts->advertised);
    free(hosts->listened);
}

void word_list_add(char **list, const char *separator, const char *word) {
    _cleanup_free_ char *start = *list;

    *list = start ? xasprintf("%s%s%s", start, separator, word) : xstrdup(word);
}

static char *with_port(const char *host, unsigned port) {
    return xasprintf(strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

/* ---- hosts ---- */

static int find_default_host(struct task *task, const char *member, char **ret) {
    *ret = member ? machine_address_towards(member) : NULL;
    return *ret ? 0 : machine_default_address(ret, &task->failure);
}

static int take_given_hosts(struct task *task, struct hosts *hosts) {
    _cleanup_free_ char *copy = xstrdup(task->arguments->addresses);
    char *rest = copy, *host;

    while ((host = endpoint_next(&rest))) {
        _cleanup_free_ char *address = with_port(host, 1);

        if (!address_valid(address) || address_is_wildcard(address))
            return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                               "\"%.80s\" is not valid for --address: use a host name or an IP "
                               "address that others can connect to, without a port.",
                               host);
        if (!hosts->advertised)
            hosts->advertised = xstrdup(host);
        if (address_is_loopback(address) || machine_locate(host) == HOST_HERE)
            word_list_add(&hosts->listened, " ", host);
    }
    return hosts->advertised ? 0
                             : failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                                           "--address must not be empty.");
}

static int choose_hosts(struct task *task, const char *member, struct hosts *hosts) {
    int r = task->arguments->addresses ? take_given_hosts(task, hosts) : 0;

    if (r != 0 || hosts->listened)
        return r;
    /* Debian maps the host's own name to 127.0.1.1, while other machines get its real address. */
    if (hosts->advertised && machine_locate(hosts->advertised) != HOST_LOOPBACK)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "%s is not an address of this machine. Behind NAT, add the address to "
                           "listen on: --address=%s,ADDRESS.",
                           hosts->advertised, hosts->advertised);
    r = find_default_host(task, member, &hosts->listened);
    if (r == 0 && !hosts->advertised)
        hosts->advertised = xstrdup(hosts->listened);
    return r;
}

/* ---- ports ---- */

struct port {
    const char *name; /* in the keys Listen...= and Advertise...= */
    unsigned number;  /* 0: closed */
    bool on_loopback, is_advertised;
};

static void add_setting(struct node_addresses *addresses, const char *verb, const struct port *port,
                        const char *value) {
    _cleanup_free_ char *line = xasprintf("%s%s=%s\n", verb, port->name, value);

    word_list_add(&addresses->settings, "", line);
}

static void add_port(struct node_addresses *addresses, const struct hosts *hosts,
                     const struct port *port) {
    _cleanup_free_ char *advertised = with_port(hosts->advertised, port->number);
    _cleanup_free_ char *copy = xstrdup(hosts->listened), *list = NULL;
    bool needs_loopback = port->on_loopback;
    char *rest = copy, *host;

    while ((host = endpoint_next(&rest))) {
        _cleanup_free_ char *address = with_port(host, port->number);

        word_list_add(&list, " ", address);
        needs_loopback &= strcmp(host, LOOPBACK) != 0;
    }
    if (needs_loopback) {
        _cleanup_free_ char *address = with_port(LOOPBACK, port->number);

        word_list_add(&list, " ", address);
    }
    add_setting(addresses, "Listen", port, list);
    if (port->is_advertised && strcmp(hosts->advertised, hosts->listened) != 0)
        add_setting(addresses, "Advertise", port, advertised);
    word_list_add(&addresses->listeners, " ", list);
}

int node_addresses_choose(struct task *task, const char *member, struct node_addresses *ret) {
    const struct arguments *arguments = task->arguments;
    const unsigned clients = arguments->port ? arguments->port : ENDPOINT_DEFAULT_PORT;
    const struct port ports[] = {
        {"Clients", clients, .on_loopback = true, .is_advertised = true},
        {"Peers", clients + 1, .is_advertised = true},
        {"Etcd", arguments->etcd_port, .on_loopback = true, .is_advertised = true},
        {"Metrics", arguments->metrics_port, .on_loopback = true},
    };
    const size_t count = sizeof ports / sizeof *ports;
    _cleanup_(hosts_deinit) struct hosts hosts = {0};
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
    r = choose_hosts(task, member, &hosts);
    if (r != 0)
        return r;
    *ret = (struct node_addresses){.peer_address = with_port(hosts.advertised, clients + 1)};
    for (size_t i = 0; i < count; i++)
        if (ports[i].number != 0)
            add_port(ret, &hosts, &ports[i]);
    return 0;
}

void node_addresses_deinit(struct node_addresses *addresses) {
    free(addresses->settings);
    free(addresses->listeners);
    free(addresses->peer_address);
}
