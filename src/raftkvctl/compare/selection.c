#include "raftkvctl/compare/selection.h"

#include <fnmatch.h>

#include "base/file_modes_root.h"
#include "base/shell.h"
#include "raftkvctl/compare/rollout_root.h"
#include "raftkvctl/compare/unfinished.h"
#include "raftkvctl/output/text.h"

const char *selection_key(const struct arguments *arguments) {
    return arguments->positional_count > 0 ? arguments->positional[0] : NULL;
}

const char *selection_check(const struct arguments *arguments) {
    bool has_range = arguments->prefix || arguments->match.count > 0;

    if (!selection_key(arguments) && !has_range)
        return "Select keys with KEY, --prefix=PREFIX or --match=PATTERN.";
    if (selection_key(arguments) && (has_range || arguments->exclude.count > 0))
        return "KEY cannot be used with --prefix, --match or --exclude.";
    /* An empty prefix usually comes from an unset shell variable. */
    if (arguments->prefix && !*arguments->prefix)
        return "--prefix must not be empty. To select all keys, use --match='*'.";
    return NULL;
}

struct bytes selection_start_of_patterns(const struct arguments *arguments) {
    const struct word_list *patterns = &arguments->match;
    const char *first = patterns->count > 0 ? patterns->words[0] : "";
    size_t size = strcspn(first, "*?[\\");

    for (size_t i = 1; i < patterns->count; i++)
        while (strncmp(first, patterns->words[i], size) != 0)
            size--;
    return (struct bytes){(const uint8_t *)first, size};
}

struct bytes selection_prefix(const struct arguments *arguments) {
    const char *prefix = selection_key(arguments) ?: arguments->prefix;

    return prefix ? (struct bytes){(const uint8_t *)prefix, strlen(prefix)}
                  : selection_start_of_patterns(arguments);
}

static bool matches_any(const struct word_list *patterns, const char *key) {
    for (size_t i = 0; i < patterns->count; i++)
        if (fnmatch(patterns->words[i], key, 0) == 0)
            return true;
    return false;
}

/* fnmatch() would stop at a NUL, so replace each NUL with 0xff, which never occurs in UTF-8. */
static char *text_to_match(struct bytes key) {
    char *text = xcalloc(key.size + 1, 1);

    for (size_t i = 0; i < key.size; i++)
        text[i] = (char)(key.data[i] ?: 0xff);
    return text;
}

bool selection_matches(const struct arguments *arguments, struct bytes key) {
    _cleanup_free_ char *text = NULL;

    if (arguments->match.count + arguments->exclude.count == 0)
        return true;
    text = text_to_match(key);
    return (arguments->match.count == 0 || matches_any(&arguments->match, text)) &&
           !matches_any(&arguments->exclude, text);
}

static bool ends_with_wildcard(const char *pattern) {
    const size_t length = strlen(pattern);

    return pattern[length - 1] == '*' && (length == 1 || pattern[length - 2] != '\\');
}

bool selection_excludes_all(const struct arguments *arguments, struct bytes prefix) {
    _cleanup_free_ char *text = text_to_match(prefix);

    for (size_t i = 0; i < arguments->exclude.count; i++)
        if (ends_with_wildcard(arguments->exclude.words[i]) &&
            fnmatch(arguments->exclude.words[i], text, 0) == 0)
            return true;
    return false;
}

static bool is_rollout_record(struct bytes key) {
    return key.size > strlen(ROLLOUT_ROOT) &&
           memcmp(key.data, ROLLOUT_ROOT, strlen(ROLLOUT_ROOT)) == 0 &&
           memmem(key.data, key.size, "//", 2);
}

bool selection_contains(const struct arguments *arguments, struct bytes key) {
    if (selection_key(arguments))
        return key.size == strlen(selection_key(arguments));
    /* A selection without a prefix leaves out the records of rollouts. A revert of all keys must
     * not resume a stopped rollout, or bring back the machines' old reports. */
    if (is_rollout_record(key) && selection_prefix(arguments).size == 0)
        return false;
    if (is_mode_of_other_key(key, selection_prefix(arguments)))
        return false;
    if (arguments->match.count + arguments->exclude.count == 0)
        return true;
    /* The marker of an unfinished push or revert is selected if its folder is. */
    key.size = unfinished_folder_size(key) ?: key.size;
    return selection_matches(arguments, key);
}

const char *selection_explain_empty(const struct arguments *arguments) {
    if (selection_key(arguments))
        return "The key exists at neither point. To select all keys that start with it, use "
               "--prefix=.";
    if (arguments->prefix && strpbrk(arguments->prefix, "*?["))
        return "No key is selected at either point. For a pattern, use --match= instead of "
               "--prefix=.";
    return "No key is selected at either point.";
}

char *selection_words(const struct arguments *arguments) {
    const char *key = selection_key(arguments);
    struct buffer words = BUFFER_NULL;

    if (key)
        shell_append(&words, *key == '-' ? "-- " : "", key);
    if (arguments->prefix)
        shell_append(&words, "--prefix=", arguments->prefix);
    for (size_t i = 0; i < arguments->match.count; i++)
        shell_append(&words, "--match=", arguments->match.words[i]);
    for (size_t i = 0; i < arguments->exclude.count; i++)
        shell_append(&words, "--exclude=", arguments->exclude.words[i]);
    return buffer_finish_text(&words);
}

char *selection_folder(const char *prefix) {
    if (!*prefix)
        return NULL;
    return xasprintf("%s%s", prefix, prefix[strlen(prefix) - 1] == '/' ? "" : "/");
}
