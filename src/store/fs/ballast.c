#include "store/fs/ballast.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/shortage.h"
#include "store/fs/space.h"

/* The ballast frees only this many bytes at a time, because another program that is filling the
 * disk takes whatever space the write leaves. */
enum { PORTION = 1024 * 1024 };

/* Two files are on the same file system if either their devices or their mounts are equal. Neither
 * test is enough alone. One file system may have several mounts. One mount may have several
 * devices: overlayfs has one for its directories and one for the files from each layer, and btrfs
 * one for each subvolume. */
struct location {
    dev_t device;
    uint64_t mount; /* 0: unknown, as before Linux 5.8 */
};

struct ballast {
    char *path;
    struct location location;
    uint64_t size, kept;
    /* btrfs frees an extent only as a whole, so each portion must be a separate extent. */
    bool needs_portions;
    bool is_inherited; /* the file was there at the start, so its extents are unknown */
    struct ballast *next;
};

/* A process may run several nodes, so a write finds its ballast by the file system. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct ballast *all;
static _Thread_local bool uses_more;

static uint64_t mount_of(int at, const char *path) {
    struct statx status;

    if (statx(at, path, AT_EMPTY_PATH, STATX_MNT_ID, &status) < 0)
        return 0;
    return status.stx_mask & STATX_MNT_ID ? status.stx_mnt_id : 0;
}

static bool share_space(struct location a, struct location b) {
    return a.device == b.device || (a.mount != 0 && a.mount == b.mount);
}

/* Returns the bytes that the file really occupies. In a copied data directory, the file may have
 * holes. */
static uint64_t allocated(const struct stat *status) {
    uint64_t size = (uint64_t)status->st_size, blocks = (uint64_t)status->st_blocks * 512;

    return size < blocks ? size : blocks;
}

static void look(struct ballast *ballast) {
    struct stat status;

    ballast->size = stat(ballast->path, &status) == 0 ? allocated(&status) : 0;
}

/* A copy keeps the original's mtime, which is then older than its creation time. Not every file
 * system records a creation time. */
static bool is_unchanged_copy(const char *path) {
    struct statx status;

    return statx(AT_FDCWD, path, 0, STATX_BTIME | STATX_MTIME, &status) == 0 &&
           (status.stx_mask & STATX_BTIME) && status.stx_mtime.tv_sec < status.stx_btime.tv_sec;
}

/* Whether the file comes from a read-only layer of overlayfs. Opening such a file for writing
 * copies it to the writable layer, which changes its ctime. An interrupted start, or a chown, may
 * have made that copy already. */
static bool came_from_read_only_layer(const char *path) {
    _cleanup_close_ int fd = -1;
    struct stat before, after;

    if (is_unchanged_copy(path))
        return true;
    if (stat(path, &before) < 0)
        return false;
    fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return is_out_of_space(-errno);
    return fstat(fd, &after) == 0 && (after.st_ctim.tv_sec != before.st_ctim.tv_sec ||
                                      after.st_ctim.tv_nsec != before.st_ctim.tv_nsec);
}

struct ballast *ballast_open(const char *directory) {
    struct ballast *ballast = xcalloc(1, sizeof *ballast);
    struct statfs file_system;
    uint32_t type = statfs(directory, &file_system) == 0 ? (uint32_t)file_system.f_type : 0;
    struct stat status;

    ballast->path = xasprintf("%s/ballast", directory);
    if (stat(directory, &status) == 0)
        ballast->location = (struct location){status.st_dev, mount_of(AT_FDCWD, directory)};
    ballast->needs_portions = type == BTRFS_SUPER_MAGIC;
    /* Remove a ballast that comes from a container image. It reserves nothing, and copying it to
     * the writable layer may use up the free space. */
    if (type == OVERLAYFS_SUPER_MAGIC && came_from_read_only_layer(ballast->path))
        (void)unlink(ballast->path);
    look(ballast);
    ballast->is_inherited = ballast->size > 0;
    pthread_mutex_lock(&lock);
    ballast->next = all;
    all = ballast;
    pthread_mutex_unlock(&lock);
    return ballast;
}

struct ballast *ballast_close(struct ballast *ballast) {
    if (!ballast)
        return NULL;
    pthread_mutex_lock(&lock);
    for (struct ballast **p = &all; *p; p = &(*p)->next)
        if (*p == ballast) {
            *p = ballast->next;
            break;
        }
    pthread_mutex_unlock(&lock);
    free(ballast->path);
    free(ballast);
    return NULL;
}

static bool cut(struct ballast *ballast, uint64_t size) {
    _cleanup_close_ int fd = open(ballast->path, O_WRONLY | O_CLOEXEC);

    if (fd < 0 || ftruncate(fd, (off_t)size) < 0)
        return false;
    look(ballast);
    return true;
}

/* ---- building ---- */

/* Calls fallocate() once for each portion. XFS requires free space for the whole range of a call,
 * even for the part that is already allocated. */
static bool allocate_portions(int fd, uint64_t size) {
    for (uint64_t at = 0; at < size; at += PORTION)
        if (fallocate(fd, 0, (off_t)at, (off_t)MIN(PORTION, size - at)) < 0)
            return false;
    return true;
}

/* Whether to replace a file that existed before this start. Such a file may be one large extent
 * instead of one extent per portion. It is replaced only if a new file is sure to fit. */
static bool should_replace(const struct ballast *ballast, uint64_t size) {
    uint64_t free;

    return ballast->needs_portions && ballast->is_inherited && size >= ballast->size &&
           store_free_space(ballast->path, &free) == 0 && free > 2 * size;
}

/* On ZFS, fallocate() succeeds, but only sets the file's size. */
static int check_allocated(int fd, uint64_t size) {
    struct stat status;

    (void)fdatasync(fd); /* if this fails, a power failure loses only the reservation */
    if (fstat(fd, &status) < 0)
        return -errno;
    return allocated(&status) < size ? -EOPNOTSUPP : 0;
}

/* Grows the file to `size`, and fills any holes from copying. After a failure, truncates the file
 * to its previous size. */
static int allocate(const struct ballast *ballast, uint64_t size) {
    _cleanup_close_ int fd = open(ballast->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int r;

    if (fd < 0)
        return store_space_error(-errno);
    r = allocate_portions(fd, size) ? check_allocated(fd, size) : store_space_error(-errno);
    if (r < 0 && ftruncate(fd, (off_t)ballast->size) < 0)
        return -errno;
    return r;
}

int ballast_build(struct ballast *ballast, uint64_t size) {
    int r = 0;

    pthread_mutex_lock(&lock);
    look(ballast); /* an administrator may have removed the file to free space */
    if (should_replace(ballast, size) && cut(ballast, 0))
        ballast->is_inherited = false;
    if (size > ballast->size) {
        r = allocate(ballast, size);
        if (r == 0)
            ballast->size = size;
    }
    pthread_mutex_unlock(&lock);
    return r;
}

void ballast_take_back(struct ballast *ballast, uint64_t size) {
    while (size > ballast_size(ballast) && ballast_build(ballast, size) == -ENOSPC)
        size -= MIN(size, PORTION);
}

void ballast_keep(struct ballast *ballast, uint64_t size) {
    pthread_mutex_lock(&lock);
    ballast->kept = size;
    pthread_mutex_unlock(&lock);
}

uint64_t ballast_size(const struct ballast *ballast) {
    uint64_t size;

    pthread_mutex_lock(&lock);
    size = ballast->size;
    pthread_mutex_unlock(&lock);
    return size;
}

static uint64_t available(const struct ballast *ballast) {
    uint64_t kept = uses_more ? ballast->kept / 2 : ballast->kept;

    return ballast->size > kept ? ballast->size - kept : 0;
}

uint64_t ballast_available(const struct ballast *ballast) {
    uint64_t size;

    pthread_mutex_lock(&lock);
    size = available(ballast);
    pthread_mutex_unlock(&lock);
    return size;
}

/* ---- shrinking ---- */

static bool give(struct location location) {
    bool given = false;

    pthread_mutex_lock(&lock);
    for (struct ballast *ballast = all; ballast && !given; ballast = ballast->next) {
        uint64_t portion = available(ballast);

        if (!share_space(ballast->location, location) || portion == 0)
            continue;
        given = cut(ballast, ballast->size - (portion < PORTION ? portion : PORTION));
    }
    pthread_mutex_unlock(&lock);
    return given;
}

/* Preserves errno for the caller. */
bool ballast_give(int descriptor) {
    int error = errno;
    struct stat status;
    bool given = fstat(descriptor, &status) == 0 &&
                 give((struct location){status.st_dev, mount_of(descriptor, "")});

    errno = error;
    return given;
}

static bool lacks_inodes(const char *directory) {
    struct disk_room disk;

    return store_measure_disk(directory, &disk) == 0 && disk.lacks_inodes;
}

bool ballast_give_for(const char *path) {
    _cleanup_free_ char *directory = xstrdup(path);
    char *slash = strrchr(directory, '/');
    int error = errno;
    struct stat status;
    bool given;

    if (slash)
        *slash = '\0';
    given = slash && stat(directory, &status) == 0 && !lacks_inodes(directory) &&
            give((struct location){status.st_dev, mount_of(AT_FDCWD, directory)});
    errno = error;
    return given;
}

void ballast_use_more(bool more) {
    uses_more = more;
}
