#include "daemon/ports/etcd_port.h"

#include <stdio.h>

#include "api/etcd/etcd.h"
#include "api/native/client_door.h"
#include "base/journal.h"
#include "metrics/statistics.h"

static void warn_if_unprotected(struct etcd_port *port, const struct etcd_port_options *how) {
    const struct listener *listener = &http_server_port(port->http)->listener;

    if (listener->only_loopback ||
        (how->rules.credentials && !how->rules.plain_too && !listener->exposes_http))
        return;
    journal(LOG_WARNING,
            "ListenEtcd=%s is not loopback, and %s: anyone who can reach this port can read and "
            "write everything",
            how->options->listen_etcd,
            how->rules.plain_too ? "AllowPlain=yes is set" : "there is no TLS");
    service_set_unprotected(how->service);
}

static void advertise(struct etcd_port *port, const struct etcd_port_options *how) {
    const char *address = how->options->advertise_etcd;
    const char *scheme = how->rules.credentials ? "https://" : "http://";

    snprintf(port->url, sizeof port->url, "%s%s", strchr(address, '/') ? "" : scheme, address);
    service_set_etcd_url(how->service, port->url);
    service_set_etcd_name(how->service, how->options->name);
}

static void configure(struct etcd_port *port, const struct options *options) {
    enum { MESSAGE_OVERHEAD = 512 * 1024 }; /* as in etcd */

    rpc_server_limit_messages(port->rpc, options->etcd_max_request_bytes + MESSAGE_OVERHEAD);
    etcd_configure(port->etcd,
                   &(struct etcd_settings){
                       .token_lifetime_ms = options->etcd_token_lifetime,
                       .renews_tokens = options->etcd_token_renewal,
                       .status_requires_user = options->etcd_status_requires_user,
                       .access_rules = options->etcd_access_rules,
                       .max_write_bytes = options->etcd_max_request_bytes,
                       .max_txn_operations = options->etcd_max_txn_ops,
                       .progress_ms = options->etcd_progress_ms,
                       .spool_directory = options->etcd_snapshot_format == SNAPSHOT_FORMAT_ETCD
                                              ? options->data_directory
                                              : NULL,
                       .reserve_bytes = options->reserve_bytes,
                       .quota_bytes = options->quota_bytes,
                   });
}

static void pass_to_clients(void *clients, struct connection *connection, struct bytes input) {
    client_door_adopt(clients, connection, input);
}

static void pass_to_http(void *http, struct connection *connection, struct port_slot *slot,
                         struct bytes input) {
    http_server_adopt(http, connection, slot, input);
}

static int open_own_port(struct etcd_port *port, const struct etcd_port_options *how,
                         struct failure *failure) {
    const struct http_server_options http_options = {
        .loop = how->loop,
        .name = "etcd",
        .listen = how->options->listen_etcd,
        .starts_held = how->options->etcd_lifecycle,
        .max_connections = how->max_connections,
        .max_streams = (unsigned)how->options->etcd_max_streams,
        .rules = how->rules,
    };
    int r = http_server_open(&port->http, &http_options, failure);

    if (r != 0)
        return r;
    http_server_port(port->http)->keeps_reserve = true;
    if (how->options->clients_on_etcd_port)
        http_server_set_successor(port->http, pass_to_clients, how->clients);
    if (http_options.starts_held)
        port->mode = PORT_MODE_SILENT;
    advertise(port, how);
    warn_if_unprotected(port, how);
    rpc_server_serve(port->rpc, port->http);
    etcd_add_pages(port->etcd, port->http);
    return 0;
}

int etcd_port_open(struct etcd_port *port, const struct etcd_port_options *how,
                   struct failure *failure) {
    const struct options *options = how->options;

    port->mode = PORT_MODE_SERVING;
    port->on_client_port = http_server_new_on(client_door_tcp(how->clients), "client",
                                              (unsigned)options->etcd_max_streams);
    client_door_pass_http(how->clients, pass_to_http, port->on_client_port);
    port->rpc = rpc_server_new(port->on_client_port, how->service, options->plain_passwords);
    port->etcd = etcd_new(how->loop, how->service, port->rpc, port->on_client_port);
    configure(port, options);
    return options->listen_etcd[0] ? open_own_port(port, how, failure) : 0;
}

/* A proxy sends all calls of its programs to one node, so that node must be able to serve watches.
 */
static void apply_mode(struct http_server *http, enum port_mode mode, bool refuses_watches) {
    http_server_refuse_http1(http, mode == PORT_MODE_SILENT || mode == PORT_MODE_NO_HTTP);
    http_server_refuse_http2(http, mode != PORT_MODE_SERVING);
    http_server_decline_proxies(http, mode != PORT_MODE_SERVING || refuses_watches);
}

void etcd_port_follow(struct etcd_port *port, struct node_condition condition) {
    const enum port_mode mode = condition_port_mode(condition, port->mode);
    const bool refuses_watches = condition_refuses(condition, USE_WATCH);

    if (!port->etcd)
        return;
    etcd_follow(port->etcd, condition);
    if (port->mode == PORT_MODE_SILENT && mode != PORT_MODE_SILENT)
        listener_start(&http_server_port(port->http)->listener);
    port->mode = mode;
    apply_mode(port->on_client_port, mode, refuses_watches);
    if (port->http)
        apply_mode(port->http, mode, refuses_watches);
}

void etcd_port_reload(struct etcd_port *port, const struct options *options,
                      unsigned max_connections) {
    if (port->http)
        http_server_port(port->http)->max_connections = max_connections;
    if (port->etcd)
        configure(port, options);
}

void etcd_port_add_statistics(const struct etcd_port *port, struct statistics *statistics) {
    const struct port *tcp;

    if (!port->http)
        return;
    tcp = http_server_port(port->http);
    statistics_add(statistics, STATISTIC_ETCD_CONNECTIONS, NULL, tcp->connections);
    statistics_add(statistics, STATISTIC_ETCD_ACCEPTED, NULL, tcp->accepted_ever);
    statistics_add(statistics, STATISTIC_ETCD_TURNED_AWAY, NULL, tcp->turned_away_ever);
    statistics_add(statistics, STATISTIC_ETCD_RECEIVED, NULL, tcp->network.received);
    statistics_add(statistics, STATISTIC_ETCD_SENT, NULL, tcp->network.sent);
    if (!port->etcd) /* the port is closing */
        return;
    etcd_add_statistics(port->etcd, statistics);
    rpc_server_add_statistics(port->rpc, statistics);
}

void etcd_port_drain(struct etcd_port *port) {
    if (port->on_client_port)
        http_server_drain(port->on_client_port);
    if (port->http)
        http_server_drain(port->http);
}

bool etcd_port_is_responding(const struct etcd_port *port) {
    return (port->on_client_port && http_server_is_responding(port->on_client_port)) ||
           (port->http && http_server_is_responding(port->http));
}

static void on_closed(void *data) {
    struct etcd_port *port = data;

    port->http = NULL;
}

void etcd_port_close(struct etcd_port *port) {
    if (port->on_client_port)
        http_server_end_clients(port->on_client_port);
    if (port->http)
        http_server_close(port->http, on_closed, port);
    port->rpc = rpc_server_free(port->rpc);
    port->etcd = etcd_free(port->etcd);
}

void etcd_port_leave_client_port(struct etcd_port *port) {
    port->on_client_port = http_server_free(port->on_client_port);
}
