#include "raftkvctl/input/walk.h"

#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"

int failure_at_path(struct failure *failure, int r, const char *top, const char *path) {
    failure_set(failure, ERROR_INTERNAL, "%.200s%s%.250s: %s.", top, path ? "/" : "", path ?: "",
                strerror(-r));
    return r;
}

int directory_create_parents(int at, const char *path, mode_t mode) {
    _cleanup_free_ char *parent = xstrdup(path);

    for (char *slash = strchr(parent + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdirat(at, parent, mode) < 0 && errno != EEXIST)
            return -errno;
        *slash = '/';
    }
    return 0;
}

static bool is_same_inode(const struct statx *a, const struct statx *b) {
    return a->stx_ino == b->stx_ino && a->stx_dev_major == b->stx_dev_major &&
           a->stx_dev_minor == b->stx_dev_minor;
}

int walk_entry_follow(struct walk_entry *entry) {
    struct statx directory;

    if (!S_ISLNK(entry->status.stx_mode))
        return 0;
    if (statx(entry->at, entry->name, 0, STATX_BASIC_STATS, &entry->status) < 0)
        return -errno;
    entry->is_followed = true;
    for (const struct walk_entry *inside = entry; inside; inside = inside->parent) {
        if (statx(inside->at, "", AT_EMPTY_PATH, STATX_INO, &directory) < 0)
            return -errno;
        if (is_same_inode(&directory, &entry->status))
            return -ELOOP;
    }
    return 0;
}

int walk_entry_open(const struct walk_entry *entry) {
    int type = S_ISDIR(entry->status.stx_mode) ? O_DIRECTORY : O_NONBLOCK | O_NOCTTY;
    int fd = openat(entry->at, entry->name,
                    O_RDONLY | O_CLOEXEC | type | (entry->is_followed ? 0 : O_NOFOLLOW));

    return fd < 0 ? -errno : fd;
}

static int is_child(const struct dirent *entry) {
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int compare_names(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int walk_contents(int fd, const struct walk_entry *parent, const struct directory_walk *walk,
                         struct failure *failure);

static int walk_one(struct walk_entry *entry, const struct directory_walk *walk,
                    struct failure *failure) {
    _cleanup_close_ int fd = -1;
    int r;

    if (statx(entry->at, entry->name, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS, &entry->status) < 0)
        return -errno;
    r = walk->visit(walk->data, entry, failure);
    if (r != 0 || entry->skip || !S_ISDIR(entry->status.stx_mode))
        return r;
    fd = walk_entry_open(entry);
    if (fd < 0)
        return fd;
    r = walk_contents(fd, entry, walk, failure);
    if (r != 0 || !walk->leave)
        return r;
    return walk->leave(walk->data, entry, failure);
}

/* Visits the contents of the directory `fd`. `parent` is that directory's entry, or NULL if it is
 * the top directory. */
static int walk_contents(int fd, const struct walk_entry *parent, const struct directory_walk *walk,
                         struct failure *failure) {
    _cleanup_free_ struct dirent **names = NULL;
    int count = scandirat(fd, ".", &names, is_child, compare_names), r = 0;

    if (count < 0)
        return failure_at_path(failure, -errno, walk->top, parent ? parent->path : NULL);
    for (int i = 0; i < count && r == 0; i++) {
        const char *name = names[i]->d_name;
        _cleanup_free_ char *path = parent ? xasprintf("%s/%s", parent->path, name) : xstrdup(name);
        struct walk_entry entry = {.parent = parent,
                                   .at = fd,
                                   .name = name,
                                   .path = path,
                                   .depth = parent ? parent->depth + 1 : 0};

        r = walk_one(&entry, walk, failure);
        if (r < 0 && failure->code == ERROR_OK)
            failure_at_path(failure, r, walk->top, path);
    }
    for (int i = 0; i < count; i++)
        free(names[i]);
    return r;
}

int directory_walk(int fd, const struct directory_walk *walk, struct failure *failure) {
    failure->code = ERROR_OK;
    return walk_contents(fd, NULL, walk, failure);
}
