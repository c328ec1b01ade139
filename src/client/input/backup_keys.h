/*
 * Reads the keys with one prefix out of a raftkv backup (format/backup.h), in two passes with
 * bounded memory. The first verifies the file and collects the range tombstones, which come after
 * the keys. The second delivers the keys that no tombstone hides.
 */
#pragma once

#include <sys/types.h>

#include "client/input/export.h"
#include "format/backup.h"

struct backup_keys {
    /* Set by the caller, with zeros in the rest. */
    struct bytes prefix;
    backup_progress progress; /* is called in both passes, until the first key is delivered */
    export_taker *take;
    void *data; /* for both */

    /* Results */
    uint64_t stored;  /* of the first pass: keys with the prefix, hidden ones included */
    uint64_t visible; /* of the second pass: those that are not hidden, skipped ones included */
    Raftkv__V1__StoredDelete *tombstones[RANGE_DELETES_MAX];
    size_t tombstones_count;

    int fd;
    off_t start;
    bool owns_fd;
    uint64_t skip;
};

/* Whether an unread source starts like a backup. Consumes nothing. */
bool source_is_backup(struct source *source);

/*
 * The first pass, over a source for which source_is_backup() was true. Unless that is a regular
 * file, it is copied to an unnamed file in $TMPDIR or /var/tmp. Returns 0, ERROR_INVALID_ARGUMENT
 * for a damaged backup, or a negative errno, which may come with a message in `failure`.
 */
int backup_keys_verify(struct backup_keys *keys, struct source *source, struct failure *failure);

/* The second pass: calls `take` for the keys after the first `skip`, in order. Returns as
 * export_read() does. The descriptor of the source must still be open. */
int backup_keys_read(struct backup_keys *keys, uint64_t skip, struct failure *failure);

void backup_keys_deinit(struct backup_keys *keys);
