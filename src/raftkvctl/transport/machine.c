#include "raftkvctl/transport/machine.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>

/* These kernel headers must come after those of libc, so that they skip what libc has defined. */
#include <linux/if_addr.h>
#include <linux/in6.h>

#include "base/address.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/escape.h"
#include "base/resolver.h"
#include "base/starts_with.h"
#include "raftkvctl/transport/transport.h"
#include "tls/tls.h"

enum { INTERFACE_ADDRESSES_MAX = 256 };

struct interface_address {
    char interface[IF_NAMESIZE];
    char text[INET6_ADDRSTRLEN];
    bool is_usable; /* other machines can rely on this address */
};

struct interface_addresses {
    struct interface_address list[INTERFACE_ADDRESSES_MAX];
    size_t count;
};

char *machine_name(void) {
    char name[HOST_NAME_MAX + 1];

    check(gethostname(name, sizeof name) == 0);
    return xstrdup(name);
}

/* ---- addresses ---- */

static void format_address(const void *address, char ret[static INET6_ADDRSTRLEN]) {
    const struct sockaddr_in *ipv4 = address;
    const struct sockaddr_in6 *ipv6 = address;

    if (ipv4->sin_family == AF_INET)
        inet_ntop(AF_INET, &ipv4->sin_addr, ret, INET6_ADDRSTRLEN);
    else
        inet_ntop(AF_INET6, &ipv6->sin6_addr, ret, INET6_ADDRSTRLEN);
}

/* Whether this is a privacy address (RFC 8981) or a deprecated address. Such addresses disappear
 * within days. */
static bool is_short_lived(const struct in6_addr *address) {
    _cleanup_fclose_ FILE *file = fopen("/proc/net/if_inet6", "re");
    char wanted[33], found[33], flags[9];

    text_put_hex(wanted, address->s6_addr, sizeof address->s6_addr);
    while (file && fscanf(file, "%32s %*s %*s %*s %8s %*s", found, flags) == 2)
        if (strcmp(found, wanted) == 0)
            return strtoul(flags, NULL, 16) & (IFA_F_TEMPORARY | IFA_F_DEPRECATED);
    return false;
}

static bool is_usable(const struct ifaddrs *entry, const char *text) {
    const struct sockaddr_in6 *ipv6 = (const void *)entry->ifa_addr;

    if (!(entry->ifa_flags & IFF_UP) || host_is_loopback(text))
        return false;
    if (entry->ifa_addr->sa_family == AF_INET)
        return !starts_with(text, "169.254.");
    return !IN6_IS_ADDR_LINKLOCAL(&ipv6->sin6_addr) && !is_short_lived(&ipv6->sin6_addr);
}

static void list_addresses(struct interface_addresses *ret) {
    struct ifaddrs *all = NULL;

    ret->count = 0;
    if (getifaddrs(&all) < 0)
        return;
    for (const struct ifaddrs *entry = all; entry && ret->count < INTERFACE_ADDRESSES_MAX;
         entry = entry->ifa_next) {
        struct interface_address *address = &ret->list[ret->count];
        int family = entry->ifa_addr ? entry->ifa_addr->sa_family : AF_UNSPEC;

        if (family != AF_INET && family != AF_INET6)
            continue;
        /* A label such as eth0:1 is not an interface of its own. */
        snprintf(address->interface, sizeof address->interface, "%.*s",
                 (int)strcspn(entry->ifa_name, ":"), entry->ifa_name);
        format_address(entry->ifa_addr, address->text);
        address->is_usable = is_usable(entry, address->text);
        ret->count++;
    }
    freeifaddrs(all);
}

/* ---- the default address ---- */

typedef bool (*address_test)(const struct interface_address *address, const void *data);

static bool has_usable_address(const struct interface_address *address, const void *) {
    return address->is_usable;
}

static bool is_among(const struct interface_address *address, const void *data) {
    const struct host_addresses *found = data;
    char text[INET6_ADDRSTRLEN];

    for (size_t i = 0; !found->error && i < found->count; i++) {
        format_address(&found->addresses[i], text);
        if (strcmp(text, address->text) == 0)
            return true;
    }
    return false;
}

static bool is_ipv4(const struct interface_address *address, const void *) {
    return !strchr(address->text, ':');
}

/* Whether the address's interface has a default route, that is, a route with a mask or prefix
 * length of zero. See proc_pid_net(5). */
static bool has_default_route(const struct interface_address *address, const void *data) {
    bool ipv4 = is_ipv4(address, data);
    _cleanup_fclose_ FILE *file = fopen(ipv4 ? "/proc/net/route" : "/proc/net/ipv6_route", "re");
    char line[256], interface[IF_NAMESIZE], mask[9];

    while (file && fgets(line, sizeof line, file)) {
        int fields =
            ipv4 ? sscanf(line, "%15s %*s %*s %*s %*s %*s %*s %8s", interface, mask)
                 : sscanf(line, "%*s %8s %*s %*s %*s %*s %*s %*s %*s %15s", mask, interface);

        if (fields == 2 && !mask[strspn(mask, "0")] && strcmp(interface, address->interface) == 0)
            return true;
    }
    return false;
}

/* Removes the addresses that fail `test`, and returns true. If no address passes, removes nothing
 * and returns false. */
static bool prefer(struct interface_addresses *addresses, address_test test, const void *data) {
    size_t kept = 0;

    for (size_t i = 0; i < addresses->count; i++)
        if (test(&addresses->list[i], data))
            addresses->list[kept++] = addresses->list[i];
    if (kept > 0)
        addresses->count = kept;
    return kept > 0;
}

int machine_default_address(char **ret, struct failure *failure) {
    _cleanup_free_ char *name = machine_name();
    struct interface_addresses addresses;
    const struct interface_address *first = addresses.list;
    struct host_addresses found;

    list_addresses(&addresses);
    if (!prefer(&addresses, has_usable_address, NULL))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "This machine has no network address. For a node that only this machine "
                           "can reach, use --address=127.0.0.1.");
    resolve_host(name, &found);
    prefer(&addresses, is_among, &found);
    prefer(&addresses, has_default_route, NULL);
    for (const struct interface_address *other = first; other < first + addresses.count; other++)
        if (strcmp(other->interface, first->interface) != 0)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "This machine has several addresses, such as %s on %s and %s on %s. "
                               "Choose one with --address=.",
                               first->text, first->interface, other->text, other->interface);
    prefer(&addresses, is_ipv4, NULL);
    *ret = xstrdup(first->text);
    return 0;
}

/* ---- given addresses ---- */

/* Resolves HOST:PORT. Returns the number of addresses. */
static size_t resolve_endpoint(const char *endpoint, struct host_addresses *ret) {
    char host[ADDRESS_MAX + 1];
    unsigned port;

    check(address_split(endpoint, host, &port) == 0);
    resolve_host(host, ret);
    if (ret->error)
        return 0;
    /* Both families have the port at the same offset. */
    for (size_t i = 0; i < ret->count; i++)
        ((struct sockaddr_in *)&ret->addresses[i])->sin_port = htons((uint16_t)port);
    return ret->count;
}

char *machine_address_towards(const char *endpoint) {
    struct host_addresses found;
    size_t count = resolve_endpoint(endpoint, &found);

    for (size_t i = 0; i < count; i++) {
        struct sockaddr_storage *address = &found.addresses[i];
        /* Connecting a datagram socket only looks up the route. */
        _cleanup_close_ int fd = socket(address->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        const int stable = IPV6_PREFER_SRC_PUBLIC;
        socklen_t size = sizeof *address;
        char text[INET6_ADDRSTRLEN];

        if (fd < 0)
            continue;
        if (address->ss_family == AF_INET6)
            setsockopt(fd, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &stable, sizeof stable);
        if (connect(fd, (struct sockaddr *)address, size) < 0 ||
            getsockname(fd, (struct sockaddr *)address, &size) < 0)
            continue;
        format_address(address, text);
        if (!host_is_loopback(text) || address_is_loopback(endpoint))
            return xstrdup(text);
    }
    return NULL;
}

enum host_place machine_locate(const char *host) {
    enum host_place place = HOST_ELSEWHERE;
    struct interface_addresses addresses;
    struct host_addresses found;
    char text[INET6_ADDRSTRLEN];

    resolve_host(host, &found);
    list_addresses(&addresses);
    for (size_t i = 0; i < addresses.count; i++)
        if (!host_is_loopback(addresses.list[i].text) && is_among(&addresses.list[i], &found))
            return HOST_HERE;
    for (size_t i = 0; !found.error && i < found.count; i++) {
        format_address(&found.addresses[i], text);
        if (!host_is_loopback(text))
            return HOST_ELSEWHERE;
        place = HOST_LOOPBACK;
    }
    return place;
}

bool machine_lacks_address(const char *address) {
    char host[ADDRESS_MAX + 1];
    unsigned port;

    return address_split(address, host, &port) == 0 && machine_locate(host) == HOST_ELSEWHERE;
}

bool machine_port_is_taken(const char *address) {
    struct host_addresses found;
    size_t count = resolve_endpoint(address, &found);

    for (size_t i = 0; i < count; i++) {
        _cleanup_close_ int fd =
            socket(found.addresses[i].ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        const int on = 1;

        if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
            bind(fd, (struct sockaddr *)&found.addresses[i], sizeof found.addresses[i]) < 0 &&
            errno == EADDRINUSE)
            return true;
    }
    return false;
}

static bool becomes_readable(int fd, uint64_t deadline) {
    int left = (int)transport_left(deadline);

    return left > 0 && poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, left) > 0;
}

char *machine_await_caller(const char *address, unsigned milliseconds) {
    uint64_t deadline = transport_now() + milliseconds;
    _cleanup_close_ int fd = -1;
    struct host_addresses found;
    const int on = 1;

    if (resolve_endpoint(address, &found) > 0)
        fd = socket(found.addresses->ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) < 0 ||
        bind(fd, (struct sockaddr *)found.addresses, sizeof *found.addresses) < 0 ||
        listen(fd, SOMAXCONN) < 0)
        return NULL;
    while (becomes_readable(fd, deadline)) {
        struct sockaddr_storage from = {0};
        _cleanup_close_ int caller =
            accept4(fd, (struct sockaddr *)&from, &(socklen_t){sizeof from}, SOCK_CLOEXEC);
        char text[INET6_ADDRSTRLEN];
        uint8_t first;

        if (caller < 0 || !becomes_readable(caller, deadline) || read(caller, &first, 1) != 1 ||
            !tls_begins_with(first))
            continue;
        format_address(&from, text);
        return xstrdup(text);
    }
    return NULL;
}
