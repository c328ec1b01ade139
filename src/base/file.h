/*
 * file: reads whole files, and writes them so that a crash leaves the old contents or the new ones.
 * Functions return 0 or a negative errno. The store writes through store/fs/sync.h instead, where a
 * failed sync ends the process.
 */
#pragma once

#include <fcntl.h>
#include <grp.h>

#include "base/memory.h"

/* Whether the path exists. Also true if that cannot be determined; opening the file then reports
 * the error. */
bool path_exists(const char *path);

/* Whether the file is in read-only memory, as the secrets of a container are. Its mode then cannot
 * be changed, and says nothing about the accounts of the machine. */
bool file_is_mounted_secret(const char *path);

/* Appends to the buffer until it has `size` bytes, or the input ends. */
[[nodiscard]] int fd_read(int fd, struct buffer *buffer, size_t size);
[[nodiscard]] int fd_write(int fd, struct bytes data);
/* Appends a file's contents to the buffer, followed by a NUL that buffer->size does not count.
 * `flags` are additional flags for open(). Returns -EFBIG if the file is too large; the buffer then
 * has `max` + 1 bytes. */
[[nodiscard]] int file_load(const char *path, int flags, size_t max, struct buffer *buffer);
/* Syncs a directory. The arguments are those of openat(). */
[[nodiscard]] int sync_directory_at(int at, const char *path);

/* A file that has a temporary name until it is complete. */
struct new_file {
    bool is_open, is_committed;
    int fd;
    char *temporary;
};

/* Creates PREFIX.XXXXXX with mode 0600. */
[[nodiscard]] int new_file_open(struct new_file *file, const char *prefix);
/* Syncs the file, renames it to `path`, which is relative to `at`, and syncs that directory. */
[[nodiscard]] int new_file_commit(struct new_file *file, int at, const char *path);
/* Removes the file unless it was committed. */
void new_file_close(struct new_file *file);

struct file_options {
    mode_t mode;               /* regardless of the umask */
    const struct group *group; /* unless NULL, the file belongs to root and this group */
    bool exclusive;            /* fail with -EEXIST instead of replacing a file */
};

/* Writes a whole file atomically and durably. Calls file_remove_incomplete() for its directory. */
[[nodiscard]] int file_save(const char *path, struct bytes data,
                            const struct file_options *options);
/* Removes leftover temporary files from the directory `path`, and ignores errors. Such a file
 * remains if a process is killed during file_save(), and may hold a private key. */
void file_remove_incomplete(const char *path);
