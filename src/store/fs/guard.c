#include "store/fs/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/data_files.h"
#include "base/memory.h"
#include "base/store_text.h"

enum { WATCHED_MAX = 3 };

static struct watched {
    char *path;
    char *head; /* the path of a file that shows that the directory has data */
    int fd;     /* keeps the inode number from being reused */
} watched[WATCHED_MAX];
static _Atomic size_t count; /* incremented only when the new entry is complete */
static void (*on_replaced)(const char *reason);

static void watch(const char *path, const char *head) {
    int fd;

    for (size_t i = 0; i < count; i++)
        if (strcmp(watched[i].path, path) == 0)
            return;
    fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    check(count < WATCHED_MAX);
    watched[count] = (struct watched){xstrdup(path), xasprintf("%s/%s", path, head), fd};
    count++;
}

void guard_watch(const char *path, bool with_stores, void (*replaced)(const char *reason)) {
    if (count == 0)
        on_replaced = replaced;
    watch(path, DIRECTORY_IDENTITY);
    for (const struct data_file *file = data_files; with_stores && file->name; file++) {
        _cleanup_free_ char *store = file->head ? xasprintf("%s/%s", path, file->name) : NULL;

        if (store)
            watch(store, file->head);
    }
}

void guard_end(void) {
    for (; count > 0; count--) {
        free(watched[count - 1].path);
        free(watched[count - 1].head);
        close(watched[count - 1].fd);
    }
}

static bool is_replaced(const struct watched *directory) {
    struct stat own, found;

    if (fstat(directory->fd, &own) < 0 || stat(directory->path, &found) < 0)
        return false;
    if (own.st_dev == found.st_dev && own.st_ino == found.st_ino)
        return false; /* the path still leads to the open directory */
    return access(directory->head, F_OK) == 0;
}

void guard_check(void) {
    int error = errno;

    for (size_t i = 0; i < count; i++)
        if (is_replaced(&watched[i]))
            on_replaced(xasprintf("%s is no longer the directory that this node has opened; a disk "
                                  "may have been mounted there. Stopping without writing to it. "
                                  "The next start uses the data that is there now.",
                                  watched[i].path));
    errno = error;
}
