/*
 * Which pushed files are private or executable. Each such file has a second key, below
 * FILE_MODES_ROOT, whose value is 600, 700 or 755. That key cannot be below the pushed prefix,
 * where programs and pulls of all releases take every key for a file. It is always written in one
 * transaction with the file's key, so a watch of the prefix sees each change of a mode.
 */
#pragma once

#include "backup/format/backup_keys.h"
#include "base/file_modes_root.h"
#include "raftkvctl/core/invocation.h"

/* A mode is a set of these flags. An ordinary file has none. */
enum { FILE_PRIVATE = 1, FILE_EXECUTABLE = 2 };

/* The modes of the files that have one. A zeroed table is empty. */
struct file_modes {
    struct buffer rows;
    bool has_private;
    bool is_unknown; /* the modes could not be read, and the table is empty */
};

/* Returns the mode as chmod(1) takes it, which is also the stored value. */
const char *file_mode_text(unsigned mode);

/* Call file_modes_sort() before the next lookup, unless the keys were added in ascending order. */
void file_modes_add(struct file_modes *modes, struct bytes key, unsigned mode);
/* Like file_modes_add(), for a key below FILE_MODES_ROOT and its value. */
void file_modes_add_stored(struct file_modes *modes, struct bytes key, struct bytes value);
void file_modes_sort(struct file_modes *modes);
size_t file_modes_count(const struct file_modes *modes);
unsigned file_modes_find(const struct file_modes *modes, struct bytes key);
/* Leaves an empty table. */
void file_modes_deinit(struct file_modes *modes);

/* Reads the modes of the keys that `selected` selects, at `point` from the cluster. Returns an exit
 * status. The modes are unknown if the node denies access to them, as one before release 0.13.0
 * does to a role for one prefix. */
[[nodiscard]] int file_modes_read(struct file_modes *modes, struct invocation *invocation,
                                  const struct arguments *selected, struct point point);
/* Reads the modes from a backup whose context has `with_file_modes`, and that is at its first key.
 * Then returns its first key that is no such mode, like backup_keys_next(). */
[[nodiscard]] int file_modes_read_saved(struct file_modes *modes, struct backup_keys *keys,
                                        const struct snapshot_record **ret_first,
                                        struct failure *failure);
