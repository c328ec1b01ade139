#include "raftkvctl/bulk/exclusions.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/escape.h"
#include "base/spelling.h"
#include "base/starts_with.h"
#include "base/text_join.h"
#include "base/without_const.h"
#include "raftkvctl/compare/key_stream.h"
#include "raftkvctl/compare/selection.h"

enum { NAMES_SHOWN_MAX = 5, COMPARED_NAME_MIN = 4 };

/* Excludes each key that consists of the string `literal`, followed by text that matches
 * `pattern`. */
static void exclude_keys(struct exclusions *exclusions, const char *literal, const char *pattern) {
    struct word_list *list = &exclusions->patterns;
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

/* Excludes the keys that match the pattern and, in case it names a directory, all keys below
 * them. */
static void exclude_tree(struct exclusions *exclusions, const char *literal, const char *pattern) {
    _cleanup_free_ char *folder = selection_folder(pattern), *below = NULL;

    if (!folder)
        return;
    if (strcmp(folder, pattern) != 0)
        exclude_keys(exclusions, literal, pattern);
    below = xasprintf("%s*", folder);
    /* If the pattern matches the pushed prefix itself, apply it only below that prefix. Otherwise
     * "*.d" would exclude every file of a push to "conf.d/". */
    if (!*literal && fnmatch(below, exclusions->prefix, 0) == 0)
        literal = exclusions->prefix;
    if (pattern[strlen(pattern) - 1] != '*')
        exclude_keys(exclusions, literal, below);
}

static const char *without_dot(const char *path) {
    return starts_with(path, "./") ? path + 2 : path;
}

/* If a leading part of `path` names the directory `top`, returns the rest of `path`. Otherwise
 * returns NULL. Directories are compared by inode, so any path to `top` counts. */
static const char *path_below(int top, const char *path) {
    const char *rest = NULL;
    struct stat wanted, found;

    if (fstat(top, &wanted) < 0)
        return NULL;
    for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        _cleanup_free_ char *start = xasprintf("%.*s/", (int)(slash - path), path);

        if (stat(start, &found) == 0 && found.st_dev == wanted.st_dev &&
            found.st_ino == wanted.st_ino)
            rest = slash + 1;
    }
    return rest;
}

/* Whether the pattern is a name, which has no slash except at its end. */
static bool is_name(const char *pattern) {
    size_t size = strcspn(pattern, "/");

    return size > 0 && strlen(pattern) <= size + 1;
}

/* Adds every plausible interpretation of an --exclude= pattern, so that push does not publish a
 * file by mistake. In "push conf app/", the file conf/secret can be named in three ways: by its key
 * (app/secret), by its path in the pushed directory `top` (secret), or by the path that the shell
 * completes (conf/secret). As in rsync and Git, a name matches at any depth, and a leading slash
 * stands for the pushed directory. */
static void add_pattern(struct exclusions *exclusions, int top, const char *pattern) {
    const char *prefix = exclusions->prefix;
    const char *path = without_dot(pattern), *rest = path_below(top, path);
    size_t fixed = strcspn(pattern, "*?[\\");
    bool has_prefix = starts_with(pattern, prefix);

    if (has_prefix || (pattern[fixed] && strncmp(pattern, prefix, fixed) == 0))
        exclude_tree(exclusions, "", pattern);
    if (*pattern != '*' && !(rest && *pattern == '/') &&
        (!has_prefix || faccessat(top, prefix, F_OK, 0) == 0))
        exclude_tree(exclusions, prefix, *path == '/' ? path + 1 : path);
    if (*pattern != '*' && is_name(pattern) && is_name(path)) {
        _cleanup_free_ char *deeper = xasprintf("*/%s", pattern);

        exclude_tree(exclusions, prefix, deeper);
    }
    if (rest)
        exclude_tree(exclusions, prefix, rest);
}

void exclusions_init(struct exclusions *exclusions, const struct arguments *arguments,
                     const char *prefix, int top) {
    exclusions->prefix = prefix;
    exclusions->count = arguments->exclude.count;
    exclusions->list = xcalloc(exclusions->count + 1, sizeof *exclusions->list);
    for (size_t i = 0; i < exclusions->count; i++) {
        struct exclusion *exclusion = &exclusions->list[i];

        exclusion->given = arguments->exclude.words[i];
        exclusion->first = exclusions->patterns.count;
        add_pattern(exclusions, top, exclusion->given);
        exclusion->count = exclusions->patterns.count - exclusion->first;
    }
}

static bool matches(const struct exclusions *exclusions, struct exclusion *exclusion,
                    const char *key) {
    for (size_t i = 0; i < exclusion->count; i++)
        if (fnmatch(exclusions->patterns.words[exclusion->first + i], key, 0) == 0)
            return exclusion->has_matched = true;
    return false;
}

bool exclusions_match(struct exclusions *exclusions, const char *key) {
    bool any = false;

    for (size_t i = 0; i < exclusions->count; i++)
        any |= matches(exclusions, &exclusions->list[i], key);
    return any;
}

/* `part` is a pattern without a slash. In an ending such as *.key, only swapped characters count,
 * because other differences usually make another ending. */
static bool may_be_typo(const char *part, const char *name) {
    const char *literal = part + (*part == '*');
    struct spelling_match match;

    if (strpbrk(literal, "*?[\\") || strlen(literal) < COMPARED_NAME_MIN)
        return false;
    if (*part == '*')
        return strlen(name) >= strlen(literal) &&
               spelling_is_transposition(literal, name + strlen(name) - strlen(literal));
    return strcmp(part, name) != 0 &&
           (spelling_is_transposition(part, name) ||
            (spelling_compare(part, name, &match) && match.distance <= 1));
}

void exclusions_note_included(struct exclusions *exclusions, const char *name, const char *path) {
    for (size_t i = 0; i < exclusions->count; i++) {
        struct exclusion *exclusion = &exclusions->list[i];
        _cleanup_free_ char *parts = xstrdup(exclusion->given);

        for (char *rest = parts; rest && !exclusion->has_matched && !exclusion->similar;)
            if (may_be_typo(strsep(&rest, "/"), name))
                exclusion->similar = text_escape((const uint8_t *)path, strlen(path));
    }
}

/* Push leaves a key with a lease alone in any case, so no pattern is the reason why that stays. */
static void note_key(struct exclusions *exclusions, const Raftkv__V1__KeyValue *item) {
    _cleanup_free_ char *key = xasprintf("%.*s", (int)item->key.len, (const char *)item->key.data);

    for (size_t i = 0; i < exclusions->count; i++) {
        struct exclusion *exclusion = &exclusions->list[i];

        if (matches(exclusions, exclusion, key) && item->lease == 0 &&
            ++exclusion->kept <= NAMES_SHOWN_MAX) {
            _cleanup_free_ char *shown = text_escape(item->key.data, item->key.len);

            text_join(&exclusion->kept_names, ", ", shown);
        }
    }
}

/* A pattern may be for files that exist only at times, so matching nothing is no error in itself.
 */
static int report(const struct exclusion *exclusion, struct invocation *invocation) {
    char more[48] = "";

    if (!exclusion->has_matched && exclusion->similar)
        return fail_usage(invocation,
                          "--exclude=%s matches no file and no key, but looks like a misspelling "
                          "for %s. Nothing was pushed. If the pattern is right, put one character "
                          "of the similar name in brackets, as in [n]ame.",
                          exclusion->given, exclusion->similar);
    if (!exclusion->has_matched)
        warning("--exclude=%s matches no file and no key.", exclusion->given);
    if (exclusion->kept > NAMES_SHOWN_MAX)
        snprintf(more, sizeof more, ", and %" PRIu64 " more", exclusion->kept - NAMES_SHOWN_MAX);
    if (exclusion->kept > 0)
        notice("--exclude=%s matches existing keys, which are neither updated nor deleted: %s%s.",
               exclusion->given, exclusion->kept_names, more);
    return 0;
}

int exclusions_report(struct exclusions *exclusions, struct invocation *invocation) {
    _cleanup_(key_stream_close) struct key_stream stream = {0};
    int status = exclusions->count == 0 ? 0 : key_stream_open_names(&stream, invocation);

    for (; status == 0 && stream.item; status = key_stream_advance(&stream))
        note_key(exclusions, stream.item);
    for (size_t i = 0; status == 0 && i < exclusions->count; i++)
        status = report(&exclusions->list[i], invocation);
    return status;
}

void exclusions_deinit(struct exclusions *exclusions) {
    for (size_t i = 0; i < exclusions->patterns.count; i++)
        free(without_const(exclusions->patterns.words[i]));
    free(exclusions->patterns.words);
    for (size_t i = 0; i < exclusions->count; i++) {
        free(exclusions->list[i].kept_names);
        free(exclusions->list[i].similar);
    }
    free(exclusions->list);
}
