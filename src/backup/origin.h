/* origin: which cluster a copy of the data is from, and how old it is. */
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

struct origin {
    uint64_t cluster_id; /* 0: unknown */
    uint64_t time;       /* seconds since 1970; 0: unknown */
    enum {
        ORIGIN_CURRENT,    /* the cluster had this data at `time` */
        ORIGIN_LAST_WRITE, /* the copy's last write is from `time`; the cluster may have had more */
        ORIGIN_SAVED,      /* the copy was made at `time`, from data of any age */
    } meaning;
};

struct origin origin_of_header(const struct backup_header *header);
/* The source need not be verified yet. All is unknown if its header cannot be read. */
struct origin origin_of_source(const struct backup_source *source);

/* Returns a sentence (malloc'd) with the cluster, the date and the age of the data. Each command
 * that takes data from a copy prints it first, so that the user can notice a wrong or an old one.
 */
char *origin_describe(struct origin origin);
/* raftkvctl shows an origin and then runs raftkvd, which must show it only if it finds another. */
void origin_mark_shown(struct origin origin);
bool origin_was_shown(struct origin origin);

struct age_text {
    char text[32];
};
/* Formats an age in the largest unit of which it has at least two: "90 min", "9 days". */
struct age_text age_format(uint64_t seconds);
