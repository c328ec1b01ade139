/* The subcommands of "raftkv-etcd snapshot": status, restore and export. The first two take the
 * options of etcdutl and etcdctl. */
#pragma once

#include <stdbool.h>

#include "backup/backup_source.h"

/* Whether the command line has the subcommand. As with etcdutl, options may precede it. */
bool snapshot_is_requested(int argc, char **argv);
/* Takes the whole command line, and may reorder it. Returns the exit status. */
int snapshot_command(int argc, char **argv);

/* ---- the subcommands ---- */

enum status_format { FORMAT_SIMPLE, FORMAT_TABLE, FORMAT_JSON, FORMAT_FIELDS };

/* snapshot_status.c: prints the status. */
int snapshot_status(const char *file, enum status_format format,
                    const struct backup_context *context, struct failure *failure);

struct settings;

struct restore_request {
    const char *file;
    struct settings *settings; /* the name, the data directory and the initial members */
    bool skip_hash_check, continues_revisions;
    uint64_t bump;
};

/* snapshot_restore.c */
int snapshot_restore(const struct restore_request *request, const struct backup_context *context,
                     struct failure *failure);

struct export_request {
    const char *backup, *file;
    const char *password_file; /* NULL: prompt if a password is needed */
};

/* snapshot_export.c. A negative result is an error of the backup's file. */
int snapshot_export(const struct export_request *request, const struct backup_context *context,
                    struct failure *failure);
