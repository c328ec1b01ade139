/* Where a backup is written. The functions return 0 or a negative errno. */
#pragma once

#include "backup/format/backup_read.h"
#include "base/file.h"

/* A file beside the one that is wanted, which it replaces when it is complete and on the disk. */
struct target {
    const char *path;     /* as the user has given it */
    char *final;          /* the same behind symbolic links; NULL: standard output */
    struct new_file file; /* for standard output, only its descriptor is set */
};

/* "-" is standard output. -ENOTSUP: that is a terminal. -EEXIST: the path is not a regular file. */
int target_open(struct target *target, const char *path);
/* Writes and empties the buffer. */
int target_write(struct target *target, struct buffer *buffer);
/* Verifies what is on the disk, not in the page cache. Returns as backup_read(). */
int target_read_back(struct target *target, const struct backup_visitor *visitor,
                     struct failure *failure);
/* If the file to be replaced is a backup of another cluster, keeps it as FILE.CLUSTER. */
int target_keep_foreign(const struct target *target, uint64_t cluster_id);
bool target_is_file(const struct target *target);
/* Whether the target is a pipe or a socket whose reader has taken all data in time, and still waits
 * for its end. A later failure of the reader cannot be seen. */
bool target_wait_for_reader(const struct target *target, uint32_t timeout_ms);
/* Syncs the file, and renames it to `final`. */
int target_finish(struct target *target);
/* Removes the file unless it was finished. */
void target_close(struct target *target);
/* Describes a negative result of these functions. */
const char *target_strerror(int error);
