#include "etcd_command/settings.h"

#include <stdarg.h>
#include <stdio.h>
#include <syslog.h>

#include "base/check.h"
#include "base/escape.h"
#include "etcd_command/values.h"

enum { NOTE_SIZE = 1024, NOTES_MAX = 1000 };

void settings_deinit(struct settings *settings) {
    for (size_t i = 0; i < setting_count; i++) {
        free(settings->values[i].text);
        free(settings->values[i].origin);
    }
    for (size_t i = 0; i < settings->notes_count; i++)
        free(settings->notes[i].text);
    free(settings->notes);
    *settings = (struct settings){0};
}

char *list_next(char **list) {
    for (char *entry; (entry = strsep(list, ","));) {
        size_t length;

        entry += strspn(entry, " \t\r\n");
        for (length = strlen(entry); length > 0 && strchr(" \t\r\n", entry[length - 1]); length--)
            entry[length - 1] = 0;
        if (length > 0)
            return entry;
    }
    return NULL;
}

/* ---- setting values ---- */

static bool is_choice(const char *choices, const char *text) {
    _cleanup_free_ char *copy = xstrdup(choices);

    for (char *rest = copy, *choice; (choice = strsep(&rest, "|"));)
        if (strcasecmp(choice, text) == 0)
            return true;
    return false;
}

/* Parses `text` as a value of the setting. Returns NULL if it is valid, and otherwise a description
 * of the valid values. */
static const char *parse(const struct setting *setting, const char *text, int64_t *ret) {
    *ret = 0;
    switch (setting->type) {
    case SETTING_CHOICE:
        return !*text || is_choice(setting->choices, text) ? NULL : setting->choices;
    case SETTING_BOOLEAN:
        return go_boolean_parse(text, ret) ? NULL : "true or false";
    case SETTING_COUNT:
        return go_integer_parse(text, ret) && *ret >= 0 ? NULL : "a whole number from 0";
    case SETTING_INTEGER:
        return go_integer_parse(text, ret) ? NULL : "a whole number";
    case SETTING_DURATION:
        return go_duration_parse(text, ret) ? NULL : "a duration such as 500ms, 5s or 1h30m";
    case SETTING_TEXT:
    case SETTING_LIST:
    case SETTING_OBSOLETE:
        break;
    }
    return NULL;
}

/* Returns an example value for a numeric setting, or NULL for other settings. A default of 0 is not
 * used as the example, because 0 would turn the quota off. */
static const char *example_of(const struct setting *setting) {
    if (setting->type != SETTING_COUNT && setting->type != SETTING_INTEGER)
        return NULL;
    if (strcmp(setting->preset, "0") != 0)
        return setting->preset;
    return setting->flags & SETTING_BYTES ? "8589934592" : "10000";
}

int settings_set(struct settings *settings, const char *name, const char *text, const char *origin,
                 struct failure *failure) {
    bool is_twin;
    const struct setting *setting = setting_find(name, &is_twin);
    struct setting_value *value;
    const char *expected, *example;
    int64_t number;

    check(setting);
    value = &settings->values[setting - setting_table];
    expected = parse(setting, text, &number);
    example = example_of(setting);
    if (expected)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s: the value \"%.100s\" is invalid; expected %s%s%s.", origin, text,
                           expected, example ? ", without a unit, such as " : "", example ?: "");
    free(value->text);
    free(value->origin);
    *value = (struct setting_value){0};
    if (*text)
        *value = (struct setting_value){xstrdup(text), number, xstrdup(origin), is_twin};
    return 0;
}

/* ---- reading values ---- */

static size_t index_of(const char *name) {
    const struct setting *setting = setting_find(name, NULL);

    check(setting);
    return (size_t)(setting - setting_table);
}

static char *origin_of(const struct settings *settings, const char *name) {
    const char *origin = settings->values[index_of(name)].origin;

    return origin ? xstrdup(origin) : xasprintf("--%s", name);
}

static int64_t preset_number(const struct setting *setting) {
    int64_t number;

    check(!parse(setting, setting->preset, &number));
    return number;
}

void settings_replace(struct settings *settings, const char *name, const char *text) {
    _cleanup_free_ char *origin = origin_of(settings, name);

    check(settings_set(settings, name, text, origin, NULL) == 0);
}

bool settings_has(const struct settings *settings, const char *name) {
    return settings->values[index_of(name)].text != NULL;
}

const char *settings_text(const struct settings *settings, const char *name) {
    size_t i = index_of(name);

    return settings->values[i].text ?: setting_table[i].preset;
}

int64_t settings_number(const struct settings *settings, const char *name) {
    size_t i = index_of(name);

    return settings->values[i].text ? settings->values[i].number : preset_number(&setting_table[i]);
}

bool settings_differs(const struct settings *settings, const char *name) {
    const struct setting *setting = &setting_table[index_of(name)];

    if (setting->type >= SETTING_BOOLEAN && setting->type <= SETTING_DURATION)
        return settings_number(settings, name) != preset_number(setting);
    if (setting->type == SETTING_CHOICE)
        return strcasecmp(settings_text(settings, name), setting->preset) != 0;
    return strcmp(settings_text(settings, name), setting->preset) != 0;
}

/* ---- messages ---- */

void settings_note(struct settings *settings, int priority, const char *format, ...) {
    char raw[NOTE_SIZE], text[NOTE_SIZE];
    va_list arguments;

    if (settings->notes_count == NOTES_MAX)
        return;
    va_start(arguments, format);
    vsnprintf(raw, sizeof raw, format, arguments);
    va_end(arguments);
    settings->notes =
        xrealloc(settings->notes, (settings->notes_count + 1) * sizeof *settings->notes);
    settings->notes[settings->notes_count++] =
        (struct note){priority, xstrdup(escape_line(text, sizeof text, raw))};
}

void settings_remark(struct settings *settings, const char *name, const char *format, ...) {
    _cleanup_free_ char *origin = origin_of(settings, name);
    char text[NOTE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    settings_note(settings, LOG_WARNING, "%s: %s", origin, text);
}

void settings_ignore(struct settings *settings, const char *name, const char *reason) {
    const char *origin = settings->values[index_of(name)].origin;

    if (origin)
        settings_note(settings, LOG_NOTICE, "%s has no effect: %s.", origin, reason);
}

int settings_refuse(const struct settings *settings, const char *name, struct failure *failure,
                    const char *format, ...) {
    _cleanup_free_ char *origin = origin_of(settings, name);
    char text[NOTE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "%s: %s", origin, text);
}
