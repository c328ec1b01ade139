#include "daemon/ports/ports.h"

#include "api/native/client_door.h"
#include "api/etcd/etcd.h"
#include "base/address.h"
#include "daemon/ports/plain_ports.h"
#include "net/peer/links.h"
#include "service/cluster/link_failures.h"

/* ---- the handler of the links; `data` is the node ---- */

static const struct identity *peer_identity(void *data) {
    return node_identity(data);
}

static int peer_admit(void *data, const struct identity *from, uint64_t expected,
                      struct failure *failure) {
    return node_admit(data, from, expected, failure);
}

static void peer_misdialled(void *data, const struct identity *from, const struct peer *expected) {
    node_misdialled(data, from, expected);
}

static void peer_receive_part(void *data, uint64_t from) {
    node_receive_part(data, from);
}

static void peer_alive(void *data, uint64_t member_id) {
    node_note_alive(data, member_id);
}

static void peer_link_failed(void *data, const struct peer *peer, const struct failure *failure) {
    service_note_link_failure(node_service(data), peer->member_id, failure);
    node_link_failed(data, peer, failure);
}

static void peer_refused(void *data, const struct identity *by) {
    node_meet(data, by);
}

static void peer_announced(void *data, const struct identity *from, struct announce_reply *ret) {
    node_announced(data, from, ret);
}

static int peer_check_welcome(void *data, const struct identity *from, uint64_t expected,
                              struct failure *failure) {
    return node_check_welcome(data, from, expected, failure);
}

static int peer_receive(void *data, uint64_t from, const uint8_t *message, size_t size,
                        const char **ret_reason) {
    return node_receive(data, from, message, size, ret_reason);
}

static void peer_describe(void *data, uint64_t member_id, struct journal_event *event) {
    node_describe_peer(data, member_id, event);
}

/* ---- opening ---- */

static void set_shares(struct ports *ports, struct descriptor_shares descriptors) {
    ports->budget.configured = (unsigned)ports->options->max_connections;
    ports->budget.max = descriptors.clients;
    ports->metrics.budget.max = descriptors.metrics;
    ports->budget.turned_away_max = ports->metrics.budget.turned_away_max = descriptors.turned_away;
    links_limit_incoming(ports->links, descriptors.peers);
}

/* Returns who may ask for the status in the native protocol. On the etcd port, that protocol must
 * not reveal what etcd's API withholds. */
static enum status_rule status_rule_of(const struct options *options) {
    if (!options->clients_on_etcd_port)
        return STATUS_IS_OPEN;
    return options->etcd_access_rules || options->etcd_status_requires_user ? STATUS_NEEDS_USER
                                                                            : STATUS_IS_OPEN;
}

/* Returns the etcd port's TLS rules, with the origin check added under EtcdRules=yes. etcd checks a
 * client's origin on its metrics port, but not on its client port. */
static struct secure_rules metrics_rules(const struct certificates *certificates,
                                         const struct options *options) {
    struct secure_rules rules = certificates_etcd_rules(certificates, options);

    rules.checks_origin = options->etcd_rules;
    rules.guards_plain = false; /* the port shows no keys */
    return rules;
}

int ports_open(struct ports *ports, struct node *node, struct descriptor_shares descriptors,
               struct failure *failure) {
    const struct options *options = ports->options;
    unsigned max_connections = descriptors.clients_per_port;
    const struct links_options links = {
        .loop = ports->loop,
        .listen = options->listen_peers,
        .handler =
            {
                .data = node,
                .identity = peer_identity,
                .admit = peer_admit,
                .misdialled = peer_misdialled,
                .link_failed = peer_link_failed,
                .refused = peer_refused,
                .announced = peer_announced,
                .check_welcome = peer_check_welcome,
                .receive = peer_receive,
                .receive_part = peer_receive_part,
                .alive = peer_alive,
                .describe = peer_describe,
            },
        .rules = certificates_peer_rules(ports->certificates, options),
    };
    const struct client_door_options clients = {
        .loop = ports->loop,
        .service = node_service(node),
        .listen = options->clients_on_etcd_port ? NULL : options->listen_clients,
        .max_connections = max_connections,
        .budget = &ports->budget,
        .max_in_flight = (unsigned)options->max_in_flight,
        .rules = certificates_client_rules(ports->certificates, options),
        .plain_passwords = options->plain_passwords,
        .status_rule = status_rule_of(options),
    };
    struct etcd_port_options etcd = {
        .loop = ports->loop,
        .service = node_service(node),
        .options = options,
        .max_connections = max_connections,
        .rules = certificates_etcd_rules(ports->certificates, options),
    };
    const struct secure_rules metrics = metrics_rules(ports->certificates, options);
    int r = links_open(&ports->links, &links, failure);

    ports->service = ports->metrics.service = node_service(node);
    if (options->etcd_access_rules)
        service_use_etcd_access_rules(ports->service);
    if (r == 0)
        r = client_door_open(&ports->clients, &clients, failure);
    etcd.clients = ports->clients;
    if (r == 0)
        r = etcd_port_open(&ports->etcd, &etcd, failure);
    if (r != 0)
        return r;
    set_shares(ports, descriptors);
    etcd_set_peer_tls(ports->etcd.etcd, links.rules.credentials != NULL);
    if (ports->etcd.http) {
        http_server_port(ports->etcd.http)->budget = &ports->budget;
        metrics_port_add_pages(&ports->metrics, ports->etcd.http);
    }
    return metrics_port_open(&ports->metrics, ports->loop, options->listen_metrics, &metrics,
                             failure);
}

/* Warns if a port is open to other machines without TLS, or if it listens only on loopback but
 * advertises another address. `plain` is the result of why_plain(). `only_local` must come from the
 * addresses that the sockets are bound to, because a host name may resolve to loopback: Debian maps
 * the machine's own name to 127.0.1.1. */
static void warn_of_listener(const char *key, const char *listen, const char *advertise_key,
                             const char *advertised, bool only_local, const char *plain) {
    if (!only_local && plain)
        journal(LOG_WARNING,
                "%s=%s is not loopback, and %s: anyone who can reach this port can read and write "
                "everything",
                key, listen, plain);
    else if (only_local && !address_is_loopback(advertised))
        journal(LOG_WARNING,
                "%s=%s is a loopback address, which other machines cannot reach, but the node "
                "advertises %s (%s=). Unless the port is forwarded, set %s= to this machine's "
                "address or to 0.0.0.0",
                key, listen, advertised, advertise_key, key);
}

/* Returns why the port accepts plain connections, or NULL if it requires TLS. */
static const char *why_plain(struct secure_rules rules) {
    return !rules.credentials ? "there is no TLS"
           : rules.plain_too  ? "AllowPlain=yes is set"
                              : NULL;
}

void ports_warn_of_listeners(const struct ports *ports) {
    const struct options *options = ports->options;
    const char *clients = why_plain(certificates_client_rules(ports->certificates, options));
    const char *peers = why_plain(certificates_peer_rules(ports->certificates, options));
    bool trusts_any_peer = options->peer_certificates != TLS_REQUIRES_CERTIFICATE;
    struct failure failure;

    if (links_expose_http(ports->links))
        peers = "there is no TLS";
    if (plain_ports_check_kernel(ports->certificates, options, &failure) != 0)
        journal(LOG_WARNING, "%s", failure.message);
    if (!options->clients_on_etcd_port)
        warn_of_listener("ListenClients", options->listen_clients, "AdvertiseClients",
                         options->advertise_clients, client_door_only_local(ports->clients),
                         clients);
    warn_of_listener("ListenPeers", options->listen_peers, "AdvertisePeers",
                     options->advertise_peers, links_only_local(ports->links),
                     peers
                         ?: trusts_any_peer ? "peers need no certificate"
                                            : NULL);
    if ((clients && !client_door_only_local(ports->clients)) ||
        (peers && !links_only_local(ports->links)))
        service_set_unprotected(ports->service);
}

/* ---- while they are open ---- */

void ports_set_rules(struct ports *ports, const struct certificates *certificates) {
    const struct secure_rules clients = certificates_client_rules(certificates, ports->options);
    const struct secure_rules peers = certificates_peer_rules(certificates, ports->options);
    const struct secure_rules etcd = certificates_etcd_rules(certificates, ports->options);
    const struct secure_rules metrics = metrics_rules(certificates, ports->options);

    client_door_set_rules(ports->clients, &clients);
    links_set_rules(ports->links, &peers);
    if (ports->etcd.http)
        port_set_rules(http_server_port(ports->etcd.http), &etcd);
    if (ports->metrics.http)
        port_set_rules(http_server_port(ports->metrics.http), &metrics);
}

void ports_reload(struct ports *ports, const struct certificates *newer) {
    const struct options *options = ports->options;
    struct descriptor_shares descriptors = descriptors_divide(options);
    unsigned max_connections = descriptors.clients_per_port;

    set_shares(ports, descriptors);
    client_door_set_limits(ports->clients, max_connections, (unsigned)options->max_in_flight);
    etcd_port_reload(&ports->etcd, options, max_connections);
    ports_set_rules(ports, newer);
}

void ports_add_statistics(struct ports *ports, struct statistics *statistics) {
    if (ports->clients)
        client_door_add_statistics(ports->clients, statistics);
    if (ports->links)
        links_add_statistics(ports->links, statistics);
    bus_loop_add_statistics(&ports->bus, statistics);
    etcd_port_add_statistics(&ports->etcd, statistics);
}

/* ---- closing ---- */

void ports_drain(struct ports *ports) {
    if (ports->clients)
        client_door_drain(ports->clients);
    etcd_port_drain(&ports->etcd);
}

static void clients_closed(void *data) {
    struct ports *ports = data;

    ports->clients = NULL;
    etcd_port_leave_client_port(&ports->etcd);
}

static void links_closed(void *data) {
    struct ports *ports = data;

    ports->links = NULL;
}

void ports_close(struct ports *ports) {
    bus_loop_close(&ports->bus);
    etcd_port_close(&ports->etcd);
    metrics_port_close(&ports->metrics);
    if (ports->clients)
        client_door_close(ports->clients, clients_closed, ports);
    if (ports->links)
        links_close(ports->links, links_closed, ports);
}

bool ports_are_closed(const struct ports *ports) {
    return !ports->clients && !ports->links && !ports->etcd.http && !ports->metrics.http;
}
