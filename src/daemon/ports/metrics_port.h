/*
 * metrics_port: /metrics, /health, /livez and /readyz, on ListenMetrics= and on the etcd port. They
 * need no user, no leader and no working disk.
 */
#pragma once

#include "net/http/server.h"
#include "net/port.h"
#include "service/service.h"

/* Closed when zeroed. Set `service` and `budget` before use. */
struct metrics_port {
    struct service *service;
    struct port_budget budget;
    struct http_server *http; /* NULL: not open, or closed */
};

/* Does nothing if the list is empty. The rules are for its https:// addresses. Returns 0, or an
 * error code with a failure. */
int metrics_port_open(struct metrics_port *port, uv_loop_t *loop, const char *addresses,
                      const struct secure_rules *rules, struct failure *failure);
/* Serves the pages on another server too, which must be closed before the service. */
void metrics_port_add_pages(struct metrics_port *port, struct http_server *server);
/* port->http becomes NULL once all connections have closed. */
void metrics_port_close(struct metrics_port *port);
