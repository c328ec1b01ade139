#include "raftkvctl/pull/key_files.h"

#include <errno.h>
#include <limits.h>

#include "base/cleanup.h"
#include "base/escape.h"
#include "base/file.h"
#include "base/limits.h"
#include "raftkvctl/compare/unfinished.h"
#include "raftkvctl/input/walk.h"

/* An error message lists invalid keys up to this many bytes, and only counts the remaining ones. */
enum { NAMED_SIZE_MAX = 440 };

/* Pull creates this file in its work directory once it has pulled a key without a lease, so that it
 * can notice if all such keys disappear. The file's content is the name of the prefix. */
#define PUSHED "pushed"

/* Consul stores each folder as an empty key that ends with a slash. Such a key is no file. */
static const struct raftkv_item *next_file(const struct raftkv_mirror *mirror,
                                           struct raftkv_bytes after) {
    const struct raftkv_item *item = raftkv_mirror_next(mirror, after);

    while (item && item->value.size == 0 &&
           ((const char *)item->key.data)[item->key.size - 1] == '/')
        item = raftkv_mirror_next(mirror, item->key);
    return item;
}

#define KEY_EACH(item, mirror)                                                                   \
    for (const struct raftkv_item *(item) = next_file(mirror, (struct raftkv_bytes){0}); (item); \
         (item) = next_file(mirror, (item)->key))

/* Checks one component of a key, such as "b" in "a/b/c". Returns why it cannot be a file name, or
 * NULL if it can. */
static const char *fault_of_part(const uint8_t *part, size_t size) {
    if (size == 0)
        return "has an empty part";
    if (size <= 2 && memcmp(part, "..", size) == 0)
        return "has the part \".\" or \"..\"";
    if (size > NAME_MAX)
        return "has a part of more than 255 bytes";
    return memchr(part, '\0', size) ? "has a NUL byte" : NULL;
}

/* Returns a malloc'd phrase that says why the key cannot be a file, or NULL if it can. */
static char *fault_of_key(struct key_files keys, struct bytes key) {
    size_t start = strlen(keys.prefix);

    if (key.size < start || memcmp(key.data, keys.prefix, start) != 0)
        return xstrdup("is not below the prefix");
    for (unsigned depth = 0; depth <= FILE_DEPTH_MAX; depth++) {
        const uint8_t *slash = memchr(key.data + start, '/', key.size - start);
        size_t end = slash ? (size_t)(slash - key.data) : key.size;
        const char *fault = fault_of_part(key.data + start, end - start);

        if (fault)
            return xstrdup(fault);
        if (!slash)
            return NULL;
        if (raftkv_mirror_get(keys.mirror, (struct raftkv_bytes){key.data, end})) {
            _cleanup_free_ char *other = escape_excerpt((struct bytes){key.data, end});

            return xasprintf("is below the file %s", other);
        }
        start = end + 1;
    }
    return xasprintf("is more than %d directories deep", FILE_DEPTH_MAX);
}

bool key_files_are_pushed(struct key_files keys) {
    KEY_EACH (item, keys.mirror)
        if (item->lease == 0)
            return true;
    return false;
}

static bool were_pushed(struct key_files keys) {
    _cleanup_free_ char *path = xasprintf("%s/" PUSHED, keys.work_path);
    _cleanup_(buffer_deinit) struct buffer prefix = BUFFER_NULL;

    return file_load(path, 0, KEY_SIZE_MAX, &prefix) == 0 &&
           bytes_compare(buffer_bytes(&prefix), text_bytes(keys.prefix)) == 0;
}

int key_files_note_pushed(struct key_files keys, struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/" PUSHED, keys.work_path);
    const struct file_options options = {.mode = 0600};
    int r = were_pushed(keys) ? 0 : file_save(path, text_bytes(keys.prefix), &options);

    return r < 0 ? failure_at_path(failure, r, path, NULL) : 0;
}

int key_files_check(struct key_files keys, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer named = BUFFER_NULL;
    size_t count = 0, unnamed = 0;
    char rest[48] = "";

    KEY_EACH (item, keys.mirror) {
        const struct bytes key = {item->key.data, item->key.size};
        _cleanup_free_ char *fault = fault_of_key(keys, key), *name = NULL, *phrase = NULL;

        count++;
        if (!fault)
            continue;
        name = escape_excerpt(key);
        if (unfinished_folder_size(key) > 0)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "A push or revert is not finished, as the key %s shows. If it was "
                               "interrupted, run it again or undo it.",
                               name);
        phrase = xasprintf("%s%s %s", named.size > 0 ? "; " : "", name, fault);
        if (named.size > 0 && named.size + strlen(phrase) > NAMED_SIZE_MAX)
            unnamed++;
        else
            buffer_append_text(&named, phrase);
    }
    if (count == 0)
        return failure_set(failure, ERROR_NOT_FOUND, "There is no key below %s.", keys.prefix);
    if (!key_files_are_pushed(keys) && were_pushed(keys))
        return failure_set(
            failure, ERROR_NOT_FOUND,
            "All pushed keys below %s are gone, and only keys with a lease are left. "
            "If that is intended, delete %s/" PUSHED ", and start pull again.",
            keys.prefix, keys.work_path);
    if (named.size == 0)
        return 0;
    if (unnamed > 0)
        snprintf(rest, sizeof rest, "; and %zu more", unnamed);
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "Some keys cannot be files: %.*s%s.",
                       (int)named.size, (const char *)named.data, rest);
}

static int write_key_file(int directory, const char *path, struct bytes value) {
    _cleanup_close_ int fd = -1;
    int r = directory_create_parents(directory, path, 0700);

    if (r < 0)
        return r;
    fd = openat(directory, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd < 0 ? -errno : fd_write(fd, value);
}

int key_files_write(struct key_files keys, int directory, const char *top,
                    struct failure *failure) {
    const size_t skipped = strlen(keys.prefix);

    KEY_EACH (item, keys.mirror) {
        _cleanup_free_ char *path = xasprintf("%.*s", (int)(item->key.size - skipped),
                                              (const char *)item->key.data + skipped);
        int r = write_key_file(directory, path, (struct bytes){item->value.data, item->value.size});

        if (r < 0)
            return failure_at_path(failure, r, top, path);
    }
    return 0;
}
