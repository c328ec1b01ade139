/* key_stream: reads the selected keys in ascending order, from the cluster at one revision, or from
 * a backup, an archive, an export or a sorter. Functions that return an int return an exit status.
 */
#pragma once

#include "backup/backup_source.h"
#include "base/sorter.h"
#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/compare/sorted_export.h"
#include "raftkvctl/core/invocation.h"

/* The properties that distinguish two leases with the same ID. The fields are those of
 * raftkv.v1.Lease. */
struct lease_identity {
    uint64_t id, granted, ttl_ms, owner;
    bool of_other_user;
};

/* A reader of the selected keys, in ascending order. An open stream must not be moved in memory. A
 * zeroed stream is closed. */
struct key_stream {
    struct invocation *invocation;
    uint64_t revision;
    const Raftkv__V1__KeyValue *item; /* the current key; NULL after the last */

    /* If set, all keys with this prefix are read, whatever the command line selects. */
    const char *prefix;

    const char *path; /* the backup, archive or export; NULL when reading a cluster */
    struct backup_source source;
    Raftkv__V1__KeyValue record;
    struct buffer leases; /* an array of struct lease_identity, sorted by ID */

    /* The sorter that supplies the keys (borrowed), or NULL if they come from elsewhere. */
    struct sorter *sorted;

    struct sorted_export *export;
    struct file_modes *export_modes; /* borrowed; gets the mode of each key that is reached */
    bool lacks_mode;                 /* the export does not say which mode `item` has */

    bool is_latest, names_only;
    uint64_t page_revision;
    Response *page;
    size_t next; /* the index of the next item in `page` */
};

/* These functions open a stream at its first key. An empty point means the latest state. If the
 * cluster compacts that state while it is being read, the stream continues at a later revision, but
 * stream->revision keeps the revision at which it began. */
[[nodiscard]] int key_stream_open_cluster(struct key_stream *stream, struct invocation *invocation,
                                          struct point point);
[[nodiscard]] int key_stream_open_sorted(struct key_stream *stream, struct invocation *invocation,
                                         struct sorter *sorted);
/* Opens a stream of the cluster's latest keys without their values. It includes the keys that
 * --match or --exclude would leave out. */
[[nodiscard]] int key_stream_open_names(struct key_stream *stream, struct invocation *invocation);
/* The next three functions are for key_source_read(), which has set `invocation`, `prefix`, `path`
 * and `record`. They move to the first key, and fill `modes`. */
/* Reads a cluster at one revision, and fails if that is compacted meanwhile. */
[[nodiscard]] int key_stream_start_pinned(struct key_stream *stream, struct file_modes *modes,
                                          struct point point);
/* Reads the backup in `input`, or if that is NULL, the archive at stream->path. */
[[nodiscard]] int key_stream_start_backup(struct key_stream *stream, struct file_modes *modes,
                                          const struct source *input, struct point point);
[[nodiscard]] int key_stream_start_export(struct key_stream *stream, struct file_modes *modes,
                                          struct source *input);
/* Reads the modes of the keys of a stream from a cluster. Call it after the stream has been opened,
 * so that a mode of the latest state is never older than its key. */
[[nodiscard]] int key_stream_read_modes(const struct key_stream *stream, struct file_modes *modes);
[[nodiscard]] int key_stream_advance(struct key_stream *stream);
/* Returns the lease with this ID in the stream's backup or archive, or NULL if there is none. */
const struct lease_identity *key_stream_find_lease(const struct key_stream *stream, uint64_t id);
void key_stream_close(struct key_stream *stream);
