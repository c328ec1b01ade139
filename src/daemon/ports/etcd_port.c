#include "daemon/ports/etcd_port.h"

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

static void advertise(const struct etcd_port_options *how) {
    const char *address = how->options->advertise_etcd;
    const char *scheme = how->rules.credentials ? "https://" : "http://";
    _cleanup_free_ char *url = xasprintf("%s%s", strchr(address, '/') ? "" : scheme, address);

    service_set_etcd_url(how->service, url);
    client_door_set_etcd_address(how->clients, address);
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

int etcd_port_open(struct etcd_port *port, const struct etcd_port_options *how,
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
    int r;

    if (!http_options.listen[0])
        return 0;
    r = http_server_open(&port->http, &http_options, failure);
    if (r != 0)
        return r;
    http_server_port(port->http)->keeps_reserve = true;
    if (how->options->clients_on_etcd_port)
        http_server_set_successor(port->http, pass_to_clients, how->clients);
    port->mode = http_options.starts_held ? PORT_MODE_SILENT : PORT_MODE_SERVING;
    advertise(how);
    warn_if_unprotected(port, how);
    port->rpc = rpc_server_new(port->http, how->service, how->options->plain_passwords);
    port->etcd = etcd_new(how->loop, how->service, port->rpc, port->http);
    configure(port, how->options);
    return 0;
}

void etcd_port_follow(struct etcd_port *port, struct node_condition condition) {
    enum port_mode mode = condition_port_mode(condition, port->mode);

    if (port->etcd)
        etcd_follow(port->etcd, condition);
    if (!port->http || mode == port->mode)
        return;
    if (port->mode == PORT_MODE_SILENT)
        listener_start(&http_server_port(port->http)->listener);
    port->mode = mode;
    http_server_refuse_http1(port->http, mode == PORT_MODE_NO_HTTP);
    http_server_refuse_http2(port->http, mode != PORT_MODE_SERVING);
}

void etcd_port_reload(struct etcd_port *port, const struct options *options,
                      unsigned max_connections) {
    if (!port->http)
        return;
    http_server_port(port->http)->max_connections = max_connections;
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
    if (port->http)
        http_server_drain(port->http);
}

bool etcd_port_is_responding(const struct etcd_port *port) {
    return port->http && http_server_is_responding(port->http);
}

static void on_closed(void *data) {
    struct etcd_port *port = data;

    port->http = NULL;
}

void etcd_port_close(struct etcd_port *port) {
    if (!port->http)
        return;
    http_server_close(port->http, on_closed, port);
    port->rpc = rpc_server_free(port->rpc);
    port->etcd = etcd_free(port->etcd);
}
