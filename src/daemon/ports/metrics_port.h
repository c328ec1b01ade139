/*
 * metrics_port: serves /metrics, /health, /livez and /readyz, on ListenMetrics= and on the etcd
 * port. These pages are answered even without a login, a leader or a working disk.
 */
#pragma once

#include "net/http/server.h"
#include "net/port.h"
#include "service/service.h"

/* A zeroed struct is a closed port. Set `service` and `budget` before use. */
struct metrics_port {
    struct service *service;
    struct port_budget budget;
    struct http_server *http; /* NULL: not open, or closed */
};

/* Returns the addresses with "http://" added where they lack a scheme. The caller frees the
 * result. */
char *metrics_port_urls(const char *addresses);
/* Listens on `addresses`, or does nothing if that list is empty. `rules` apply to the https://
 * addresses. Returns 0, or an error code with a failure. */
[[nodiscard]] int metrics_port_open(struct metrics_port *port, uv_loop_t *loop,
                                    const char *addresses, const struct secure_rules *rules,
                                    struct failure *failure);
/* Serves the same pages on `server` too. Close that server before the service. */
void metrics_port_add_pages(struct metrics_port *port, struct http_server *server);
/* Starts closing the port. port->http becomes NULL once all connections have closed. */
void metrics_port_close(struct metrics_port *port);
