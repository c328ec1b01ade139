/* origin: what a backup says about the cluster that it was taken from. */
#pragma once

#include "backup/backup_source.h"

struct backup_member {
    char name[ADDRESS_MAX + 1], peer_address[ADDRESS_MAX + 1], client_address[ADDRESS_MAX + 1];
};

/* Lists the members in a backup's header, and returns their number. Returns 0 for a file from
 * "raftkvd --salvage", and for a snapshot of etcd. */
size_t backup_members(const struct backup_header *header,
                      struct backup_member ret[static MEMBERS_MAX]);

/* Returns the IDs of the clusters that are replaced by restoring `source`. These are the cluster in
 * `header`, the clusters that this cluster had itself replaced, and, for an archive, the last
 * cluster in the archive. */
struct cluster_ids backup_clusters(const struct backup_source *source,
                                   const struct backup_header *header);

/* Returns a sentence (malloc'd) with the cluster and the date of the data, so that the user can
 * notice a wrong or an old backup. Returns NULL for data of etcd, which records neither. */
char *backup_describe_origin(const struct backup_source *source,
                             const struct backup_header *header);
