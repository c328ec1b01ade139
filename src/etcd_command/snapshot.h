/* The subcommands of "raftkv-etcd snapshot": status, restore and export. The first two take the
 * options of etcdutl and etcdctl. */
#pragma once

#include "backup/backup_source.h"

/* Whether the command line asks for a snapshot subcommand. As with etcdutl, options may precede the
 * subcommand. */
bool snapshot_is_requested(int argc, char **argv);
/* Runs the snapshot subcommand, and returns the exit status. `argv` is the whole command line, and
 * may be reordered. */
[[nodiscard]] int snapshot_command(int argc, char **argv);

/* ---- the subcommands ---- */

enum status_format { FORMAT_SIMPLE, FORMAT_TABLE, FORMAT_JSON, FORMAT_FIELDS };

/* snapshot_status.c: prints the status. */
[[nodiscard]] int snapshot_status(const char *file, enum status_format format,
                                  const struct backup_context *context, struct failure *failure);

struct settings;

struct restore_request {
    const char *file;
    struct settings *settings; /* the name, the data directory and the initial members */
    bool skip_hash_check, continues_revisions;
    uint64_t bump;
};

/* snapshot_restore.c: writes the initial state of a new cluster from a backup. */
[[nodiscard]] int snapshot_restore(const struct restore_request *request,
                                   const struct backup_context *context, struct failure *failure);

struct export_request {
    const char *backup, *file;
    const char *password_file; /* NULL: prompt if a password is needed */
};

/* snapshot_export.c: converts a backup to a snapshot for etcd. A negative result is an error in
 * accessing the backup's file. */
[[nodiscard]] int snapshot_export(const struct export_request *request,
                                  const struct backup_context *context, struct failure *failure);
