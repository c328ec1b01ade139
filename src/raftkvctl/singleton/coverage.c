#include "raftkvctl/singleton/coverage.h"

#include <glob.h>
#include <stdcountof.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/shell.h"
#include "raftkvctl/singleton/run_files.h"

enum { ACTIVATION_FILE_MAX = 1 << 16 };

/* Copies the next name from a list of units, such as unit_state.parts. Returns false at the end. */
static bool next_name(const char **list, char name[UNIT_NAME_SIZE]) {
    int size = **list ? (int)strcspn(*list + 1, " ") : 0;

    if (size == 0)
        return false;
    snprintf(name, UNIT_NAME_SIZE, "%.*s", size, *list + 1);
    *list += 1 + size;
    return true;
}

static bool is_listed(const char *list, const char *wanted) {
    char name[UNIT_NAME_SIZE];

    while (next_name(&list, name))
        if (strcmp(name, wanted) == 0)
            return true;
    return false;
}

static bool is_in_unit_directories(const char *subdirectory, const char *name) {
    _cleanup_free_ char *pattern = xasprintf(UNIT_DIRECTORIES "/%s%s", subdirectory, name);
    _cleanup_(globfree) glob_t found = {0};

    return glob(pattern, GLOB_BRACE | GLOB_NOESCAPE | GLOB_NOSORT, NULL, &found) == 0;
}

/* Each find_*() function returns a message about what it has found (malloc'd), or NULL. */

/*
 * Finds another service that does the work of `service`, but has no lock of its own. A service
 * counts if `service` pulls it in, and if it has PartOf= or BindsTo= on `service`. Other
 * dependencies are meant to run on each machine.
 *
 * If `service` only runs the program `true`, it is a mere wrapper, and PartOf= or BindsTo= alone is
 * enough. If no unit has either setting on the wrapper, any service that the wrapper pulls in
 * counts.
 */
static char *find_wrapped(const struct unit *service) {
    const struct unit_state *state = &service->state;
    bool does_nothing = strcmp(basename(state->program), "true") == 0;
    const char *list = does_nothing && !*state->parts ? state->pulls_in : state->parts;
    char name[UNIT_NAME_SIZE];

    while (next_name(&list, name))
        if (unit_name_has_suffix(name, ".service ") && !run_file_exists(name, "lock") &&
            (does_nothing || is_listed(state->pulls_in, name)))
            return xasprintf("%s is not covered by the lock of its wrapper %s. Enable "
                             "raftkv-singleton@%s %s.",
                             name, service->name, name, does_nothing ? "instead" : "too");
    return NULL;
}

/* Finds a mount that the service pulls in. Mounts that a target pulls in do not count, because they
 * are on each machine anyway. Nor does tmp.mount, which PrivateTmp= pulls in. */
static char *find_mount(const struct unit *service) {
    const char *list = service->state.pulls_in;
    char name[UNIT_NAME_SIZE];

    while (next_name(&list, name))
        if (unit_name_has_suffix(name, ".mount ") && !is_listed(" -.mount tmp.mount", name) &&
            is_in_unit_directories("", name) &&
            !is_in_unit_directories("*.target.{wants,requires}/", name))
            return xasprintf(
                "%s is not covered, and can be mounted on several machines. Replace it "
                "with ExecStartPre=+mount and ExecStopPost=+umount in %s.",
                name, service->name);
    return NULL;
}

static bool has_singleton(const char *unit) {
    _cleanup_free_ char *singleton = xasprintf("raftkv-singleton@%s.service", unit);

    return is_in_unit_directories("*.{wants,requires}/", singleton) ||
           run_file_exists(unit, "lease") || run_file_exists(unit, "standby");
}

static char *find_trigger(const struct manager *manager) {
    const struct unit *service = manager_service(manager);
    const char *list = service->state.triggered_by;
    char name[UNIT_NAME_SIZE];

    while (next_name(&list, name)) {
        if (strcmp(name, manager->units[0].name) == 0)
            continue;
        if (has_singleton(name))
            return xasprintf("%s can have only one lock, but %s has a singleton too. Disable and "
                             "stop one of the two singletons.",
                             service->name, name);
        return xasprintf("%s is not covered, and also tries to start %s on a standby. Disable "
                         "and stop it. To keep it, enable raftkv-singleton@%s.service instead.",
                         name, service->name, name);
    }
    return NULL;
}

/* Finds a D-Bus activation file that starts the service without systemd. A file with
 * SystemdService= is safe: the bus then asks systemd, which refuses the start on a standby. */
static char *find_bus_activation(const struct unit *service) {
    _cleanup_free_ char *pattern =
        xasprintf("{/etc,/run,/usr/local/share,/usr/share,/lib}/dbus-1/system-services/%s.service",
                  service->state.bus_name);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(globfree) glob_t files = {0};

    if (!*service->state.bus_name || glob(pattern, GLOB_BRACE, NULL, &files) != 0 ||
        file_load(files.gl_pathv[0], 0, ACTIVATION_FILE_MAX, &text) < 0 ||
        strstr((const char *)text.data, "\nSystemdService"))
        return NULL;
    return xasprintf("D-Bus activation of %s is not covered, because it bypasses systemd. Add "
                     "SystemdService=%s to %s.",
                     service->state.bus_name, service->name, files.gl_pathv[0]);
}

static char *find_session(const struct unit *service, bool has_session) {
    if (*service->state.pam_name)
        return xasprintf("The login session from PAMName= is not covered reliably. Set an empty "
                         "PAMName= in a drop-in of %s.",
                         service->name);
    if (has_session)
        return xasprintf("A login session, as from su, is not covered reliably. Let %s change its "
                         "user with User= or setpriv.",
                         service->name);
    return NULL;
}

static char *find_delegation(const struct unit *service) {
    const char *program = basename(service->state.program);

    if (!is_listed(" docker docker-compose machinectl systemctl systemd-run virsh", program))
        return NULL;
    return xasprintf("What %s starts is not covered, because another daemon runs it. Run it in %s "
                     "itself; for a container, use podman --cgroups=split.",
                     program, service->name);
}

static char *find_enabled(const struct manager *manager) {
    for (const struct unit *unit = manager->units; unit < manager->units + manager->count; unit++)
        if (strcmp(unit->state.file, "enabled") == 0) {
            _cleanup_free_ char *word = shell_word(unit->name);

            return xasprintf("%s is enabled, so boots and package upgrades try to start it without "
                             "the lock. Run \"systemctl disable %s\".",
                             unit->name, word);
        }
    return NULL;
}

/* Detects that the unit's Unit= setting has changed, so that it triggers another service.
 * raftkv-singleton-generator applies such a change at once, but the supervisor and the guard do
 * not. */
static char *find_new_service(const struct manager *manager) {
    const struct unit *unit = &manager->units[0];

    if (!*unit->state.triggers || strcmp(unit->state.triggers, manager_service(manager)->name) == 0)
        return NULL;
    return xasprintf(
        "%s now starts %s, which is not covered. Stop this singleton, and start it again.",
        unit->name, unit->state.triggers);
}

/* Frees the messages, which may be NULL. */
static char *join(char **messages, size_t count) {
    struct buffer text = BUFFER_NULL;

    for (size_t i = 0; i < count; i++) {
        if (messages[i] && text.size > 0)
            buffer_append_text(&text, " ");
        if (messages[i])
            buffer_append_text(&text, messages[i]);
        free(messages[i]);
    }
    return buffer_finish_text(&text);
}

char *coverage_describe_escapes(const struct manager *manager, bool has_session) {
    const struct unit *service = manager_service(manager);
    char *escapes[] = {
        find_wrapped(service), find_session(service, has_session), find_delegation(service),
        find_mount(service),   find_bus_activation(service),       find_new_service(manager),
    };

    return join(escapes, countof(escapes));
}

char *coverage_describe_gaps(const struct manager *manager, bool has_session) {
    char *gaps[] = {coverage_describe_escapes(manager, has_session), find_trigger(manager),
                    find_enabled(manager)};

    return join(gaps, countof(gaps));
}
