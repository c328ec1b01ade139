#include "base/file.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include "base/check.h"
#include "base/cleanup.h"

/* The prefix of file_save()'s temporary names. Backups and archives must use another prefix, for
 * two reasons. They do not lock their temporary files, so file_remove_incomplete() would remove
 * those files. And their own clean-up ignores locks, so it would remove file_save()'s files. */
#define SAVING_PREFIX ".raftkv-saving"

enum { READ_SIZE_MIN = 4096 };

bool path_exists(const char *path) {
    return access(path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

bool file_is_mounted_secret(const char *path) {
    struct statfs system;

    return statfs(path, &system) == 0 && (system.f_flags & ST_RDONLY) &&
           (system.f_type == TMPFS_MAGIC || system.f_type == (typeof(system.f_type))RAMFS_MAGIC);
}

int fd_read(int fd, struct buffer *buffer, size_t size) {
    while (buffer->size < size) {
        size_t room = MAX(buffer->capacity - buffer->size, READ_SIZE_MIN);
        size_t wanted = MIN(size - buffer->size, room);
        ssize_t n = read(fd, buffer_reserve(buffer, wanted), wanted);

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return n < 0 ? -errno : 0;
        buffer->size += (size_t)n;
    }
    return 0;
}

int fd_write(int fd, struct bytes data) {
    for (size_t done = 0; done < data.size;) {
        ssize_t n = write(fd, data.data + done, data.size - done);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return -errno;
        done += (size_t)n;
    }
    return 0;
}

int file_load(const char *path, int flags, size_t max, struct buffer *buffer) {
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | flags, 0);
    int r = fd < 0 ? -errno : fd_read(fd, buffer, max + 1);

    *buffer_reserve(buffer, 1) = '\0';
    return buffer->size > max ? -EFBIG : r;
}

int sync_directory_at(int at, const char *path) {
    _cleanup_close_ int fd = openat(at, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

int new_file_open(struct new_file *file, const char *prefix) {
    _cleanup_free_ char *name = xasprintf("%s.XXXXXX", prefix);
    int fd = mkostemp(name, O_CLOEXEC);

    if (fd < 0)
        return -errno;
    *file = (struct new_file){.is_open = true, .fd = fd, .temporary = TAKE(name)};
    return 0;
}

static int give_name(const struct new_file *file, int at, const char *path, bool exclusive) {
    check(file->temporary);
    if (!exclusive)
        return renameat(AT_FDCWD, file->temporary, at, path) < 0 ? -errno : 0;
#ifdef RENAME_NOREPLACE
    if (renameat2(AT_FDCWD, file->temporary, at, path, RENAME_NOREPLACE) == 0)
        return 0;
    if (errno == EEXIST)
        return -errno;
#endif
    /* Some file systems, and musl, lack RENAME_NOREPLACE. linkat() never replaces a file either. */
    if (linkat(AT_FDCWD, file->temporary, at, path, 0) < 0)
        return -errno;
    (void)unlink(file->temporary);
    return 0;
}

static int commit(struct new_file *file, int at, const char *path, bool exclusive) {
    _cleanup_free_ char *copy = xstrdup(path);
    int r = fsync(file->fd) < 0 ? -errno : give_name(file, at, path, exclusive);

    file->is_committed = r == 0;
    return r < 0 ? r : sync_directory_at(at, dirname(copy));
}

int new_file_commit(struct new_file *file, int at, const char *path) {
    return commit(file, at, path, false);
}

void new_file_close(struct new_file *file) {
    if (file->temporary && !file->is_committed)
        (void)unlink(file->temporary);
    if (file->is_open)
        close(file->fd);
    free(file->temporary);
    *file = (struct new_file){0};
}

static void remove_unless_locked(int directory, const char *name) {
    _cleanup_close_ int fd =
        openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

    if (fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) == 0)
        (void)unlinkat(directory, name, 0);
}

void file_remove_incomplete(const char *path) {
    _cleanup_closedir_ DIR *directory = opendir(path);
    const struct dirent *entry;

    while (directory && (entry = readdir(directory)))
        if (fnmatch(SAVING_PREFIX ".??????", entry->d_name, 0) == 0)
            remove_unless_locked(dirfd(directory), entry->d_name);
}

/* Creates a temporary file, and locks it so that file_remove_incomplete() in other processes leaves
 * it alone. If such a process removes the file just before it is locked, creates another file. */
static int open_locked(struct new_file *file, const char *directory) {
    _cleanup_free_ char *prefix = xasprintf("%s/" SAVING_PREFIX, directory);
    struct stat status;

    for (;;) {
        int r = new_file_open(file, prefix);

        if (r < 0)
            return r;
        /* An error is harmless: where locks do not work, file_remove_incomplete() removes
         * nothing. */
        (void)flock(file->fd, LOCK_EX);
        if (fstat(file->fd, &status) < 0)
            return -errno;
        if (status.st_nlink > 0)
            return 0;
        new_file_close(file);
    }
}

/* Writes `data` to a named temporary file, and renames that file to `path`. O_TMPFILE would leave
 * nothing behind after a crash. But on btrfs, a file that is synced before it has a name can be
 * empty after a power failure. */
static int save(const char *path, struct bytes data, const struct file_options *options) {
    _cleanup_(new_file_close) struct new_file file = {0};
    _cleanup_free_ char *copy = xstrdup(path);
    const char *directory = dirname(copy);
    int r;

    file_remove_incomplete(directory);
    r = open_locked(&file, directory);
    if (r < 0)
        return r;
    if ((options->group && fchown(file.fd, 0, options->group->gr_gid) < 0) ||
        fchmod(file.fd, options->mode) < 0)
        return -errno;
    return fd_write(file.fd, data) ?: commit(&file, AT_FDCWD, path, options->exclusive);
}

/* Blocks all signals while saving, so that only SIGKILL or a crash can leave a temporary file. */
int file_save(const char *path, struct bytes data, const struct file_options *options) {
    sigset_t all, before;
    int r;

    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    r = save(path, data, options);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return r;
}
