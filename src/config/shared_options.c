#include "config/shared_options.h"

#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/memory.h"
#include "base/text_join.h"
#include "config/option_values.h"
#include "config/options.h"

/* ---- reporting ---- */

/* Whether the key at `index` is a limit on the history that is not in force. Such a key must not be
 * treated as having its default value, because any value would shorten the history. */
static bool is_unset(const struct options *options, size_t index) {
    return (index == KEY_HISTORY && options->history_changes > 0) ||
           (index == KEY_HISTORY_BYTES && !options->history_bytes_is_set);
}

/* Creates a setting to send to other nodes. A list that is too long is replaced by a checksum in
 * quotation marks. Members can still compare the checksum. No node copies it, because a valid list
 * has no quotation marks. */
static struct shared_setting make_setting(size_t index, const char *value) {
    struct shared_setting setting = {0};
    size_t length = strlen(value);
    char *end = setting.value;

    snprintf(setting.key, sizeof setting.key, "%s", option_keys[index].name);
    if (length >= sizeof setting.value) {
        snprintf(setting.value, sizeof setting.value, "(a list of %zu bytes, checksum \"%08x\")",
                 length, crc32c(0, value, length));
        return setting;
    }
    /* Members compare the text, so a time span is always written without spaces. */
    for (; *value; value++)
        if (*value != ' ' || option_keys[index].type != OPTION_SPAN)
            *end++ = *value;
    return setting;
}

static struct shared_setting get_setting(const struct options *options, size_t index) {
    char buffer[OPTION_VALUE_MAX];

    if (is_unset(options, index))
        return make_setting(index, "");
    return make_setting(index, option_value(options, &option_keys[index], buffer));
}

void shared_options_format(const struct options *options, char ret[static SETTINGS_TEXT_SIZE]) {
    ret[0] = 0;
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (option_keys[i].shared)
            settings_text_append(ret, get_setting(options, i));
}

/* ---- inheriting ---- */

struct heir {
    struct options options;
    struct {
        struct shared_setting wanted;
        bool is_mentioned, differs, may_copy, is_copied;
    } keys[KEY_COUNT];
};

static void note_mention(void *data, const struct option_key *key, const struct options *,
                         const char *, unsigned line) {
    struct heir *heir = data;

    heir->keys[key - option_keys].is_mentioned = line > 0;
}

/* Login tokens did not expire by default before 0.13.0. An upgrade gives the current default to
 * such a cluster, and so must a restore. */
static bool is_former_default(const struct inheritance *inheritance, size_t index,
                              const char *value) {
    return index == KEY_ETCD_TOKEN_LIFETIME && strcmp(value, "0s") == 0 && inheritance->release &&
           strverscmp(inheritance->release, "0.13") < 0;
}

static void compare_key(struct heir *heir, size_t index, const struct inheritance *inheritance) {
    const struct option_key *key = &option_keys[index];
    struct shared_setting *wanted = &heir->keys[index].wanted;
    bool is_omitted = false;
    char span[VALUE_TEXT_MAX];

    if (index == KEY_TLS_CERTIFICATE_LIFETIME && inheritance->lifetime_ms != 0)
        *wanted = make_setting(index, span_format(inheritance->lifetime_ms, span));
    else if (settings_text_find(inheritance->settings ?: "", key->name, wanted))
        is_omitted = inheritance->omits_tls && strcmp(key->section, "TLS") == 0;
    else
        return;
    if (strcmp(wanted->value, get_setting(&heir->options, index).value) == 0 ||
        is_former_default(inheritance, index, wanted->value))
        return;
    heir->keys[index].differs = true;
    heir->keys[index].may_copy = wanted->value[0] && !heir->keys[index].is_mentioned &&
                                 !is_omitted && !inheritance->only_compares;
}

/* Returns whether any key was copied. One copied key can make another valid: for example, a short
 * heartbeat allows a short election timeout. */
static bool copy_valid_keys(struct heir *heir) {
    bool has_copied = false;

    for (size_t i = 0; i < KEY_COUNT; i++)
        if (heir->keys[i].may_copy && !heir->keys[i].is_copied &&
            options_try_value(&heir->options, &option_keys[i], heir->keys[i].wanted.value))
            has_copied = heir->keys[i].is_copied = true;
    return has_copied;
}

static void add_to_message(char **list, const struct shared_setting *setting) {
    _cleanup_free_ char *text =
        xasprintf("%s%s=%s", setting->value[0] ? "" : "no ", setting->key, setting->value);

    text_join(list, ", ", text);
}

static char *format_lines(const struct heir *heir) {
    const char *section = "";
    char *lines = NULL;

    for (size_t i = 0; i < KEY_COUNT; i++) {
        const struct option_key *key = &option_keys[i];
        const char *value = heir->keys[i].wanted.value;
        const char *quote = strpbrk(value, "#;'\\") ? "\"" : "";
        _cleanup_free_ char *start = NULL, *heading = NULL;

        if (!heir->keys[i].is_copied)
            continue;
        if (strcmp(section, key->section) != 0)
            heading = xasprintf("[%s]\n", key->section);
        section = key->section;
        start = lines;
        lines = xasprintf("%s%s%s=%s%s%s\n", start ?: "", heading ?: "", key->name, quote, value,
                          quote);
    }
    return lines;
}

void shared_options_inherit(const char *name, const char *file,
                            const struct inheritance *inheritance, struct inherited_options *ret) {
    _cleanup_free_ struct heir *heir = xcalloc(1, sizeof *heir);

    *ret = (struct inherited_options){0};
    if (options_load_from(&heir->options, name, file, config_ignore_report, heir, note_mention) !=
        0)
        return;
    /* A new file will have SigningDirectory=, which rules out EtcdRules=yes. */
    if (heir->options.source != SOURCE_FILE)
        strcpy(heir->options.signing_directory, CONFIG_AUTHORITY_DIRECTORY);
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (option_keys[i].shared)
            compare_key(heir, i, inheritance);
    while (copy_valid_keys(heir))
        continue;
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (heir->keys[i].differs)
            add_to_message(heir->keys[i].is_copied ? &ret->copied : &ret->differing,
                           &heir->keys[i].wanted);
    ret->lines = format_lines(heir);
}

void inherited_options_deinit(struct inherited_options *inherited) {
    free(inherited->lines);
    free(inherited->copied);
    free(inherited->differing);
}
