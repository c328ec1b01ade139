#include "daemon/ports/descriptors.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "base/check.h"
#include "base/journal.h"
#include "base/limits.h"
#include "net/port.h"
#include "store/state/open_files.h"

enum {
    /* The descriptors for the log, snapshots, backups, outgoing links, name lookups, listeners, the
     * bus and the loop. */
    OWN_DESCRIPTORS = 224,
    KEPT_MIN = 512, /* the minimum number of descriptors that admitted connections may not use */
    REFUSING_PORTS = 3,
    METRICS_CONNECTIONS_MIN = 2,
    METRICS_CONNECTIONS_MAX = 1024,
};

/* Each of these shares is the limit of open files divided by its divisor, up to a maximum. */
enum { METRICS_DIVISOR = 16, PEERS_DIVISOR = 16, TURNED_AWAY_DIVISOR = 32 };

static uint64_t raise_limit(void) {
    struct rlimit limit;

    check(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    if (limit.rlim_cur < limit.rlim_max &&
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) < 0)
        journal(LOG_WARNING, "Cannot raise the limit of open files: %s", strerror(errno));
    check(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    return limit.rlim_cur;
}

/* Returns the shares of the descriptors that do not depend on MaxConnections=. */
static struct descriptor_shares fixed_shares(const struct options *options, uint64_t limit) {
    /* With so low a limit, the node may need all descriptors itself. So each port gets only the few
     * connections that it needs to work. */
    if (limit < KEPT_MIN)
        return (struct descriptor_shares){
            .metrics = options->listen_metrics[0] ? METRICS_CONNECTIONS_MIN : 0,
            .turned_away = 1,
        };
    return (struct descriptor_shares){
        .metrics =
            options->listen_metrics[0] ? MIN(limit / METRICS_DIVISOR, METRICS_CONNECTIONS_MAX) : 0,
        .turned_away = MIN(limit / TURNED_AWAY_DIVISOR, PORT_TURNED_AWAY_MAX),
        .peers = MIN(limit / PEERS_DIVISOR, PEER_CONNECTIONS_MAX),
    };
}

static uint64_t kept_from_clients(struct descriptor_shares shares, size_t state_files) {
    uint64_t kept =
        OWN_DESCRIPTORS + state_files + shares.peers + REFUSING_PORTS * shares.turned_away;

    return MAX(kept, KEPT_MIN) + shares.metrics;
}

struct descriptor_shares descriptors_divide(const struct options *options) {
    uint64_t limit = raise_limit(), max_connections = options->max_connections;
    bool has_etcd_port = options->listen_etcd[0];
    struct descriptor_shares shares = fixed_shares(options, limit);
    uint64_t wanted = has_etcd_port ? 2 * max_connections : max_connections;
    uint64_t kept = kept_from_clients(shares, state_open_files_max());
    /* Compute the limit that the warning below advises. The shares for purposes other than clients
     * grow with the limit, so assume their largest sizes. */
    uint64_t advised =
        wanted + kept_from_clients(fixed_shares(options, UINT64_MAX), STATE_OPEN_FILES_MAX);

    shares.clients = MAX(MIN(limit, kept + wanted), kept + 2) - kept;
    /* With two ports for clients, each may use only seven eighths of the connections, so that the
     * clients of one port cannot lock out those of the other. */
    shares.clients_per_port =
        MIN(max_connections, has_etcd_port ? shares.clients * 7 / 8 : shares.clients);
    if (shares.clients_per_port < max_connections)
        journal(LOG_WARNING,
                "The limit of open files is %" PRIu64 ", below the %" PRIu64
                " that MaxConnections=%" PRIu64 " needs; client connections are limited to %u",
                limit, advised, max_connections, shares.clients_per_port);
    return shares;
}
