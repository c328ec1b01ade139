#include "backup/origin.h"

#include <inttypes.h>
#include <string.h>

#include "base/address.h"

/* Parses the raft configuration in the header. docs/internals/disk-format.md has its encoding. */
size_t backup_members(const struct backup_header *header,
                      struct backup_member ret[static MEMBERS_MAX]) {
    enum { HEADER_SIZE = 1 + 8, ID_SIZE = 8, END_SIZE = 1 + 1 };
    const struct snapshot_header *snapshot = &header->snapshot;
    size_t at = HEADER_SIZE + ID_SIZE, count = 0;

    for (; count < MEMBERS_MAX && at < snapshot->configuration_size; count++) {
        _cleanup_free_ char *text = xasprintf("%.*s", (int)(snapshot->configuration_size - at),
                                              (const char *)snapshot->configuration + at);
        struct backup_member *member = &ret[count];
        const char *rest = text;

        at += strlen(text) + END_SIZE + ID_SIZE;
        if (!address_list_next(&rest, member->name) ||
            !address_list_next(&rest, member->peer_address) ||
            !address_list_next(&rest, member->client_address) ||
            !address_valid(member->client_address))
            break;
    }
    return count;
}

struct cluster_ids backup_clusters(const struct backup_source *source,
                                   const struct backup_header *header) {
    struct cluster_ids clusters = header->replaces;

    cluster_ids_add(&clusters, header->cluster_id);
    cluster_ids_add(&clusters, source->point.last_cluster_id);
    return clusters;
}

char *backup_describe_origin(const struct backup_source *source,
                             const struct backup_header *header) {
    /* For an archive, use the time of the point that is being restored. `header` belongs to the
     * archive's base backup, which may be much older. */
    uint64_t date =
        source->kind == BACKUP_SOURCE_ARCHIVE ? source->point.position.time : header->taken;

    if (header->cluster_id == 0)
        return NULL;
    return xasprintf("The data is that of cluster %016" PRIx64 " at %s.", header->cluster_id,
                     date != 0 ? moment_format_utc((int64_t)date).text : "an unknown time");
}
