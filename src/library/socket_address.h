#pragma once

#include <netinet/in.h>
#include <string.h>

/* An IP address and a port. Unused bytes are zero. */
union socket_address {
    struct sockaddr_in6 ipv6;
    struct sockaddr_in ipv4;
    struct sockaddr any;
};

static inline bool socket_addresses_equal(const union socket_address *a,
                                          const union socket_address *b) {
    return memcmp((const char *)a, (const char *)b, sizeof *a) == 0;
}
