/* etcd_port: serves etcd's API on the client port, and on the port of ListenEtcd= if that is set.
 */
#pragma once

#include <uv.h>

#include "daemon/ports/certificates.h"
#include "service/condition.h"

/* A zeroed struct is a closed port. */
struct etcd_port {
    struct http_server *http; /* for ListenEtcd=; NULL: not set, not open, or closed */
    struct http_server *on_client_port;
    struct rpc_server *rpc;
    struct etcd *etcd;
    enum port_mode mode;
    char url[sizeof "https://" + ADDRESS_MAX]; /* that `http` advertises, or empty */
};

struct etcd_port_options {
    uv_loop_t *loop;
    struct service *service;
    const struct options *options;
    unsigned max_connections;
    struct secure_rules rules;
    struct client_door *clients;
};

/* Returns 0, or an error code with a failure. */
[[nodiscard]] int etcd_port_open(struct etcd_port *port, const struct etcd_port_options *how,
                                 struct failure *failure);
/* Makes the port serve or refuse clients, according to condition_port_mode() for `condition`. */
void etcd_port_follow(struct etcd_port *port, struct node_condition condition);
void etcd_port_reload(struct etcd_port *port, const struct options *options,
                      unsigned max_connections);
void etcd_port_add_statistics(const struct etcd_port *port, struct statistics *statistics);
void etcd_port_drain(struct etcd_port *port);
/* Whether the port has yet to finish a response. Call it after etcd_port_drain(). */
bool etcd_port_is_responding(const struct etcd_port *port);
/* Starts closing the port. port->http becomes NULL once all connections have closed. */
void etcd_port_close(struct etcd_port *port);
/* Call it once the client port has closed. */
void etcd_port_leave_client_port(struct etcd_port *port);
