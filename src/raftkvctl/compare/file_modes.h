/*
 * Which pushed files are private or executable. Each such file has a second key, below
 * FILE_MODES_ROOT, whose value is 600, 700 or 755. That key cannot be below the pushed prefix,
 * where programs and pulls of all releases take every key for a file. It is always written in one
 * transaction with the file's key, so a watch of the prefix sees each change of a mode.
 *
 * A command that copies or compares keys reads their modes with this file. It writes them with
 * bulk/batch.h, and deletes them with bulk/mode_deletes.h.
 */
#pragma once

#include "backup/format/backup_keys.h"
#include "base/file_modes_root.h"
#include "raftkvctl/core/invocation.h"

/* The modes of the files that have one. A zeroed table is empty. */
struct file_modes {
    struct buffer rows;
    bool has_private;
    uint64_t revision; /* at which file_modes_read() has read the table */
};

/* Call file_modes_sort() before the next lookup, unless the keys were added in ascending order. */
void file_modes_add(struct file_modes *modes, struct bytes key, unsigned mode);
/* Like file_modes_add(), for a key below FILE_MODES_ROOT and its value. */
void file_modes_add_stored(struct file_modes *modes, struct bytes key, struct bytes value);
void file_modes_sort(struct file_modes *modes);
size_t file_modes_count(const struct file_modes *modes);
unsigned file_modes_find(const struct file_modes *modes, struct bytes key);
/* Leaves an empty table. */
void file_modes_deinit(struct file_modes *modes);

/* The keys with `prefix` from `first` up to `end`, which is excluded unless `includes_end` is set.
 * An empty member sets no limit. */
struct file_keys {
    struct bytes prefix, first, end;
    bool includes_end;
};

static inline struct file_keys file_keys_between(struct bytes first, struct bytes last) {
    return (struct file_keys){.first = first, .end = last, .includes_end = true};
}

/* The range below FILE_MODES_ROOT that holds the modes of some keys. */
struct file_modes_range {
    struct buffer prefix, from, to;
    Raftkv__V1__KeyRange message; /* borrows the buffers */
};

/* Fills a zeroed range. Returns false if none of the keys can have a mode. */
bool file_modes_range_set(struct file_modes_range *range, struct file_keys keys);
void file_modes_range_deinit(struct file_modes_range *range);
/* Returns a request for the keys of the range, which it borrows. */
Raftkv__V1__ListRequest file_modes_range_list(const struct file_modes_range *range);

/* Replaces the table with the modes that the keys had at `revision`, or have now if that is 0. The
 * read is stale if the command has --stale. Returns 0, or an error of transport_call_checked(). */
[[nodiscard]] int file_modes_read(struct file_modes *modes, struct invocation *invocation,
                                  struct file_keys keys, uint64_t revision,
                                  struct failure *failure);
/* Reads the modes from a backup whose context has `with_file_modes`, and that is at its first key.
 * Then returns its first key that is no such mode, like backup_keys_next(). */
[[nodiscard]] int file_modes_read_saved(struct file_modes *modes, struct backup_keys *keys,
                                        const struct snapshot_record **ret_first,
                                        struct failure *failure);
