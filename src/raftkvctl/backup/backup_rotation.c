#include "raftkvctl/backup/backup_rotation.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "backup/archive/write.h"
#include "backup/format/backup_read.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/memory.h"

#define TIME_PATTERN "[0-9]???????T??????.???Z"
/* An extended attribute of a backup whose revision the cluster has lost in a rollback. */
#define ROLLED_BACK "user.raftkv.rolled_back"

/* A file of the directory, other than the new backup. */
struct file {
    char name[NAME_MAX + 1];
    uint64_t revision;
    bool is_in_future; /* its name has a later date than that of the new backup */
};

/* Appends a struct file for each name that matches `pattern`. */
static int list_matching(const struct backup_rotation *rotation, const char *pattern,
                         struct buffer *files) {
    struct dirent **entries;
    int count = scandirat(rotation->fd, ".", &entries, NULL, NULL);

    if (count < 0)
        return -errno;
    while (count-- > 0) {
        _cleanup_free_ struct dirent *entry = entries[count];
        int order = strcmp(entry->d_name, rotation->name);
        struct file file = {.is_in_future = order > 0};

        if (fnmatch(pattern, entry->d_name, 0) != 0 || order == 0)
            continue;
        strcpy(file.name, entry->d_name);
        buffer_append(files, &file, sizeof file);
    }
    free(entries);
    return 0;
}

static int remove_files(const struct backup_rotation *rotation, const struct file *files,
                        size_t count) {
    int r = 0;

    for (size_t i = 0; i < count; i++)
        if (unlinkat(rotation->fd, files[i].name, 0) < 0 && errno != ENOENT)
            r = -errno;
    return r;
}

static int remove_matching(const struct backup_rotation *rotation, const char *pattern) {
    _cleanup_(buffer_deinit) struct buffer list = BUFFER_NULL;

    return list_matching(rotation, pattern, &list)
               ?: remove_files(rotation, (const struct file *)list.data,
                               list.size / sizeof(struct file));
}

int backup_rotation_remove_incomplete(const struct backup_rotation *rotation, const char *pattern) {
    _cleanup_free_ char *whole = xasprintf(ARCHIVE_INCOMPLETE "%s", pattern);

    return remove_matching(rotation, whole);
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

static int open_backup(const struct backup_rotation *rotation, const char *name) {
    return openat(rotation->fd, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
}

/* Returns the revision of a backup, or 0 if its header cannot be read or it is ROLLED_BACK. */
static uint64_t read_revision(const struct backup_rotation *rotation, const char *name) {
    _cleanup_close_ int fd = open_backup(rotation, name);
    _cleanup_(backup_file_deinit) struct backup_file file = {.fd = fd};
    _cleanup_(backup_header_deinit) struct backup_header header = {0};
    struct failure ignored;

    if (fd < 0 || fgetxattr(fd, ROLLED_BACK, NULL, 0) >= 0 ||
        backup_file_begin(&file, &header, &ignored) != 0)
        return 0;
    return header.snapshot.index;
}

/* Once the cluster has passed the backup's revision again, nothing else tells a rollback from a
 * wrong clock. Errors are ignored, because some file systems have no extended attributes. */
static void mark_rolled_back(const struct backup_rotation *rotation, const char *name) {
    _cleanup_close_ int fd = open_backup(rotation, name);

    if (fd >= 0)
        (void)fsetxattr(fd, ROLLED_BACK, "1", 1, 0);
}

/* The dates in the names come last, because a clock may have been wrong. */
static int oldest_first(const void *first, const void *second) {
    const struct file *a = first, *b = second;

    if (a->revision != b->revision)
        return a->revision < b->revision ? -1 : 1;
    return b->is_in_future - a->is_in_future ?: strcmp(a->name, b->name);
}

/* Sorts the files, oldest first. One without a revision stays behind the file with the previous
 * date. If a file is ahead of the new backup, the cluster has been rolled back: that file is
 * marked, and only the dates count this time. */
static void sort_by_age(const struct backup_rotation *rotation, struct file *files, size_t count) {
    uint64_t newest = read_revision(rotation, rotation->name), previous = 0;
    bool is_rolled_back = false;

    qsort(files, count, sizeof *files, oldest_first);
    for (size_t i = 0; i < count; i++) {
        uint64_t revision = read_revision(rotation, files[i].name);

        if (revision > newest) {
            mark_rolled_back(rotation, files[i].name);
            is_rolled_back = true;
        }
        previous = files[i].revision = revision ?: previous;
    }
    if (!is_rolled_back)
        qsort(files, count, sizeof *files, oldest_first);
}

int backup_rotation_prune(const struct backup_rotation *rotation, uint64_t keep) {
    _cleanup_free_ char *pattern = xasprintf("%s%s", TIME_PATTERN, strchr(rotation->name, '-'));
    _cleanup_(buffer_deinit) struct buffer list = BUFFER_NULL;
    int r = list_matching(rotation, pattern, &list);
    struct file *files = (struct file *)list.data;
    size_t count = list.size / sizeof *files;

    if (r != 0 || !files)
        return r;
    sort_by_age(rotation, files, count); /* even if all stay, to notice a rollback */
    return count < keep ? 0 : remove_files(rotation, files, count - (size_t)(keep - 1));
}

int backup_rotation_remove_all(const struct backup_rotation *rotation, uint64_t cluster_id) {
    _cleanup_free_ char *pattern = xasprintf("%s-%016" PRIx64 ".backup", TIME_PATTERN, cluster_id);

    return remove_matching(rotation, pattern);
}

void backup_rotation_close(struct backup_rotation *rotation) {
    if (rotation->fd >= 0)
        close(rotation->fd);
    free(rotation->incomplete);
}
