#include "daemon/tools/original.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/origin.h"
#include "base/address.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/connector.h"
#include "proto/unpack.h"

enum { CONNECT_MS = 1000, ANSWER_MS = 3000, STEP_MS = 50 };

/* Whether a node answers a status request on `fd`. Connecting alone proves nothing, because a proxy
 * accepts connections even without a node behind it. A node that requires TLS answers too, with an
 * error. */
static bool answers_request(int fd) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_free_ uint8_t *frame = NULL;
    uint32_t header;
    size_t size;

    request.id = 1;
    request.body_case = RAFTKV__V1__REQUEST__BODY_STATUS;
    request.status = &body;
    frame = pack(&request.base, sizeof header, &size);
    header = htobe32((uint32_t)size);
    memcpy(frame, &header, sizeof header);
    return send(fd, frame, sizeof header + size, MSG_NOSIGNAL) > 0 &&
           poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ANSWER_MS) > 0 &&
           recv(fd, &header, sizeof header, 0) > 0;
}

static bool answers(const char *address) {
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
    return fd >= 0 && answers_request(fd);
}

static struct cluster_ids unless_running(struct cluster_ids clusters, size_t running,
                                         size_t members) {
    if (running <= members / 2)
        return clusters;
    fprintf(stderr,
            "raftkvd: Most of the old members answer, so clients will not refuse their cluster. To "
            "replace it, start again with --replaces=%s.\n",
            cluster_ids_format(&clusters).text);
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
        running += answers(members[i].client_address);
    return unless_running(backup_clusters(source, &header), running, count);
}

struct cluster_ids original_of_recovery(const struct offline *offline) {
    const struct configuration *members = &offline->configuration;
    struct cluster_ids clusters = offline->directory.replaces;
    size_t running = 0;

    /* An interrupted recovery has already decided which clusters it replaces. */
    if (offline->directory.unfinished == DIRECTORY_RECOVERING)
        return clusters;
    cluster_ids_add(&clusters, offline->directory.cluster_id);
    for (size_t i = 0; i < members->count; i++)
        running += answers(members->servers[i].client_address);
    return unless_running(clusters, running, members->count);
}
