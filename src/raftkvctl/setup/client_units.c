#include "raftkvctl/setup/client_units.h"

#include <glob.h>
#include <pwd.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/released_phrases.h"
#include "base/starts_with.h"
#include "raftkvctl/dbus/systemd.h"
#include "raftkvctl/singleton/run_files.h"

enum { ENVIRONMENT_FILE_MAX = 1 << 20 };

void string_list_add(struct string_list *list, const char *string) {
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->of[i], string) == 0)
            return;
    list->of = xrealloc(list->of, (list->count + 2) * sizeof *list->of);
    list->of[list->count++] = xstrdup(string);
    list->of[list->count] = NULL;
}

void string_list_deinit(struct string_list *list) {
    for (size_t i = 0; i < list->count; i++)
        free(list->of[i]);
    free(list->of);
    *list = (struct string_list){0};
}

/* Reads a property of a unit. Returns the reply, positioned at the value or at the first element of
 * an array, or NULL on failure. */
static sd_bus_message *get_property(sd_bus *bus, const char *unit, const char *interface,
                                    const char *property, const char *type) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    _cleanup_free_ char *path = NULL;

    if (sd_bus_path_encode(UNIT_PATHS, unit, &path) < 0 ||
        sd_bus_get_property(bus, SYSTEMD, path, interface, property, NULL, &reply, type) < 0)
        return NULL;
    if (*type == 'a' && sd_bus_message_enter_container(reply, 'a', type + 1) < 0)
        return NULL;
    return TAKE(reply);
}

void client_unit_read_relation(sd_bus *bus, const char *unit, const char *property,
                               struct string_list *units) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply =
        get_property(bus, unit, SYSTEMD ".Unit", property, "as");
    const char *name;

    while (reply && sd_bus_message_read(reply, "s", &name) > 0)
        string_list_add(units, name);
}

/* This parses the unit's status text, because a standby singleton of 0.13.0 publishes
 * no other information. */
bool client_unit_knows_holder(sd_bus *bus, const char *unit) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply =
        get_property(bus, unit, SYSTEMD ".Service", "StatusText", "s");
    const char *text;

    return reply && sd_bus_message_read(reply, "s", &text) > 0 &&
           (starts_with(text, SINGLETON_IS_STANDBY) || starts_with(text, SINGLETON_IS_ACTIVE));
}

/* ---- the units ---- */

static bool runs_raftkvctl(sd_bus *bus, const char *unit) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply =
        get_property(bus, unit, SYSTEMD ".Service", "ExecStart", "a(sasbttttuii)");
    const char *program;

    return reply && sd_bus_message_enter_container(reply, 'r', "sasbttttuii") > 0 &&
           sd_bus_message_read(reply, "s", &program) > 0 &&
           strcmp(basename(program), "raftkvctl") == 0;
}

static void add_enabled(struct string_list *units) {
    _cleanup_(globfree) glob_t links = {0};

    if (glob(UNIT_DIRECTORIES "/*.{wants,requires}/{" SINGLETON_PREFIX "," PULL_PREFIX
                              "}?*.service",
             GLOB_BRACE, NULL, &links) != 0)
        return;
    for (size_t i = 0; i < links.gl_pathc; i++)
        string_list_add(units, basename(links.gl_pathv[i]));
}

void client_units_list(sd_bus *bus, struct string_list *ours, struct string_list *foreign) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    const char *name;

    add_enabled(ours);
    if (sd_bus_call_method(bus, MANAGER, "ListUnitsByPatterns", NULL, &reply, "asas", 3, "active",
                           "activating", "reloading", 1, "*.service") < 0 ||
        sd_bus_message_enter_container(reply, 'a', "(ssssssouso)") < 0)
        return;
    while (sd_bus_message_read(reply, "(ssssssouso)", &name, NULL, NULL, NULL, NULL, NULL, NULL,
                               NULL, NULL, NULL) > 0)
        if (starts_with(name, SINGLETON_PREFIX) || starts_with(name, PULL_PREFIX))
            string_list_add(ours, name);
        else if (!starts_with(name, "raftkv-") && runs_raftkvctl(bus, name))
            string_list_add(foreign, name);
}

/* ---- their variables ---- */

static char *trim(char *text) {
    static const char padding[] = " \t\r\"'";
    char *end;

    text += strspn(text, padding);
    for (end = text + strlen(text); end > text && strchr(padding, end[-1]);)
        *--end = '\0';
    return text;
}

/* Sets a variable in `variables` from a line such as NAME="VALUE", replacing any earlier value.
 * Escapes and continued lines are not interpreted. */
static void set_variable(struct string_list *variables, const char *line) {
    _cleanup_free_ char *copy = xstrdup(line), *variable = NULL;
    char *value = copy, *name = trim(strsep(&value, "="));

    if (!value)
        return;
    variable = xasprintf("%s=%s", name, trim(value));
    for (size_t i = 0; i < variables->count; i++) {
        if (strncmp(variables->of[i], variable, strlen(name) + 1) != 0)
            continue;
        free(variables->of[i]);
        variables->of[i] = TAKE(variable);
        return;
    }
    string_list_add(variables, variable);
}

static void set_home(struct string_list *variables, const char *user) {
    const struct passwd *account = *user ? getpwnam(user) : NULL;
    _cleanup_free_ char *line = account ? xasprintf("HOME=%s", account->pw_dir) : NULL;

    if (line)
        set_variable(variables, line);
}

static void set_from_file(struct string_list *variables, const char *path) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    if (file_load(path, 0, ENVIRONMENT_FILE_MAX, &text) < 0)
        return;
    for (char *rest = (char *)text.data; rest;)
        set_variable(variables, strsep(&rest, "\n"));
}

/* Later sources override earlier ones, as in systemd.exec(5). */
void client_unit_read_environment(sd_bus *bus, const char *unit, struct string_list *variables) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *user = NULL, *lines = NULL, *files = NULL;
    const char *text;

    user = get_property(bus, unit, SYSTEMD ".Service", "User", "s");
    if (user && sd_bus_message_read(user, "s", &text) > 0)
        set_home(variables, text);
    lines = get_property(bus, unit, SYSTEMD ".Service", "Environment", "as");
    while (lines && sd_bus_message_read(lines, "s", &text) > 0)
        set_variable(variables, text);
    files = get_property(bus, unit, SYSTEMD ".Service", "EnvironmentFiles", "a(sb)");
    while (files && sd_bus_message_read(files, "(sb)", &text, NULL) > 0)
        set_from_file(variables, text);
}
