#include "raftkvctl/pull/tree_modes.h"

#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "raftkvctl/input/walk.h"

struct restriction {
    int limit;
    const struct private_paths *private;
};

static bool is_as_pushed(const struct restriction *restriction, const char *path) {
    _cleanup_(file_permissions_deinit) struct file_permissions own = {0};
    _cleanup_close_ int fd =
        openat(restriction->limit, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

    return fd >= 0 && file_permissions_read(&own, fd) == 0 &&
           private_paths_is_as_pushed(restriction->private, path, &own) &&
           !private_paths_find(restriction->private, path, S_IFREG);
}

static int restrict_mode(int fd, const struct restriction *restriction, const char *path) {
    struct stat own, other;
    mode_t excess;

    if (fstat(fd, &own) < 0)
        return -errno;
    if (fstatat(restriction->limit, path, &other, AT_SYMLINK_NOFOLLOW) < 0 ||
        (own.st_mode & S_IFMT) != (other.st_mode & S_IFMT) || is_as_pushed(restriction, path))
        return 0;
    excess = own.st_mode & ~other.st_mode & (S_IRWXG | S_IRWXO);
    if (S_ISREG(own.st_mode)) /* a version may have dropped only the permission to execute */
        excess &= ~((other.st_mode & (S_IRGRP | S_IROTH)) >> 2);
    if (excess != 0 && (fchmod(fd, own.st_mode & ALLPERMS & ~excess) < 0 || fsync(fd) < 0))
        return -errno;
    return 0;
}

static int restrict_entry(void *restriction, struct walk_entry *entry, struct failure *) {
    _cleanup_close_ int fd = -1;

    if (!S_ISREG(entry->status.stx_mode) && !S_ISDIR(entry->status.stx_mode))
        return 0;
    fd = walk_entry_open(entry);
    return fd < 0 ? fd : restrict_mode(fd, restriction, entry->path);
}

int tree_modes_restrict(int tree, int limit, const struct private_paths *private,
                        struct failure *failure) {
    struct restriction restriction = {limit, private};
    const char *top = private->directory;
    const struct directory_walk walk = {.visit = restrict_entry, .data = &restriction, .top = top};
    int r = restrict_mode(tree, &restriction, ".");

    return r < 0 ? failure_at_path(failure, r, top, NULL) : directory_walk(tree, &walk, failure);
}
