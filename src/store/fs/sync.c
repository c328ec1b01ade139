#include "store/fs/sync.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/file.h"
#include "base/shortage.h"
#include "store/fs/ballast.h"
#include "store/fs/guard.h"
#include "store/fs/space.h"

static void print_and_exit(const char *reason) {
    fprintf(stderr, "%s\n", reason);
    _exit(EXIT_FAILURE);
}

static void (*sync_failed)(const char *reason) = print_and_exit;

static void end_by_failed_sync(void) {
    char reason[160];

    snprintf(reason, sizeof reason,
             "A sync of the disk failed (%s). Stopping, because written data may have been lost.",
             strerror(errno));
    sync_failed(reason);
    _exit(EXIT_FAILURE);
}

static void sync_or_die(int (*sync_function)(int fd), int fd) {
    while (sync_function(fd) < 0)
        if (errno != EINTR)
            end_by_failed_sync();
}

/* After a call that would have created `path` has set errno: whether to repeat it. */
static bool should_repeat(const char *path) {
    return errno == EINTR || (store_note_no_space(-errno) && ballast_give_for(path));
}

int store_open(const char *path, int flags, mode_t mode) {
    int fd;

    guard_check();
    do
        fd = open(path, flags | O_CLOEXEC, mode);
    while (fd < 0 && should_repeat(path));
    if (fd < 0)
        errno = -store_space_error(-errno);
    return fd;
}

int store_mkdir(const char *path) {
    while (mkdir(path, 0700) < 0)
        if (!should_repeat(path))
            return store_space_error(-errno);
    return 0;
}

int store_rename(const char *from, const char *to) {
    while (rename(from, to) < 0)
        if (!should_repeat(to))
            return store_space_error(-errno);
    return 0;
}

void store_set_sync_failed(void (*callback)(const char *reason)) {
    sync_failed = callback;
}

void store_sync(int fd) {
    sync_or_die(fsync, fd);
}

/* fdatasync: it writes the size and the blocks of a file too. */
void store_sync_data(int fd) {
    sync_or_die(fdatasync, fd);
}

/* The error of a page that could not be written is told once: the sync that follows would succeed.
 */
void store_write_out(int fd, off_t offset) {
    unsigned flags =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

    if (sync_file_range(fd, offset, 0, flags) < 0 && (errno == EIO || is_out_of_space(-errno)))
        end_by_failed_sync();
}

bool store_error_passes(int error) {
    return error == -EMFILE || error == -ENFILE || error == -ENOMEM;
}

enum damage store_damage_of(int error, enum damage damage) {
    bool is_lost = error == -ENOENT || error == -ENOTDIR || error == -EBADMSG || error == -EIO ||
                   error == -EUCLEAN;

    return is_lost ? damage : DAMAGE_NONE;
}

ssize_t store_read_at(int fd, void *data, size_t size, off_t offset) {
    size_t done = 0;

    while (done < size) {
        ssize_t n = pread(fd, (char *)data + done, size - done, offset + (off_t)done);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return -errno;
        if (n == 0)
            break;
        done += (size_t)n;
    }
    return (ssize_t)done;
}

bool store_finds_space(int fd) {
    return store_note_no_space(-errno) && ballast_give(fd);
}

static int write_at(int fd, const char *data, size_t size, off_t offset, bool insists) {
    while (size > 0) {
        ssize_t n = pwrite(fd, data, size, offset);

        if (n < 0 && (errno == EINTR || (insists && store_finds_space(fd))))
            continue;
        if (n < 0)
            return store_space_error(-errno);
        data += n;
        size -= (size_t)n;
        offset += n;
    }
    return 0;
}

int store_write_at(int fd, const void *data, size_t size, off_t offset) {
    return write_at(fd, data, size, offset, true);
}

int store_write_pieces_at(int fd, const struct iovec *pieces, size_t count, off_t offset) {
    ssize_t n;
    int r = 0;

    do
        n = pwritev(fd, pieces, (int)count, offset);
    while (n < 0 && (errno == EINTR || store_finds_space(fd)));
    if (n < 0)
        return store_space_error(-errno);
    /* A short write is rare, so its rest is written piece by piece. */
    for (size_t i = 0, written = (size_t)n; r == 0 && i < count; i++) {
        size_t size = pieces[i].iov_len, done = written < size ? written : size;

        r = store_write_at(fd, (const char *)pieces[i].iov_base + done, size - done,
                           offset + (off_t)done);
        written -= done;
        offset += (off_t)size;
    }
    return r;
}

int store_write_if_free(int fd, const void *data, size_t size, off_t offset) {
    return write_at(fd, data, size, offset, false);
}

int store_sync_directory(const char *path) {
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_DIRECTORY);

    if (fd < 0)
        return -errno;
    store_sync(fd);
    return 0;
}

static int write_all(int fd, const char *data, size_t size) {
    while (size > 0) {
        ssize_t n = write(fd, data, size);

        if (n < 0 && (errno == EINTR || store_finds_space(fd)))
            continue;
        if (n < 0)
            return -errno;
        data += n;
        size -= (size_t)n;
    }
    return 0;
}

/* Root may be writing into a directory of another user, who may have put a link there. */
static int write_and_sync(const char *path, struct bytes data, size_t file_size) {
    _cleanup_close_ int fd = store_open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0600);
    int r;

    if (fd < 0)
        return -errno;
    r = write_all(fd, (const char *)data.data, data.size);
    if (r < 0)
        return r;
    if (file_size > data.size && ftruncate(fd, (off_t)file_size) < 0)
        return -errno;
    store_sync(fd);
    return 0;
}

int store_replace_data(const char *directory, const char *name, const char *temporary,
                       struct bytes data, size_t file_size) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);
    _cleanup_free_ char *new_path = xasprintf("%s/%s", directory, temporary);
    int r = write_and_sync(new_path, data, file_size);

    if (r == 0)
        r = store_rename(new_path, path);
    if (r < 0) {
        unlink(new_path);
        return store_space_error(r);
    }
    return store_sync_directory(directory);
}

int store_replace_file(const char *directory, const char *name, const char *text) {
    _cleanup_free_ char *temporary = xasprintf("%s.new", name);
    _cleanup_free_ char *whole =
        xasprintf("%schecksum=%08" PRIx32 "\n", text, crc32c(0, text, strlen(text)));

    return store_replace_data(directory, name, temporary, text_bytes(whole), strlen(whole));
}

int store_read_through(const char *path) {
    enum { PART_SIZE = 256 * 1024 };
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    _cleanup_free_ uint8_t *part = xmalloc(PART_SIZE);
    off_t offset = 0;
    ssize_t n;

    if (fd < 0)
        return -errno;
    while ((n = store_read_at(fd, part, PART_SIZE, offset)) > 0)
        offset += n;
    return (int)n;
}

int store_read_file(const char *directory, const char *name, char **ret_text) {
    static const char key[] = "checksum=";
    enum { LINE_SIZE = sizeof key - 1 + 8 + 1 };
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);
    struct buffer contents = BUFFER_NULL;
    int r = file_load(path, 0, SMALL_FILE_MAX, &contents);
    _cleanup_free_ char *text = (char *)contents.data;
    char expected[LINE_SIZE + 1];
    size_t size = contents.size;

    if (r < 0)
        return r == -EFBIG ? -EBADMSG : r;
    if (size < LINE_SIZE || strlen(text) != size)
        return -EBADMSG;
    size -= LINE_SIZE;
    snprintf(expected, sizeof expected, "%s%08" PRIx32 "\n", key, crc32c(0, text, size));
    if (strcmp(text + size, expected) != 0)
        return -EBADMSG;
    text[size] = '\0';
    *ret_text = TAKE(text);
    return 0;
}
