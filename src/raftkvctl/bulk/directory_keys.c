#include "raftkvctl/bulk/directory_keys.h"

#include <errno.h>
#include <fnmatch.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/limits.h"
#include "base/starts_with.h"
#include "base/temporary.h"
#include "raftkvctl/input/walk.h"
#include "raftkvctl/output/notice.h"

/* Links that lead to one directory twice at each level multiply its contents. So there are limits
 * on such links, and on what is read again because another link has led there before. */
enum {
    FOLLOWED_DIRECTORIES_MAX = 10000,
    REPEATED_ENTRIES_MAX = 200000,
    REPEATED_BYTES_MAX = 256 * 1024 * 1024,
};

struct followed_links {
    struct buffer targets;  /* of struct link_target, one for each link to a directory */
    unsigned repeated_from; /* the depth from which the walk repeats a directory; 0: it does not */
    uint64_t repeated_entries, repeated_bytes;
};

struct link_target {
    uint64_t inode, major, minor;
};

struct directory_reader {
    struct directory_keys *keys;
    const char *top;
    /* By depth: whether other users cannot reach the directory that the walk is in. */
    bool is_closed[FILE_DEPTH_MAX + 2];
    bool has_readable_file; /* by its own mode */
    struct followed_links links;
    struct buffer value;
};

static void reader_deinit(struct directory_reader *reader) {
    buffer_deinit(&reader->links.targets);
    buffer_deinit(&reader->value);
}

/* Whether a followed link leads into a directory that other users cannot enter, or that cannot be
 * examined. As for other files, the directories above the pushed one do not count. */
static bool leads_into_private(const struct directory_reader *reader,
                               const struct walk_entry *link) {
    _cleanup_free_ char *path = xasprintf("%s/%s", reader->top, link->path);
    _cleanup_free_ char *target = realpath(path, NULL), *top = realpath(reader->top, NULL);
    struct stat status;

    if (!target || !top)
        return true;
    for (char *slash; (slash = strrchr(target, '/'));) {
        *slash = 0;
        if (starts_with(top, target) && top[slash - target] == '/')
            return false;
        if (stat(target, &status) < 0 || !(status.st_mode & S_IXOTH))
            return true;
    }
    return false;
}

/* Whether the entry's own mode, or that of a directory on the way to it, keeps other users out. */
static bool is_private(const struct directory_reader *reader, const struct walk_entry *entry) {
    const mode_t needed = S_ISDIR(entry->status.stx_mode) ? S_IXOTH : S_IROTH;

    return reader->is_closed[entry->depth] || !(entry->status.stx_mode & needed) ||
           (entry->is_followed && leads_into_private(reader, entry));
}

static unsigned mode_of(const struct directory_reader *reader, const struct walk_entry *file) {
    bool is_executable = file->status.stx_mode & (S_IXUSR | S_IXGRP | S_IXOTH);

    return (is_private(reader, file) ? FILE_PRIVATE : 0) | (is_executable ? FILE_EXECUTABLE : 0);
}

/* Is also called for a directory that is too deep, and refuses it. */
static int check_file(const char *top, const struct walk_entry *entry, const char *key,
                      unsigned mode, struct failure *failure) {
    const size_t size_max = mode != 0 ? FILE_KEY_SIZE_MAX : KEY_SIZE_MAX;

    if (S_ISLNK(entry->status.stx_mode))
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "%s/%s is a symbolic link, not a regular file. To push what it leads to, "
            "use --dereference. To leave it out, use --exclude=.",
            top, entry->path);
    if (!S_ISREG(entry->status.stx_mode) && !S_ISDIR(entry->status.stx_mode))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s/%s is not a regular file. To leave it out, use --exclude=.", top,
                           entry->path);
    if (strlen(key) > size_max || entry->depth > FILE_DEPTH_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "A key may have %zu bytes and be %d directories deep. This path is too "
                           "long: %s/%s",
                           size_max, FILE_DEPTH_MAX, top, entry->path);
    return 0;
}

/* Adds a link's target. Returns whether an earlier link has the same one. */
static bool add_target(struct followed_links *links, const struct statx *status) {
    const struct link_target target = {status->stx_ino, status->stx_dev_major,
                                       status->stx_dev_minor};
    bool is_known = false;

    for (size_t at = 0; at < links->targets.size && !is_known; at += sizeof target)
        is_known = memcmp(links->targets.data + at, &target, sizeof target) == 0;
    buffer_append(&links->targets, &target, sizeof target);
    return is_known;
}

static int count_followed(struct followed_links *links, const char *top,
                          const struct walk_entry *entry, struct failure *failure) {
    if (entry->depth < links->repeated_from)
        links->repeated_from = 0;
    if (links->repeated_from > 0) {
        links->repeated_entries++;
        links->repeated_bytes += S_ISREG(entry->status.stx_mode) ? entry->status.stx_size : 0;
    }
    if (entry->is_followed && S_ISDIR(entry->status.stx_mode) &&
        add_target(links, &entry->status) && links->repeated_from == 0)
        links->repeated_from = entry->depth + 1;
    if (links->targets.size / sizeof(struct link_target) > FOLLOWED_DIRECTORIES_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "--dereference follows at most %d links to directories, and %s/%s is "
                           "one more. To leave some out, use --exclude=.",
                           FOLLOWED_DIRECTORIES_MAX, top, entry->path);
    if (links->repeated_entries > REPEATED_ENTRIES_MAX ||
        links->repeated_bytes > REPEATED_BYTES_MAX)
        return failure_set(
            failure, ERROR_TOO_LARGE,
            "Links to the same directory may repeat at most %d files and %d MiB, and "
            "%s/%s is beyond that. To leave some out, use --exclude=.",
            REPEATED_ENTRIES_MAX, REPEATED_BYTES_MAX >> 20, top, entry->path);
    return 0;
}

static int read_entry(void *data, struct walk_entry *entry, struct failure *failure) {
    struct directory_reader *reader = data;
    struct directory_keys *keys = reader->keys;
    int followed = keys->selection.dereference ? walk_entry_follow(entry) : 0;
    bool is_directory = S_ISDIR(entry->status.stx_mode);
    _cleanup_free_ char *key =
        xasprintf("%s%s%s", keys->selection.prefix, entry->path, is_directory ? "/" : "");
    const unsigned mode = mode_of(reader, entry);
    _cleanup_close_ int fd = -1;
    int r;

    entry->skip = exclusions_match(&keys->exclusions, key) || strcmp(entry->name, ".git") == 0 ||
                  (is_directory && fnmatch(".?*" PULL_WORK_SUFFIX, entry->name, 0) == 0);
    if (!entry->skip && followed < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The symbolic link %s/%s cannot be followed: %s. To leave it out, use "
                           "--exclude=.",
                           reader->top, entry->path, strerror(-followed));
    if (entry->skip)
        return 0;
    exclusions_note_included(&keys->exclusions, entry->name, entry->path);
    r = count_followed(&reader->links, reader->top, entry, failure);
    if (r != 0)
        return r;
    if (is_directory && entry->depth <= FILE_DEPTH_MAX) {
        reader->is_closed[entry->depth + 1] = mode & FILE_PRIVATE;
        return 0;
    }
    r = check_file(reader->top, entry, key, mode, failure);
    if (r != 0)
        return r;
    fd = walk_entry_open(entry);
    if (fd < 0)
        return fd;
    reader->value.size = 0;
    r = fd_read(fd, &reader->value, VALUE_SIZE_MAX + 1);
    if (r < 0)
        return r;
    if (reader->value.size > VALUE_SIZE_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "%s/%s is larger than %d MiB, the limit for a value.", reader->top,
                           entry->path, VALUE_SIZE_MAX >> 20);
    if (mode != 0)
        file_modes_add(&keys->modes, text_bytes(key), mode);
    reader->has_readable_file |= entry->status.stx_mode & S_IROTH;
    keys->count++;
    return sorter_add(keys->sorted, text_bytes(key), buffer_bytes(&reader->value), failure);
}

int directory_keys_read(struct directory_keys *keys, const struct arguments *arguments,
                        const char *prefix, struct failure *failure) {
    const char *path = arguments->positional[0];
    _cleanup_(reader_deinit) struct directory_reader reader = {.keys = keys, .top = path};
    const struct directory_walk walk = {.visit = read_entry, .data = &reader, .top = path};
    _cleanup_close_ int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct stat status;
    int r;

    if (fd < 0 || fstat(fd, &status) < 0)
        return failure_at_path(failure, -errno, path, NULL);
    reader.is_closed[0] = !(status.st_mode & S_IXOTH);
    keys->sorted = sorter_new(temporary_directory(), SORTER_MEMORY_DEFAULT);
    keys->selection = *arguments;
    keys->selection.positional_count = 0;
    keys->selection.prefix = prefix;
    exclusions_init(&keys->exclusions, arguments, prefix, fd);
    keys->selection.exclude = keys->exclusions.patterns;
    r = directory_walk(fd, &walk, failure);
    file_modes_sort(&keys->modes);
    if (r == 0 && reader.has_readable_file && reader.is_closed[0])
        warning("Other users cannot enter %s, so all its files count as private, and are pulled as "
                "such. To confirm that, run \"chmod o-r\" on the files; otherwise \"chmod o+x\" on "
                "the directory.",
                path);
    if (r != 0 || keys->count > 0)
        return r;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s has no file to push. An empty directory is refused, because it would "
                       "delete all keys below %s.",
                       path, prefix);
}

void directory_keys_deinit(struct directory_keys *keys) {
    file_modes_deinit(&keys->modes);
    exclusions_deinit(&keys->exclusions);
    sorter_free(keys->sorted);
}
