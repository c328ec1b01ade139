/*
 * resolver: getaddrinfo(3) in the background. It has no timeout and cannot be interrupted, so each
 * query runs on a detached thread of its own, with all signals blocked.
 */
#pragma once

#include <netdb.h>

/* Runs on the query's thread. `error` is the result of getaddrinfo(3). If it is 0, the callback
 * owns `list`; otherwise `list` is NULL. */
typedef void (*resolver_cb)(void *data, int error, struct addrinfo *list);

/* Resolves the TCP addresses of a host; the strings are copied. Returns 0, or a negative errno, in
 * which case done() is not called. */
int resolver_start(const char *host, const char *port, resolver_cb done, void *data);
