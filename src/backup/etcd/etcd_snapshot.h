/*
 * backup/etcd: reads a snapshot of etcd 3.4 to 3.7, or the file member/snap/db of a stopped
 * member, in bounded memory, and converts it into a backup. It never changes the file, and never
 * prints. May use base, proto, backup/format and libcrypto.
 *
 * All errors come with a message in `failure`. ERROR_INVALID_ARGUMENT: the file is damaged.
 */
#pragma once

#include "backup/etcd/bolt.h"
#include "backup/format/backup_context.h"

/* A snapshot ends with the SHA-256 of the database. A member's file does not. DIGEST_REMOVED is for
 * the copy of a snapshot that etcd's restore has checked and written. */
enum digest_policy { DIGEST_IF_PRESENT, DIGEST_REQUIRED, DIGEST_IGNORED, DIGEST_REMOVED };

/* An open snapshot or database of etcd. It owns no memory. */
struct etcd_file {
    struct bolt bolt;
    uint64_t size;
    bool has_digest;
    bool is_restored;  /* opened with DIGEST_REMOVED */
    uint64_t appendix; /* its offset, if a node has saved the file (appendix.h); otherwise 0 */
    uint64_t applied_index, term; /* 0: not recorded */
    uint64_t compacted;           /* a revision, or 0 */
    uint64_t last_compaction;     /* the revision of the last one that has finished, or 0 */
    char version[16];             /* of the storage format, since etcd 3.6; otherwise empty */
};

/* Opens the database in `fd`, which must be a regular file. Locks the file, so that etcd cannot
 * start on it until `fd` is closed. Returns ERROR_BUSY if etcd is already running on the file.
 * Warns if the file may lack writes or have wrong data. */
[[nodiscard]] int etcd_file_open(struct etcd_file *ret, int fd, enum digest_policy policy,
                                 const struct backup_context *context, struct failure *failure);

/* What a conversion has kept. */
struct etcd_contents {
    uint64_t keys, bytes; /* of keys and values */
    uint64_t leases, users, roles;
    bool auth_enabled;
    /* For a restored file: the --bump-revision of the restore, which is not part of the backup's
     * revision. */
    uint64_t bump;
};

/* Writes the latest revision as a backup. Users, roles and permissions that raftkv cannot represent
 * are left out with a warning. Can also return the errors of backup_builder_finish(). With `output`
 * -1, only checks the data. */
[[nodiscard]] int etcd_file_convert(const struct etcd_file *file, int output,
                                    const struct backup_context *context, struct etcd_contents *ret,
                                    struct failure *failure);

/* The status of a snapshot, as etcdutl reports it in the etcd version that wrote the file. A file
 * with an appendix has the status of a backup: the hash and number of its keys, and its size. */
struct etcd_status {
    uint32_t hash;
    uint64_t revision, keys, size;
};

[[nodiscard]] int etcd_file_status(const struct etcd_file *file,
                                   const struct backup_context *context, struct etcd_status *ret,
                                   struct failure *failure);
