#include "daemon/ports/plain_ports.h"

#include <stdcountof.h>
#include <string.h>

#include "base/address.h"
#include "base/resolver.h"
#include "base/socket_address.h"
#include "net/listen.h"
#include "base/socket_owner.h"

/* A listen address at which the rule applies. */
struct guarded {
    const char *key;
    char url[ADDRESS_MAX + 1];
};

static bool is_anywhere(const char *) {
    return true;
}

static bool is_beyond_loopback(const char *url) {
    struct host_addresses found;
    char host[ADDRESS_MAX + 1];
    unsigned port;

    if (address_split(address_without_scheme(url, NULL), host, &port) < 0)
        return false;
    resolve_host(host, &found);
    for (size_t i = 0; !found.error && i < found.count; i++)
        if (!socket_address_is_loopback(&found.addresses[i]))
            return true;
    return false;
}

bool plain_ports_guards(const struct secure_rules *rules, const char *url) {
    enum url_scheme scheme;

    address_without_scheme(url, &scheme);
    return secure_guards(rules, (struct schemes){scheme == SCHEME_HTTP, scheme == SCHEME_HTTPS});
}

/* Finds the first address at which the rule applies, and for which matches() is true. */
static bool find_guarded(const struct certificates *certificates, const struct options *options,
                         bool (*matches)(const char *url), struct guarded *ret) {
    const struct {
        const char *key, *list;
        struct secure_rules rules;
    } ports[] = {
        {"ListenClients", options->clients_on_etcd_port ? "" : options->listen_clients,
         certificates_client_rules(certificates, options)},
        {"ListenPeers", options->listen_peers, certificates_peer_rules(certificates, options)},
        {"ListenEtcd", options->listen_etcd, certificates_etcd_rules(certificates, options)},
    };

    for (size_t i = 0; i < countof(ports); i++) {
        struct guarded address = {.key = ports[i].key};

        for (const char *rest = ports[i].list; address_list_next(&rest, address.url);) {
            if (plain_ports_guards(&ports[i].rules, address.url) && matches(address.url)) {
                *ret = address;
                return true;
            }
        }
    }
    return false;
}

int plain_ports_check(const struct certificates *certificates, const struct options *options,
                      struct failure *failure) {
    struct guarded address;
    bool is_etcd;

    if (!find_guarded(certificates, options, is_beyond_loopback, &address))
        return 0;
    is_etcd = strcmp(address.key, option_keys[KEY_LISTEN_ETCD].name) == 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s=%.100s is not loopback, and has no TLS. %s, %sor add the line "
                       "AllowPlain=yes to the section [TLS], which lets anyone who can reach the "
                       "node read and write everything.",
                       address.key, address.url,
                       strstr(address.url, "http://")
                           ? "Either use https:// with a certificate"
                           : "\"raftkvctl init\" sets up a new cluster with TLS. Otherwise give "
                             "the node a certificate (\"raftkvctl certificate node\")",
                       is_etcd ? "or write http:// before the address, which opens only this port, "
                               : "");
}

int plain_ports_check_kernel(const struct certificates *certificates, const struct options *options,
                             struct failure *failure) {
    struct guarded address;
    int r = find_guarded(certificates, options, is_anywhere, &address) ? socket_owner_probe() : 0;

    if (r == 0)
        return 0;
    return failure_set(failure, ERROR_UNAVAILABLE,
                       "%s=%.100s has no TLS, and the kernel does not tell who owns a connection: "
                       "%s. Allow AF_NETLINK (RestrictAddressFamilies=) and load the module "
                       "tcp_diag, or add the line AllowPlain=yes to the section [TLS], which lets "
                       "every account read and write everything.",
                       address.key, address.url, strerror(-r));
}
