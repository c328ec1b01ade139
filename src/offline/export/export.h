/*
 * offline/export: converts a backup into a snapshot that etcd 3.4 to 3.7 can restore, in bounded
 * memory. It never prints or prompts; data that etcd cannot store is reported as a warning through
 * the backup's context. May use base, proto, backup, kv and store.
 */
#pragma once

#include "backup/format/backup_keys.h"

#define EXPORT_HAS_ACCOUNTS \
    "The cluster has users or roles, which etcd's format cannot hold in full."

struct etcd_export_options {
    int output; /* an empty regular file; the export does not sync it */
    /* Called once the backup is verified. Sets *ret to the bcrypt hash of a new password for the
     * user root, malloc'd. *ret may stay NULL unless `is_required`. */
    int (*get_root_hash)(const void *data, bool is_required, char **ret, struct failure *failure);
    const void *data;
};

struct etcd_exported {
    uint64_t revision, keys, leases, users, roles;
    uint64_t size; /* without the SHA-256 */
    bool auth_enabled;
};

/* Converts `backup`, a file that has not been read yet, and writes the snapshot to options->output.
 * The temporary directory needs space for the backup's keys and values. Errors come with a message;
 * ERROR_INVALID_ARGUMENT means that the backup is damaged. */
[[nodiscard]] int etcd_export(struct backup_keys *backup, const struct etcd_export_options *options,
                              struct etcd_exported *ret, struct failure *failure);

/*
 * The same conversion for a running node, which writes each key to the disk only once. The snapshot
 * gets an appendix (backup/etcd/appendix.h), but no SHA-256. All functions block. Errors come with
 * a message, and only etcd_stream_free() may follow them.
 */
struct etcd_stream;

/* Borrows all arguments. The two files must be empty. `keys_fd` gets the keys and values, and
 * `pages_fd` the rest, which is usually small. It has a hole as large as the keys and values. */
struct etcd_stream *etcd_stream_new(const struct backup_header *header, int keys_fd, int pages_fd,
                                    const struct backup_context *context);
struct etcd_stream *etcd_stream_free(struct etcd_stream *stream);
/* Adds the backup's next chunk. ERROR_UNSUPPORTED: it has users or roles. */
[[nodiscard]] int etcd_stream_add(struct etcd_stream *stream, struct bytes chunk,
                                  struct failure *failure);
/* Call it after the last chunk. */
[[nodiscard]] int etcd_stream_finish(struct etcd_stream *stream, struct failure *failure);
/* The size of the snapshot, once it is finished. */
uint64_t etcd_stream_size(const struct etcd_stream *stream);
/* Replaces the buffer's contents with the next part of the snapshot. It is empty at the end. */
[[nodiscard]] int etcd_stream_read(struct etcd_stream *stream, struct buffer *buffer,
                                   struct failure *failure);
