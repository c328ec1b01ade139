/* etcd_port: the server for ListenEtcd=. If that is not set, these functions do nothing. */
#pragma once

#include "daemon/ports/certificates.h"
#include "service/condition.h"

/* Closed when zeroed. */
struct etcd_port {
    struct http_server *http; /* NULL: not open, or closed */
    struct rpc_server *rpc;
    struct etcd *etcd;
    enum port_mode mode;
};

struct etcd_port_options {
    uv_loop_t *loop;
    struct service *service;
    const struct options *options;
    unsigned max_connections;
    struct secure_rules rules;
    struct client_door *clients; /* for ClientsOnEtcdPort= */
};

/* Returns 0, or an error code with a failure. */
int etcd_port_open(struct etcd_port *port, const struct etcd_port_options *how,
                   struct failure *failure);
/* Answers or refuses clients as condition_port_mode() says. */
void etcd_port_follow(struct etcd_port *port, struct node_condition condition);
void etcd_port_reload(struct etcd_port *port, const struct options *options,
                      unsigned max_connections);
void etcd_port_add_statistics(const struct etcd_port *port, struct statistics *statistics);
void etcd_port_drain(struct etcd_port *port);
/* After etcd_port_drain(): whether a response is incomplete. */
bool etcd_port_is_responding(const struct etcd_port *port);
/* port->http becomes NULL once all connections have closed. */
void etcd_port_close(struct etcd_port *port);
