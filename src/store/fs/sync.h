/*
 * sync: how bytes reach the disk. A sync that failed must end the process: the kernel may have
 * dropped the pages, and the next sync would answer 0. The raft log, the state and the small files
 * beside them all sync through here.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "base/error.h"
#include "base/memory.h"
#include "base/store_text.h"

/*
 * Sets the function that ends the process after a failed sync. Berkeley DB would otherwise retry,
 * and the retry can succeed although the kernel has dropped the pages. The default prints the
 * reason and calls _exit(). Call it before any environment is opened.
 */
void store_set_sync_failed(void (*callback)(const char *reason));

/* open() with O_CLOEXEC that takes space from the ballast if it has to. Here, and wherever
 * else in this file ENOSPC is reported, that includes a used-up quota. */
int store_open(const char *path, int flags, mode_t mode);
/* The same for mkdir() with the mode 0700, and for rename(). Both return a negative errno. */
int store_mkdir(const char *path);
int store_rename(const char *from, const char *to);

/* Makes the file's content durable. Does not return when the sync fails (store_set_sync_failed). */
void store_sync(int fd);
/* The same without the file's times: what Berkeley DB would call for its own files. */
void store_sync_data(int fd);
/* Writes a file's dirty pages from `offset` on, and waits for them. That does not make them
 * durable, but keeps the final sync short, which syncs of other files may have to wait for. */
void store_write_out(int fd, off_t offset);
/* Syncs the entries of a directory. -errno when it can't be opened. */
int store_sync_directory(const char *path);

/* Whether the negative errno of a read means a lack of resources, and says nothing of the file. */
bool store_error_passes(int error);
/* Returns `damage` if the negative errno of a read means that the content is lost. */
enum damage store_damage_of(int error, enum damage damage);
/* Reads up to size bytes; less only at the end of the file. Negative errno. */
ssize_t store_read_at(int fd, void *data, size_t size, off_t offset);
/*
 * Reads a file to its end, so that what it holds is in memory. Berkeley DB takes what it can't read
 * for the end of a log, without a word: whoever lets it look for that end does this first. 0, or
 * negative errno.
 */
int store_read_through(const char *path);
/* Writes all of it. Negative errno (-ENOSPC when the ballast has nothing to give
 * up either); how much was written is unknown then. */
int store_write_at(int fd, const void *data, size_t size, off_t offset);
/* The same for at most IOV_MAX adjacent pieces. */
int store_write_pieces_at(int fd, const struct iovec *pieces, size_t count, off_t offset);
/* The same for what can do without: it takes nothing from the ballast. */
int store_write_if_free(int fd, const void *data, size_t size, off_t offset);
/* After a write that has set errno: whether it found no space, and is worth a second try, as the
 * ballast (ballast.h) has given some up. */
bool store_finds_space(int fd);

/*
 * Replaces directory/name durably with a new file of `file_size` bytes: the data, and then a hole.
 * Writes and syncs directory/temporary, renames it, and syncs the directory. Negative errno.
 */
int store_replace_data(const char *directory, const char *name, const char *temporary,
                       struct bytes data, size_t file_size);

/*
 * Small text files that are replaced as a whole: lines `key=value`, and a last line with the
 * CRC-32C of those before.
 */
enum { SMALL_FILE_MAX = 32 * 1024 };

/* As store_replace_data(), through NAME.new. */
int store_replace_file(const char *directory, const char *name, const char *text);
/*
 * Reads directory/name; *ret_text (to free) is without the last line. -ENOENT when there is none;
 * -EBADMSG when it is not such a file or its checksum is wrong.
 */
int store_read_file(const char *directory, const char *name, char **ret_text);
