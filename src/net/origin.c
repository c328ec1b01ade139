#include "net/origin.h"

#include <netinet/in.h>

#include "base/address.h"
#include "base/starts_with.h"
#include "net/lookup.h"
#include "tls/tls.h"

/* The limit on concurrent lookups for one certificate, so that one check cannot use up the threads
 * that dialling needs. */
enum { LOOKUPS_MAX = 4 };

struct query {
    struct origin_check *origin;
    struct lookup *lookup; /* NULL: this slot is free */
};

struct origin_check {
    struct network *network;
    char address[INET6_ADDRSTRLEN];
    char *names;
    const char *next; /* the part of `names` that has not been looked up */
    struct query queries[LOOKUPS_MAX];
    void (*done)(void *data, bool passed);
    void *data;
};

/* Formats an IP address, without an IPv6 zone. */
static void format_address(const struct sockaddr_storage *address,
                           char ret[static INET6_ADDRSTRLEN]) {
    const struct in6_addr *ipv6 = &((const struct sockaddr_in6 *)address)->sin6_addr;

    if (address->ss_family == AF_INET)
        uv_inet_ntop(AF_INET, &((const struct sockaddr_in *)address)->sin_addr, ret,
                     INET6_ADDRSTRLEN);
    else if (address->ss_family == AF_INET6)
        uv_inet_ntop(AF_INET6, ipv6, ret, INET6_ADDRSTRLEN);
}

/* Whether the host name `found` matches one of the certificate's names. Here, a wildcard stands for
 * any number of labels. */
static bool has_name(const struct origin_check *origin, const char *found) {
    char name[ADDRESS_MAX + 1];

    for (const char *rest = origin->names; found[0] && address_list_next(&rest, name);) {
        bool is_wildcard = starts_with(name, "*.") && strlen(found) >= strlen(name + 1);

        if (is_wildcard ? strcmp(found + strlen(found) - strlen(name + 1), name + 1) == 0
                        : strcmp(found, name) == 0)
            return true;
    }
    return false;
}

static bool has_address(const struct origin_check *origin, const struct host_addresses *found) {
    for (size_t i = 0; i < found->count; i++) {
        char address[INET6_ADDRSTRLEN] = "";

        format_address(&found->addresses[i], address);
        if (strcmp(address, origin->address) == 0)
            return true;
    }
    return false;
}

static void on_found(void *data, const struct host_addresses *found);

/* Starts lookups for the certificate's next names in all free slots. Returns whether any lookup is
 * running. */
static bool start_lookups(struct origin_check *origin) {
    char name[ADDRESS_MAX + 1];
    bool is_running = false;

    for (struct query *query = origin->queries; query < origin->queries + LOOKUPS_MAX; query++) {
        query->origin = origin;
        while (!query->lookup && address_list_next(&origin->next, name))
            if (name[0] && name[0] != '*')
                query->lookup = lookup_start(origin->network, name, on_found, query);
        is_running |= query->lookup != NULL;
    }
    return is_running;
}

static void on_found(void *data, const struct host_addresses *found) {
    struct query *query = data;
    struct origin_check *origin = query->origin;
    bool passed = !found->error && (has_name(origin, found->name) || has_address(origin, found));
    void (*done)(void *data, bool passed) = origin->done;
    void *done_data = origin->data;

    query->lookup = NULL;
    if (!passed && start_lookups(origin))
        return;
    origin_check_cancel(origin);
    done(done_data, passed);
}

struct origin_check *origin_check_start(const struct connection *connection,
                                        void (*done)(void *data, bool passed), void *data) {
    _cleanup_free_ struct origin_check *origin = xcalloc(1, sizeof *origin);
    struct sockaddr_storage address = {0};

    if (connection_peer_address(connection, &address) == 0)
        format_address(&address, origin->address);
    if (!connection->secure.tls ||
        tls_peer_has_address(connection->secure.tls, origin->address, &origin->names))
        return NULL;
    origin->network = connection->network;
    origin->next = origin->names;
    origin->done = done;
    origin->data = data;
    /* Look up the name of the address. If the certificate has no host names, pass an empty address
     * instead, so that the lookup fails at once. */
    origin->queries[0].lookup = lookup_start_reverse(
        origin->network, origin->names[0] ? origin->address : "", on_found, &origin->queries[0]);
    start_lookups(origin);
    return TAKE(origin);
}

struct origin_check *origin_check_cancel(struct origin_check *origin) {
    if (!origin)
        return NULL;
    for (size_t i = 0; i < LOOKUPS_MAX; i++)
        lookup_cancel(origin->queries[i].lookup);
    free(origin->names);
    free(origin);
    return NULL;
}
