/* Where a backup is written. The functions return 0 or a negative errno. */
#pragma once

#include "backup/format/backup_read.h"
#include "base/file.h"

/* The backup goes to a temporary file, which replaces `final` once it is complete and synced. */
struct target {
    const char *path;     /* as the user has given it */
    char *final;          /* `path` with symbolic links resolved; NULL: standard output */
    struct new_file file; /* for standard output, only its descriptor is set */
};

/* Whether the signal is a SIGHUP that the caller ignores, as nohup(1) does. A backup or an archiver
 * must then keep running. */
bool signal_is_ignored_hangup(int number);

/* Opens the target; "-" is standard output. Returns -ENOTSUP if standard output is a terminal, and
 * -EEXIST if the path exists but is not a regular file. */
[[nodiscard]] int target_open(struct target *target, const char *path);
/* Writes and empties the buffer. */
[[nodiscard]] int target_write(struct target *target, struct buffer *buffer);
/* Verifies the backup by reading it from the disk, not the page cache. The return values are those
 * of backup_read(). */
[[nodiscard]] int target_read_back(struct target *target, const struct backup_visitor *visitor,
                                   struct failure *failure);
/* Keeps the new backup from overwriting a backup of another cluster. If the target FILE holds such
 * a backup, it is renamed to FILE.ID, where ID identifies that other cluster. */
[[nodiscard]] int target_keep_foreign(const struct target *target, uint64_t cluster_id);
bool target_is_file(const struct target *target);
/* Waits for the reader of a pipe or socket. Returns true if the reader has taken all data in time,
 * and has not closed its end. Returns false for any other kind of target. The reader may still fail
 * later. */
bool target_wait_for_reader(const struct target *target, uint32_t timeout_ms);
/* Syncs the file, and renames it to `final`. */
[[nodiscard]] int target_finish(struct target *target);
/* Removes the file unless it was finished. */
void target_close(struct target *target);
/* Describes a negative result of these functions. */
const char *target_strerror(int error);
