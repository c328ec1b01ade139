/* endpoint: the proxy's listening socket, which only root and the proxy's own account can use. */
#pragma once

#include "base/error.h"

struct proxy_endpoint {
    int fd;           /* -1: closed */
    char *url;        /* as etcd's clients take it */
    const char *path; /* of a Unix socket, within `url`; NULL for TCP */
};

/* Listens at `address`: a path with a slash, or HOST:PORT with a loopback host. Port 0 selects a
 * free port. Returns 0, ERROR_INVALID_ARGUMENT for an address that is wrong or in use, or
 * ERROR_UNAVAILABLE. Call proxy_endpoint_close() after an error too. */
[[nodiscard]] int proxy_endpoint_open(struct proxy_endpoint *endpoint, const char *address,
                                      struct failure *failure);
/* Returns a non-blocking socket, or a negative errno. If the connection's owner is not trusted, it
 * is closed, *ret_objection says why, and the result is -EACCES. */
[[nodiscard]] int proxy_endpoint_accept(const struct proxy_endpoint *endpoint,
                                        const char **ret_objection);
/* Also removes a Unix socket. */
void proxy_endpoint_close(struct proxy_endpoint *endpoint);
