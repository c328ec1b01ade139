#include "client/pull/tree_modes.h"

#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "client/input/walk.h"

static int restrict_mode(int fd, int limit, const char *path) {
    struct stat own, other;
    mode_t excess;

    if (fstat(fd, &own) < 0)
        return -errno;
    if (fstatat(limit, path, &other, AT_SYMLINK_NOFOLLOW) < 0 ||
        (own.st_mode & S_IFMT) != (other.st_mode & S_IFMT))
        return 0;
    excess = own.st_mode & ~other.st_mode & (S_IRWXG | S_IRWXO);
    if (excess != 0 && (fchmod(fd, own.st_mode & ALLPERMS & ~excess) < 0 || fsync(fd) < 0))
        return -errno;
    return 0;
}

static int restrict_entry(void *limit, struct walk_entry *entry, struct failure *failure) {
    _cleanup_close_ int fd = -1;

    (void)failure;
    if (!S_ISREG(entry->status.stx_mode) && !S_ISDIR(entry->status.stx_mode))
        return 0;
    fd = walk_entry_open(entry);
    return fd < 0 ? fd : restrict_mode(fd, *(const int *)limit, entry->path);
}

int tree_modes_restrict(int tree, int limit, const char *top, struct failure *failure) {
    const struct directory_walk walk = {.visit = restrict_entry, .data = &limit, .top = top};
    int r = restrict_mode(tree, limit, ".");

    return r < 0 ? failure_at_path(failure, r, top, NULL) : directory_walk(tree, &walk, failure);
}
