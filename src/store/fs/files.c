#include "store/fs/files.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "base/without_const.h"
#include "store/fs/guard.h"

enum { WALK_DESCRIPTORS = 8 };

int store_each_entry(const char *path, int (*visit)(void *data, const char *name), void *data) {
    _cleanup_closedir_ DIR *directory = opendir(path);
    const struct dirent *entry;
    int r = 0;

    if (!directory)
        return -errno;
    while (errno = 0, r == 0 && (entry = readdir(directory)))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            r = visit(data, entry->d_name);
    return r != 0 ? r : -errno;
}

bool store_is_missing(const char *directory, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    return access(path, F_OK) < 0 && errno == ENOENT;
}

int store_unlink(const char *path) {
    guard_check();
    return unlink(path) < 0 && errno != ENOENT ? -errno : 0;
}

int store_remove_file(const char *directory, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    return store_unlink(path);
}

static int remove_file(void *directory, const char *name) {
    return store_remove_file(directory, name);
}

int store_remove_directory(const char *path) {
    int r;

    r = store_each_entry(path, remove_file, without_const(path));
    if (r < 0)
        return r;
    return rmdir(path) < 0 ? -errno : 0;
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *) {
    guard_check();
    return remove(path) < 0 && errno != ENOENT ? -1 : 0;
}

int store_remove_tree(const char *path) {
    if (nftw(path, remove_one, WALK_DESCRIPTORS, FTW_DEPTH | FTW_PHYS) < 0 && errno != ENOENT)
        return -errno;
    return 0;
}
