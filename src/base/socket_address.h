/* socket_address: the ports of IPv4 and IPv6 socket addresses, and which of them overlap. */
#pragma once

#include <netinet/in.h>

static inline in_port_t *port_of(struct sockaddr_storage *address) {
    return address->ss_family == AF_INET6 ? &((struct sockaddr_in6 *)address)->sin6_port
                                          : &((struct sockaddr_in *)address)->sin_port;
}

/* Whether no other machine can have this address. */
static inline bool socket_address_is_loopback(const struct sockaddr_storage *address) {
    const struct in6_addr *ipv6 = &((const struct sockaddr_in6 *)address)->sin6_addr;

    if (address->ss_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(ipv6) ||
               (IN6_IS_ADDR_V4MAPPED(ipv6) && ipv6->s6_addr[12] == IN_LOOPBACKNET);
    return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

/* Whether a socket bound to `bound` receives the connections for `address`. */
static inline bool covers(struct sockaddr_storage *bound, struct sockaddr_storage *address) {
    const struct in6_addr *ipv6 = &((struct sockaddr_in6 *)bound)->sin6_addr;
    in_addr_t ipv4 = ((struct sockaddr_in *)bound)->sin_addr.s_addr;

    if (*port_of(bound) != *port_of(address))
        return false;
    if (bound->ss_family == AF_INET6)
        return IN6_IS_ADDR_UNSPECIFIED(ipv6) ||
               (address->ss_family == AF_INET6 &&
                IN6_ARE_ADDR_EQUAL(ipv6, &((struct sockaddr_in6 *)address)->sin6_addr));
    return address->ss_family == AF_INET &&
           (ipv4 == htonl(INADDR_ANY) || ipv4 == ((struct sockaddr_in *)address)->sin_addr.s_addr);
}
