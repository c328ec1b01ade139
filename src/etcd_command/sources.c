#include "etcd_command/sources.h"

#include <ctype.h>
#include <errno.h>
#include <syslog.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/spelling.h"
#include "base/starts_with.h"

/* ---- flags ---- */

static int refuse_flag(const char *name, struct failure *failure) {
    const char *similar = NULL;
    size_t least = 3;

    for (size_t i = 0; i < setting_count; i++) {
        struct spelling_match match;

        if (spelling_compare(name, setting_table[i].name, &match) && match.distance < least &&
            match.distance <= match.shorter / 3) {
            least = match.distance;
            similar = setting_table[i].name;
        }
    }
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "--%.100s is not a known flag%s%s%s", name,
                       similar ? "; did you mean --" : ".", similar ?: "", similar ? "?" : "");
}

static bool find_action(const char *name, enum action *ret) {
    if (strcmp(name, "help") == 0 || strcmp(name, "h") == 0)
        *ret = ACTION_HELP;
    else if (strcmp(name, "version") == 0)
        *ret = ACTION_VERSION;
    else if (strcmp(name, "print-config") == 0)
        *ret = ACTION_PRINT_CONFIG;
    else if (strcmp(name, "check-restart") == 0)
        *ret = ACTION_CHECK_RESTART;
    else
        return false;
    return true;
}

/* Parses one flag, and advances *arguments past it. If the flag's value is a separate argument,
 * that argument is consumed too. */
static int take_flag(struct settings *settings, char *const **arguments, enum action *action,
                     struct failure *failure) {
    const char *argument = *(*arguments)++;
    _cleanup_free_ char *name = xstrdup(argument + (argument[1] == '-' ? 2 : 1));
    _cleanup_free_ char *origin = NULL;
    char *equals = strchr(name, '=');
    const char *value = equals ? equals + 1 : NULL;
    const struct setting *setting;
    enum action wanted;

    if (equals)
        *equals = 0;
    if (find_action(name, &wanted)) {
        if (value)
            return failure_set(failure, ERROR_INVALID_ARGUMENT, "--%s takes no value.", name);
        *action = wanted > *action ? wanted : *action;
        return 0;
    }
    setting = setting_find(name, NULL);
    if (!setting)
        return refuse_flag(name, failure);
    if (!value && (setting->type == SETTING_BOOLEAN || setting->type == SETTING_OBSOLETE))
        value = "true";
    if (!value && !**arguments)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "--%s needs a value.", name);
    if (!value)
        value = *(*arguments)++;
    origin = xasprintf("--%s", name);
    return settings_set(settings, name, value, origin, failure);
}

int flags_parse(struct settings *settings, char *const *arguments, enum action *ret,
                struct failure *failure) {
    enum action action = ACTION_RUN;

    while (*arguments && (*arguments)[0] == '-' && (*arguments)[1]) {
        int r;

        if (strcmp(*arguments, "--") == 0) {
            arguments++;
            break;
        }
        r = take_flag(settings, &arguments, &action, failure);
        if (r != 0)
            return r;
    }
    if (*arguments)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "\"%.100s\" is not a flag. A boolean flag takes its value after \"=\".",
                           *arguments);
    *ret = action;
    return 0;
}

/* ---- variables ---- */

#define PREFIX "ETCD_"

/* Returns the flag (malloc'd) for a variable, such as "data-dir" for ETCD_DATA_DIR, or NULL if
 * there is no such setting. */
static char *flag_of(const char *variable) {
    _cleanup_free_ char *name = xstrdup(variable + strlen(PREFIX));

    for (char *c = name; *c; c++) {
        if (!isupper((unsigned char)*c) && !isdigit((unsigned char)*c) && *c != '_')
            return NULL;
        *c = (char)(*c == '_' ? '-' : tolower((unsigned char)*c));
    }
    return setting_find(name, NULL) ? TAKE(name) : NULL;
}

static int take_variable(struct settings *settings, const char *assignment,
                         struct failure *failure) {
    _cleanup_free_ char *variable = xstrdup(assignment), *name = NULL;
    char *value = strchr(variable, '=');
    const struct setting_value *earlier;
    bool is_twin;

    if (!starts_with(variable, PREFIX) || !value || !value[1])
        return 0;
    *value++ = 0;
    name = flag_of(variable);
    if (!name) {
        settings_note(settings, LOG_WARNING, "%.100s has no effect: it is not a setting of etcd.",
                      variable);
        return 0;
    }
    /* A setting may be given both with and without "experimental-". That is no conflict, because
     * each version of etcd knows only one of the two names. */
    earlier = &settings->values[setting_find(name, &is_twin) - setting_table];
    if (earlier->text && earlier->is_twin == is_twin)
        return settings_refuse(settings, name, failure, "%s is also set; use only one of them.",
                               variable);
    return settings_set(settings, name, value, variable, failure);
}

static const char *find_variable(char *const *environment, const char *start) {
    for (; *environment; environment++)
        if (starts_with(*environment, start))
            return *environment + strlen(start);
    return "";
}

/* ---- the file ---- */

static int read_file(struct settings *settings, const char *path, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = file_load(path, 0, YAML_FILE_MAX, &text);

    if (r == -EFBIG)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s is larger than the limit of %d bytes.", path, YAML_FILE_MAX);
    if (r < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "Cannot read %s: %s.", path,
                           strerror(-r));
    return yaml_settings_parse(settings, path, buffer_bytes(&text), failure);
}

/* Adds a warning for each setting in `others`, because the configuration file overrides them
 * all. */
static void override(struct settings *file, const struct settings *others) {
    for (size_t i = 0; i < setting_count; i++)
        if (others->values[i].text && strcmp(setting_table[i].name, "config-file") != 0)
            settings_note(file, LOG_WARNING,
                          "%s has no effect: only the configuration file applies.",
                          others->values[i].origin);
}

static int use_file(struct settings *flags, const char *path, char *const *environment,
                    struct failure *failure) {
    _cleanup_(settings_deinit) struct settings file = {0}, variables = {0};
    int r = read_file(&file, path, failure);

    if (r != 0)
        return r;
    /* Ignore invalid variables. With a configuration file, etcd does not even parse them. */
    for (; *environment; environment++)
        (void)take_variable(&variables, *environment, NULL);
    override(&file, flags);
    override(&file, &variables);
    settings_deinit(flags);
    *flags = file;
    file = (struct settings){0};
    return 0;
}

const char *sources_file(const struct settings *flags, char *const *environment) {
    const char *path = settings_text(flags, "config-file");

    return *path ? path : find_variable(environment, PREFIX "CONFIG_FILE=");
}

int sources_complete(struct settings *settings, char *const *environment, struct failure *failure) {
    const char *path = sources_file(settings, environment);
    int r = 0;

    if (*path)
        return use_file(settings, path, environment, failure);
    for (; r == 0 && *environment; environment++)
        r = take_variable(settings, *environment, failure);
    return r;
}
