#include "etcd_command/wildcards.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <syslog.h>

#include "base/address.h"
#include "base/resolver.h"

/* A set of address families. The empty set means that nothing is known. */
enum { IPV4 = 1, IPV6 = 2 };

/* ---- where the node is reached ---- */

/* Returns IPV4 or IPV6, or 0 for a loopback or link-local address. */
static unsigned routable_family(const struct sockaddr *address) {
    enum { LINK_LOCAL_NET = 169 << 8 | 254 };

    if (address->sa_family == AF_INET) {
        uint32_t ipv4 = ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr);

        return ipv4 >> 24 == IN_LOOPBACKNET || ipv4 >> 16 == LINK_LOCAL_NET ? 0 : IPV4;
    }
    if (address->sa_family == AF_INET6) {
        const struct in6_addr *ipv6 = &((const struct sockaddr_in6 *)address)->sin6_addr;

        return IN6_IS_ADDR_LOOPBACK(ipv6) || IN6_IS_ADDR_LINKLOCAL(ipv6) ? 0 : IPV6;
    }
    return 0;
}

static unsigned families_of_machine(void) {
    struct ifaddrs *list;
    unsigned families = 0;

    if (getifaddrs(&list) < 0)
        return 0;
    for (const struct ifaddrs *entry = list; entry; entry = entry->ifa_next)
        if (entry->ifa_addr)
            families |= routable_family(entry->ifa_addr);
    freeifaddrs(list);
    return families;
}

static unsigned families_of_address(const char *address) {
    char host[ADDRESS_MAX + 1];
    struct host_addresses found;
    unsigned families = 0, port;

    if (address_is_wildcard(address) || address_split(address, host, &port) < 0)
        return 0;
    resolve_host(host, &found);
    for (size_t i = 0; i < found.count; i++)
        families |= found.addresses[i].ss_family == AF_INET6 ? IPV6 : IPV4;
    /* If the name does not resolve, use the machine's address families. A container's name often
     * appears in the DNS only after its start. */
    return families ?: families_of_machine();
}

/* Returns the address families of the URLs in `list`. Loopback addresses count only if the list has
 * no other addresses. */
static unsigned families_of_urls(const char *list) {
    char url[ADDRESS_MAX + 1];
    unsigned local = 0, remote = 0;

    while (address_list_next(&list, url)) {
        const char *address = address_without_scheme(url, NULL);

        if (address_is_loopback(address))
            local |= families_of_address(address);
        else
            remote |= families_of_address(address);
    }
    return remote ?: local;
}

/* ---- where it listens ---- */

/* Whether the list has an IPv4 wildcard, and no IPv6 address that other machines can reach. */
static bool can_extend(const char *list) {
    char url[ADDRESS_MAX + 1];
    bool has_wildcard = false;

    while (list && address_list_next(&list, url)) {
        const char *address = address_without_scheme(url, NULL);

        if (address[0] == '[' && !address_is_loopback(address))
            return false;
        has_wildcard |= address_is_wildcard(address);
    }
    return has_wildcard;
}

/* Replaces each wildcard host in the list with an empty host, which accepts both IPv4 and IPv6.
 * Unlike [::], an empty host also works on a kernel without IPv6. */
static void remove_wildcard_hosts(char **list) {
    struct buffer result = BUFFER_NULL;
    char url[ADDRESS_MAX + 1];

    for (const char *rest = *list; address_list_next(&rest, url);) {
        const char *address = address_without_scheme(url, NULL);

        if (result.size > 0)
            buffer_append_text(&result, " ");
        buffer_append(&result, url, (size_t)(address - url));
        buffer_append_text(&result, address_is_wildcard(address) ? strrchr(address, ':') : address);
    }
    buffer_append(&result, "", 1);
    free(*list);
    *list = (char *)result.data;
}

/* Makes a port's IPv4 wildcard accept IPv6 too, if the port is advertised only at IPv6 addresses.
 * Returns the address families at which the port is advertised. Returns `otherwise` if they are
 * unknown, or if the port has no wildcard to extend. */
static unsigned extend_port(struct settings *settings, const char *flag, char **listened,
                            const char *advertised, unsigned otherwise) {
    unsigned families;

    if (!can_extend(*listened))
        return otherwise;
    families = families_of_urls(advertised) ?: otherwise;
    if (families == IPV6) {
        remove_wildcard_hosts(listened);
        settings_note(settings, LOG_INFO,
                      "%s: 0.0.0.0 accepts IPv6 too, because the node is advertised only there.",
                      flag);
    } else if (families & IPV6) {
        settings_note(settings, LOG_NOTICE,
                      "%s: 0.0.0.0 accepts only IPv4. To accept IPv6 too, use [::].", flag);
    }
    return families;
}

void wildcards_extend(struct settings *settings, struct translation *translation) {
    char **values = translation->values;
    unsigned peers = extend_port(settings, "--listen-peer-urls", &values[KEY_LISTEN_PEERS],
                                 values[KEY_ADVERTISE_PEERS], 0);
    unsigned clients = extend_port(settings, "--listen-client-urls", &values[KEY_LISTEN_ETCD],
                                   settings_text(settings, "advertise-client-urls"), peers);

    extend_port(settings, "--listen-metrics-urls", &values[KEY_LISTEN_METRICS], "", clients);
}
