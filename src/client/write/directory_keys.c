#include "client/write/directory_keys.h"

#include <errno.h>
#include <fnmatch.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/limits.h"
#include "base/temporary.h"
#include "base/without_const.h"
#include "client/compare/selection.h"
#include "client/input/walk.h"

struct directory_reader {
    struct directory_keys *keys;
    const char *top;
    struct buffer value;
};

/* ---- exclusions ---- */

/* Excludes the keys that start with `literal`, and whose rest matches `pattern`. */
static void exclude_keys(struct directory_keys *keys, const char *literal, const char *pattern) {
    struct word_list *list = &keys->selection.exclude;
    struct buffer text = BUFFER_NULL;

    for (; *literal; literal++) {
        if (strchr("*?[\\", *literal))
            buffer_append_text(&text, "\\");
        buffer_append(&text, literal, 1);
    }
    buffer_append(&text, pattern, strlen(pattern) + 1);
    list->words = xrealloc(list->words, (list->count + 1) * sizeof *list->words);
    list->words[list->count++] = (char *)text.data;
}

/* The pattern may name a directory. */
static void exclude_tree(struct directory_keys *keys, const char *literal, const char *pattern) {
    _cleanup_free_ char *folder = selection_folder(pattern), *below = NULL;

    if (!folder)
        return;
    if (strcmp(folder, pattern) != 0)
        exclude_keys(keys, literal, pattern);
    below = xasprintf("%s*", folder);
    /* For the prefix "conf.d/", the tree of "*.d" is not the whole prefix. */
    if (!*literal && fnmatch(below, keys->selection.prefix, 0) == 0)
        literal = keys->selection.prefix;
    if (pattern[strlen(pattern) - 1] != '*')
        exclude_keys(keys, literal, below);
}

static const char *without_dot(const char *path) {
    return strncmp(path, "./", 2) == 0 ? path + 2 : path;
}

/* A pattern may be meant for the key, for the path from the directory `top`, or for the path as a
 * shell completes it. If it were read in only one way, a file that was to be left out could be
 * published. */
static void add_pattern(struct directory_keys *keys, int top, const char *pattern) {
    const char *prefix = keys->selection.prefix;
    _cleanup_free_ char *folder = selection_folder(without_dot(keys->selection.positional[0]));
    const char *path = without_dot(pattern);
    size_t fixed = strcspn(pattern, "*?[\\");
    bool has_prefix = strncmp(pattern, prefix, strlen(prefix)) == 0;

    if (has_prefix || (pattern[fixed] && strncmp(pattern, prefix, fixed) == 0))
        exclude_tree(keys, "", pattern);
    if (*pattern != '*' && (!has_prefix || faccessat(top, prefix, F_OK, 0) == 0))
        exclude_tree(keys, prefix, path);
    if (folder && strncmp(path, folder, strlen(folder)) == 0)
        exclude_tree(keys, prefix, path + strlen(folder));
}

/* ---- files ---- */

static int check_file(const char *top, const struct walk_entry *entry, const char *key,
                      struct failure *failure) {
    if (!S_ISREG(entry->status.stx_mode))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s/%s is %snot a regular file. To leave it out, use --exclude=.", top,
                           entry->path, S_ISLNK(entry->status.stx_mode) ? "a symbolic link, " : "");
    if (strlen(key) > KEY_SIZE_MAX || entry->depth > FILE_DEPTH_MAX)
        return failure_set(failure, ERROR_TOO_LARGE,
                           "A key may have %d bytes and be %d directories deep. This path is too "
                           "long: %s/%s",
                           KEY_SIZE_MAX, FILE_DEPTH_MAX, top, entry->path);
    return 0;
}

static int read_entry(void *data, struct walk_entry *entry, struct failure *failure) {
    struct directory_reader *reader = data;
    struct directory_keys *keys = reader->keys;
    bool is_directory = S_ISDIR(entry->status.stx_mode);
    _cleanup_free_ char *key =
        xasprintf("%s%s%s", keys->selection.prefix, entry->path, is_directory ? "/" : "");
    _cleanup_close_ int fd = -1;
    int r;

    entry->skip = strcmp(entry->name, ".git") == 0 ||
                  (is_directory && fnmatch(".?*" PULL_WORK_SUFFIX, entry->name, 0) == 0) ||
                  !selection_contains(&keys->selection, text_bytes(key));
    if (entry->skip || is_directory)
        return 0;
    r = check_file(reader->top, entry, key, failure);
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
    keys->count++;
    return sorter_add(keys->sorted, text_bytes(key), buffer_bytes(&reader->value), failure);
}

int directory_keys_read(struct directory_keys *keys, const struct arguments *arguments,
                        const char *prefix, struct failure *failure) {
    const char *path = arguments->positional[0];
    struct directory_reader reader = {.keys = keys, .top = path};
    const struct directory_walk walk = {.visit = read_entry, .data = &reader, .top = path};
    _cleanup_close_ int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int r;

    if (fd < 0)
        return failure_at_path(failure, -errno, path, NULL);
    keys->sorted = sorter_new(temporary_directory(), SORTER_MEMORY_DEFAULT);
    keys->selection = *arguments;
    keys->selection.positional_count = 0;
    keys->selection.prefix = prefix;
    keys->selection.exclude = (struct word_list){0};
    for (size_t i = 0; i < arguments->exclude.count; i++)
        add_pattern(keys, fd, arguments->exclude.words[i]);
    r = directory_walk(fd, &walk, failure);
    buffer_deinit(&reader.value);
    if (r != 0 || keys->count > 0)
        return r;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s has no file to push. An empty directory is refused, because it would "
                       "delete all keys below %s.",
                       path, prefix);
}

void directory_keys_deinit(struct directory_keys *keys) {
    for (size_t i = 0; i < keys->selection.exclude.count; i++)
        free(without_const(keys->selection.exclude.words[i]));
    free(keys->selection.exclude.words);
    sorter_free(keys->sorted);
}
