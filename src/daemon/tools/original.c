#include "daemon/tools/original.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/origin.h"
#include "base/address.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/connector.h"

enum { CONNECT_MS = 1000, STEP_MS = 50 };

static bool accepts_connections(const char *address) {
    struct host_addresses found;
    struct connector *connector;
    char host[ADDRESS_MAX + 1];
    _cleanup_close_ int fd = -1;
    uint64_t deadline;
    unsigned port;

    if (address_split(address, host, &port) != 0)
        return false;
    resolve_host(host, &found);
    if (found.error != 0 || connector_new(&found, port, &connector) < 0)
        return false;
    deadline = clock_ms(CLOCK_MONOTONIC) + CONNECT_MS;
    while ((fd = connector_step(connector, clock_ms(CLOCK_MONOTONIC))) == -EINPROGRESS &&
           clock_ms(CLOCK_MONOTONIC) < deadline)
        poll(&(struct pollfd){.fd = connector->fd, .events = POLLIN}, 1, STEP_MS);
    connector_free(connector);
    return fd >= 0;
}

static struct cluster_ids unless_running(struct cluster_ids clusters, size_t running,
                                         size_t members) {
    if (running <= members / 2)
        return clusters;
    fputs("raftkvd: Most of the old members accept connections, so clients will not refuse their "
          "cluster. See --replaces= in raftkvd(8).\n",
          stderr);
    return (struct cluster_ids){0};
}

struct cluster_ids original_of_restore(const struct backup_source *source) {
    _cleanup_(backup_file_deinit) struct backup_file file = {.fd = source->keys.fd};
    _cleanup_(backup_header_deinit) struct backup_header header = {0};
    struct backup_member members[MEMBERS_MAX];
    struct failure ignored; /* the restore reports a damaged backup */
    size_t count, running = 0;

    if (lseek(file.fd, 0, SEEK_SET) < 0 || backup_file_begin(&file, &header, &ignored) != 0)
        return (struct cluster_ids){0};
    count = backup_members(&header, members);
    for (size_t i = 0; i < count; i++)
        running += accepts_connections(members[i].client_address);
    return unless_running(backup_clusters(source, &header), running, count);
}

struct cluster_ids original_of_recovery(const struct offline *offline) {
    const struct configuration *members = &offline->configuration;
    struct cluster_ids clusters = offline->directory.replaces;
    size_t running = 0;

    /* An interrupted recovery has already decided. */
    if (offline->directory.unfinished == DIRECTORY_RECOVERING)
        return clusters;
    cluster_ids_add(&clusters, offline->directory.cluster_id);
    for (size_t i = 0; i < members->count; i++)
        running += accepts_connections(members->servers[i].client_address);
    return unless_running(clusters, running, members->count);
}
