/*
 * connector: connects to one of a host's addresses, without blocking. The next address is tried
 * when an attempt fails or is silent for 250 ms, so that an address that drops packets does not
 * delay the others (RFC 8305, section 5).
 *
 * Any event loop can drive it: call connector_step() at the start, when `fd` is readable, and at
 * `next_at`. Times are milliseconds of the caller's clock. The caller also sets the time limit.
 */
#pragma once

#include <stdint.h>

#include "base/resolver.h"

constexpr uint64_t CONNECTOR_NEVER = UINT64_MAX;

struct connector {
    int fd;                         /* an epoll set of the attempts in flight */
    uint64_t next_at;               /* CONNECTOR_NEVER: no address is left to try */
    size_t connected;               /* the index of the most recently connected address */
    int errors[HOST_ADDRESSES_MAX]; /* a negative errno for each address that failed, otherwise 0 */

    /* Private. */
    struct host_addresses found;
    unsigned port;
    int sockets[HOST_ADDRESSES_MAX]; /* -1: no attempt is in flight */
    bool tried[HOST_ADDRESSES_MAX];
    int last_error;
};

/* Copies the addresses. Returns 0 or a negative errno. */
[[nodiscard]] int connector_new(const struct host_addresses *found, unsigned port,
                                struct connector **ret);
/* Takes NULL; returns NULL. */
struct connector *connector_free(struct connector *connector);

/*
 * Collects the results of the attempts to connect, and starts the next attempt if it is due.
 * Returns a connected, non-blocking socket with TCP_NODELAY, which the caller owns. Returns
 * -EINPROGRESS while attempts are in flight. When no address is left, returns the last error.
 *
 * A successful attempt cancels the others. If the caller does not want that connection, it can call
 * this function again to try the other addresses that have not failed.
 */
[[nodiscard]] int connector_step(struct connector *connector, uint64_t now);
/* Starts to connect again to the most recently connected address. Call connector_step() next. */
void connector_repeat(struct connector *connector, uint64_t now);
