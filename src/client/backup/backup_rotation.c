#include "client/backup/backup_rotation.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "backup/archive/write.h"
#include "base/file.h"
#include "base/memory.h"

#define TIME_PATTERN "[0-9]???????T??????.???Z"

/* Removes the files that match `pattern`. It keeps the new backup, and the `spared` other files
 * whose names sort last. */
static int remove_matching(const struct backup_rotation *rotation, const char *pattern,
                           uint64_t spared) {
    struct dirent **entries;
    int count = scandirat(rotation->fd, ".", &entries, NULL, alphasort), r = 0;

    if (count < 0)
        return -errno;
    while (count-- > 0) {
        _cleanup_free_ struct dirent *entry = entries[count];

        if (fnmatch(pattern, entry->d_name, 0) != 0 || strcmp(entry->d_name, rotation->name) == 0)
            continue;
        if (spared > 0)
            spared--;
        else if (unlinkat(rotation->fd, entry->d_name, 0) < 0 && errno != ENOENT)
            r = -errno;
    }
    free(entries);
    return r;
}

int backup_rotation_remove_incomplete(const struct backup_rotation *rotation, const char *pattern) {
    _cleanup_free_ char *whole = xasprintf(ARCHIVE_INCOMPLETE "%s", pattern);

    return remove_matching(rotation, whole, 0);
}

int backup_rotation_open(struct backup_rotation *rotation, const char *directory) {
    bool created;

    rotation->directory = directory;
    rotation->incomplete = xasprintf("%s/" ARCHIVE_INCOMPLETE, directory);
    created = mkdir(directory, 0700) == 0;
    if (!created && errno != EEXIST)
        return -errno;
    rotation->fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (rotation->fd < 0)
        return -errno;
    /* Ignore other errors, because some network file systems cannot lock a directory. A concurrent
     * run would fail there. */
    if (flock(rotation->fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
        return -errno;
    return created ? sync_directory_at(rotation->fd, "..")
                   : backup_rotation_remove_incomplete(rotation, "*");
}

char *backup_rotation_new_path(struct backup_rotation *rotation, uint64_t cluster_id) {
    char seconds[sizeof "20000101T000000"] = "";
    struct timespec now;
    struct tm utc;

    clock_gettime(CLOCK_REALTIME, &now);
    strftime(seconds, sizeof seconds, "%Y%m%dT%H%M%S", gmtime_r(&now.tv_sec, &utc));
    snprintf(rotation->name, sizeof rotation->name, "%s.%03dZ-%016" PRIx64 ".backup", seconds,
             (int)(now.tv_nsec / 1000000), cluster_id);
    return xasprintf("%s/%s", rotation->directory, rotation->name);
}

int backup_rotation_prune(const struct backup_rotation *rotation, uint64_t keep) {
    _cleanup_free_ char *pattern = xasprintf("%s%s", TIME_PATTERN, strchr(rotation->name, '-'));

    return remove_matching(rotation, pattern, keep - 1);
}

void backup_rotation_close(struct backup_rotation *rotation) {
    if (rotation->fd >= 0)
        close(rotation->fd);
    free(rotation->incomplete);
}
