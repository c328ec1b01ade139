/*
 * Checks the settings file of raftkv-pull@.service, because systemd silently skips lines that it
 * cannot parse. The file is an EnvironmentFile= (systemd.exec(5)), so besides pull's settings it
 * may set variables for the user's commands. A mistake that loses or changes one of pull's settings
 * is an error. Any other mistake is a warning.
 */
#include "raftkvctl/pull/unit_settings.h"

#include <stdarg.h>
#include <stdcountof.h>

#include "base/environment.h"
#include "base/file.h"
#include "base/limits.h"
#include "base/spelling.h"
#include "base/starts_with.h"
#include "config/option_values.h"

#define BLANKS " \t\r"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

enum { SETTINGS_SIZE_MAX = 1024 * 1024, TYPOS_MAX = 2 };

enum {
    PREFIX,
    DIRECTORY,
    PREPARE,
    COMMAND,
    TIMEOUT,
    ONE_AT_A_TIME,
    COMMAND_TIMEOUT,
    PREPARE_IS_RELATIVE
};

static const char *const keys[] = {
    "PREFIX",
    "DIRECTORY",
    "PREPARE",
    "COMMAND",
    "TIMEOUT",
    "ONE_AT_A_TIME",
    "COMMAND_TIMEOUT",
    "PREPARE_IS_RELATIVE",
    "RAFTKV_CACERT",
    "RAFTKV_CERT",
    "RAFTKV_CLUSTER",
    "RAFTKV_CONFIG",
    "RAFTKV_ENDPOINTS",
    "RAFTKV_KEY",
    "RAFTKV_KEY_FILE",
    "RAFTKV_MEMBERS_FILE",
    "RAFTKV_PASSWORD_FILE",
    "RAFTKV_TLS",
    "RAFTKV_USER",
};

enum { KEY_COUNT = countof(keys) };

struct settings_file {
    const char *path, *text;
    /* For each setting, its position in `text`, or NULL if the file does not set it. */
    const char *places[KEY_COUNT];
    bool has_error;
};

/* Logs an error or a warning about the settings file. `place` points to the mistake in file->text,
 * so that the message can give its line number. `place` may be NULL. */
__attribute__((format(printf, 4, 5))) static void
report_at(struct settings_file *file, const char *place, bool is_error, const char *format, ...) {
    char message[512], where[16] = "";
    unsigned line = 1;
    va_list list;

    va_start(list, format);
    vsnprintf(message, sizeof message, format, list);
    va_end(list);
    for (const char *at = file->text; place && at < place; at++)
        line += *at == '\n';
    if (place)
        snprintf(where, sizeof where, ":%u", line);
    service_log(is_error ? LOG_ERR : LOG_WARNING, NULL, "%s%s%s: %s",
                is_error ? "" : "warning: ", file->path, where, message);
    file->has_error |= is_error;
}

/* ---- the lines ---- */

/* Returns the index in `keys` of the setting that is spelled most like `name`, or -1 if none is
 * similar. */
static int closest_key(const char *name) {
    size_t least = TYPOS_MAX + 1;
    int closest = -1;

    for (int i = 0; i < KEY_COUNT; i++) {
        struct spelling_match match;

        if (spelling_compare(name, keys[i], &match) && match.distance < least) {
            least = match.distance;
            closest = i;
        }
    }
    return closest;
}

static bool is_used_by_command(const struct settings_file *file, const char *name) {
    _cleanup_free_ char *plain = xasprintf("$%s", name), *braced = xasprintf("${%s", name);

    return strstr(file->text, plain) || strstr(file->text, braced);
}

static void check_other_name(struct settings_file *file, const char *place, const char *name) {
    int key = closest_key(name);

    if (is_used_by_command(file, name))
        return;
    if (key >= 0)
        report_at(file, place, !environment_value(keys[key]), "unknown key %s=; did you mean %s=?",
                  name, keys[key]);
    else
        report_at(file, place, false,
                  "unknown key %.100s=, which only sets a variable for the commands. The keys are "
                  "PREFIX=, DIRECTORY=, PREPARE=, PREPARE_IS_RELATIVE=, COMMAND=, TIMEOUT=, "
                  "ONE_AT_A_TIME= and COMMAND_TIMEOUT=.",
                  name);
}

/* Returns the next `stop` that is not escaped, or the end of the text. */
static const char *skip_to(const char *at, char stop) {
    for (; *at && *at != stop; at++)
        if (*at == '\\' && at[1] && stop != '\'')
            at++;
    return at;
}

/* Warns of a backslash in the unquoted part of a value, because systemd removes it. A backslash at
 * the end of a line is fine: it continues the line. */
static void check_backslashes(struct settings_file *file, const char *at, const char *end) {
    for (; at < end; at++)
        if (*at == '\\' && !strchr("\r\n", at[1])) {
            report_at(file, at, false,
                      "systemd removes this backslash, even between quotes inside the value. To "
                      "keep it, put the whole value in one pair of single quotes. Move a command "
                      "that contains single quotes to a script.");
            return;
        }
}

/* Checks the value of a KEY=VALUE line, and returns the value's end. systemd parses a value as any
 * number of quoted strings, followed by unquoted text. `key` is an index into `keys`, or -1 if the
 * variable is not one of pull's settings. */
static const char *check_value(struct settings_file *file, const char *start, int key) {
    const char *at = start + strspn(start, BLANKS), *end;
    bool is_quoted = *at == '\'' || *at == '"';

    for (; *at == '\'' || *at == '"'; at += 1 + strspn(at + 1, BLANKS)) {
        at = skip_to(at + 1, *at);
        if (!*at) {
            report_at(file, start, true, "the closing quote is missing.");
            return at;
        }
    }
    end = skip_to(at, '\n');
    check_backslashes(file, at, end);
    if ((key == PREPARE || key == COMMAND) && !(is_quoted && *at == '#'))
        return end; /* this value goes to a shell, which ignores a trailing comment */
    for (; at < end; at++)
        if ((*at == '#' || *at == ';') && strchr(BLANKS "'\"", at[-1])) {
            report_at(file, at, key >= 0,
                      "the comment would become part of the value. Give it a line of its own, or "
                      "put the whole value in quotes.");
            break;
        }
    return end;
}

/* Checks one KEY=VALUE line of the settings file. Returns the end of that line, including any
 * continuation lines. */
static const char *check_line(struct settings_file *file, const char *start) {
    const char *word = starts_with(start, "export ") ? start + 7 : start;
    _cleanup_free_ char *name = xasprintf("%.*s", (int)strcspn(word, BLANKS "=\n"), word);
    const char *sign = word + strlen(name) + strspn(word + strlen(name), BLANKS);
    int key = closest_key(name);

    if (*sign != '=' || word != start || (key < 0 && name[strspn(name, NAME_CHARACTERS)])) {
        report_at(file, start, key >= 0, "the line has no effect. Write KEY=VALUE%s.",
                  word != start ? ", without \"export\"" : "");
        return *sign == '=' ? check_value(file, sign + 1, -1) : strchrnul(start, '\n');
    }
    if (key < 0 || strcmp(name, keys[key]) != 0) {
        check_other_name(file, start, name);
        return check_value(file, sign + 1, -1);
    }
    if (file->places[key])
        report_at(file, start, false, "%s= is set again, which replaces the earlier value.", name);
    file->places[key] = start;
    return check_value(file, sign + 1, key);
}

static const char *check_comment(struct settings_file *file, const char *start) {
    const char *end = strchrnul(start, '\n'), *next = end + strspn(end, BLANKS "\n");

    if (end[-1] == '\\' && !strchr("#;", *next))
        report_at(file, start, false,
                  "the comment ends with a backslash, so systemd may skip the next line too.");
    return end;
}

/* ---- the values ---- */

/* Returns the key's duration in milliseconds, or 0 if the key is not set or is invalid. */
static uint64_t take_time(struct settings_file *file, int key) {
    const char *text = environment_value(keys[key]);
    uint64_t milliseconds = text ? time_parse(text) : 0;

    if (text && milliseconds == 0)
        report_at(file, file->places[key], true,
                  "%s= must be a number of seconds or a duration such as 2min.", keys[key]);
    return milliseconds;
}

static void take_values(struct settings_file *file, struct arguments *arguments) {
    const char *directory = environment_value(keys[DIRECTORY]);
    const char *turns = environment_value(keys[ONE_AT_A_TIME]);
    const char *is_relative = environment_value(keys[PREPARE_IS_RELATIVE]);
    uint64_t timeout_ms = take_time(file, TIMEOUT);

    for (int key = PREFIX; key <= DIRECTORY; key++)
        if (!environment_value(keys[key]))
            report_at(file, file->places[key], true, "%s= is required.", keys[key]);
    if (directory && *directory != '/')
        report_at(file, file->places[DIRECTORY], false,
                  "DIRECTORY= is not an absolute path. Variables and \"~\" are not expanded.");
    if (timeout_ms > REQUEST_TIMEOUT_MAX_MS)
        report_at(file, file->places[TIMEOUT], true, "TIMEOUT= must be at most %d seconds.",
                  REQUEST_TIMEOUT_MAX_MS / 1000);
    if (timeout_ms > 0) {
        arguments->timeout_ms = (uint32_t)timeout_ms;
        arguments->given[OPTION_TIMEOUT] = arguments->timeout_given = true;
    }
    if (is_relative && boolean_parse(is_relative, &arguments->prepare_is_relative) != 0)
        report_at(file, file->places[PREPARE_IS_RELATIVE], true,
                  "PREPARE_IS_RELATIVE= must be yes or no.");
    if (turns && boolean_parse(turns, &arguments->one_at_a_time) != 0)
        report_at(file, file->places[ONE_AT_A_TIME], true, "ONE_AT_A_TIME= must be yes or no.");
    arguments->given[OPTION_ONE_AT_A_TIME] = arguments->one_at_a_time;
    if (!environment_value(keys[COMMAND_TIMEOUT]))
        return;
    if (!arguments->one_at_a_time) {
        report_at(file, file->places[COMMAND_TIMEOUT], false,
                  "COMMAND_TIMEOUT= has no effect without ONE_AT_A_TIME=yes.");
        return;
    }
    arguments->command_timeout_ms = take_time(file, COMMAND_TIMEOUT);
    arguments->given[OPTION_COMMAND_TIMEOUT] = true;
}

int pull_settings_apply(struct invocation *invocation, struct arguments *arguments) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct settings_file file = {.path = arguments->settings};
    int r = file_load(file.path, 0, SETTINGS_SIZE_MAX, &text);

    /* If the settings file cannot be read, only warn, because the unit may still be correct. A
     * systemd drop-in may take the settings from another file, or may run pull as a User= who
     * cannot read this file. */
    if (r < 0)
        report_at(&file, NULL, false, "the file cannot be checked: %s.", strerror(-r));
    file.text = r < 0 ? "" : (const char *)text.data;
    for (const char *at = file.text; *(at += strspn(at, BLANKS "\n"));)
        at = *at == '#' || *at == ';' ? check_comment(&file, at) : check_line(&file, at);
    take_values(&file, arguments);
    if (file.has_error)
        return fail_usage(invocation, "Correct %s, and restart the unit.", file.path);
    return 0;
}
