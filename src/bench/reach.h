/* reach: with which of its addresses an endpoint can be reached. */
#pragma once

#include <sys/socket.h>

#include "base/error.h"

/* Waits for a few seconds at most. Returns 0, or ERROR_UNAVAILABLE and why it can't be reached. */
int endpoint_reach(const char *endpoint, struct sockaddr_storage *ret, socklen_t *ret_size,
                   struct failure *failure);
