/* reach: finds an address at which an endpoint can be reached. */
#pragma once

#include <sys/socket.h>

#include "base/error.h"

/* Stores a reachable address of the endpoint in *ret. Takes a few seconds at most. Returns 0, or
 * ERROR_UNAVAILABLE with the reason in `failure`. */
[[nodiscard]] int endpoint_reach(const char *endpoint, struct sockaddr_storage *ret,
                                 socklen_t *ret_size, struct failure *failure);
