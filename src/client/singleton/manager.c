#include "client/singleton/manager.h"

#include <poll.h>
#include <stdarg.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "client/dbus/systemd.h"
#include "client/output/notice.h"
#include "client/singleton/run_files.h"
#include "library/internal.h"

#define PROPERTIES "org.freedesktop.DBus.Properties"

enum { RETRY_MS = 50 };

/* ---- a unit ---- */

bool unit_has_ended(const struct unit *unit) {
    const struct unit_state *state = &unit->state;

    return !state->has_job &&
           (strcmp(state->active, "inactive") == 0 || strcmp(state->active, "failed") == 0);
}

static int open_in_cgroup(const struct unit *unit, const char *name, int flags) {
    _cleanup_free_ char *path = xasprintf("/sys/fs/cgroup%s/%s", unit->state.cgroup, name);

    return *unit->state.cgroup ? open(path, flags | O_CLOEXEC) : -1;
}

bool unit_has_processes(const struct unit *unit) {
    _cleanup_close_ int fd = open_in_cgroup(unit, "cgroup.events", O_RDONLY);
    char events[256] = "";

    return fd >= 0 && read(fd, events, sizeof events - 1) > 0 && strstr(events, "populated 1");
}

bool unit_kill_directly(const struct unit *unit) {
    _cleanup_close_ int fd = open_in_cgroup(unit, "cgroup.kill", O_WRONLY);

    return fd >= 0 && write(fd, "1", 1) == 1;
}

static void add_unit(struct manager *manager, const char *name) {
    struct unit *unit = &manager->units[manager->count++];

    *unit = (struct unit){.manager = manager, .name = xstrdup(name), .is_outdated = true};
    check(sd_bus_path_encode(UNIT_PATHS, name, &unit->path) >= 0);
}

/* ---- its properties ---- */

#define FIELD(name) offsetof(struct unit_state, name), sizeof((struct unit_state *)0)->name

static int read_text(sd_bus_message *message, void *field, size_t size) {
    const char *text;
    int r = sd_bus_message_read(message, "s", &text);

    if (r > 0 && *text)
        snprintf(field, size, "%s", text);
    return r;
}

static int read_flag(sd_bus_message *message, void *field, size_t size) {
    (void)size;
    return sd_bus_message_read(message, "b", field);
}

static int read_job(sd_bus_message *message, void *field, size_t size) {
    uint32_t id = 0;
    int r = sd_bus_message_read(message, "(uo)", &id, NULL);

    (void)size;
    *(bool *)field = id > 0;
    return r;
}

static int read_last_text(sd_bus_message *message, void *field, size_t size) {
    int r = sd_bus_message_enter_container(message, 'a', "s");

    while (r > 0)
        r = read_text(message, field, size);
    return r < 0 ? r : sd_bus_message_exit_container(message);
}

static int find_drop_in(sd_bus_message *message, void *field, size_t size) {
    const char *path;
    int r = sd_bus_message_enter_container(message, 'a', "s");

    (void)size;
    while (r > 0 && (r = sd_bus_message_read(message, "s", &path)) > 0)
        *(bool *)field |= strstr(path, "/" DROP_IN_NAME) != NULL;
    return r < 0 ? r : sd_bus_message_exit_container(message);
}

static const struct property {
    const char *name;
    size_t offset, size;
    int (*read)(sd_bus_message *message, void *field, size_t size);
} properties[] = {
    {"Id", FIELD(id), read_text},
    {"Triggers", FIELD(triggers), read_last_text},
    {"LoadState", FIELD(load), read_text},
    {"ActiveState", FIELD(active), read_text},
    {"SubState", FIELD(sub), read_text},
    {"UnitFileState", FIELD(file), read_text},
    {"Type", FIELD(type), read_text},
    {"ControlGroup", FIELD(cgroup), read_text},
    {"RemainAfterExit", FIELD(remains), read_flag},
    {"RefuseManualStart", FIELD(refuses_start), read_flag},
    {"RefuseManualStop", FIELD(refuses_stop), read_flag},
    {"Job", FIELD(has_job), read_job},
    {"DropInPaths", FIELD(has_drop_in), find_drop_in},
    {0},
};

static int read_property(sd_bus_message *message, struct unit_state *state) {
    const struct property *property = properties;
    const char *name;
    int r = sd_bus_message_read(message, "s", &name);

    if (r < 0)
        return r;
    while (property->name && strcmp(property->name, name) != 0)
        property++;
    if (!property->name)
        return sd_bus_message_skip(message, "v");
    r = sd_bus_message_enter_container(message, 'v', NULL);
    if (r >= 0)
        r = property->read(message, (char *)state + property->offset, property->size);
    return r < 0 ? r : sd_bus_message_exit_container(message);
}

static int read_state(sd_bus_message *message, struct unit *unit) {
    struct unit_state state = {0};
    int r = sd_bus_message_enter_container(message, 'a', "{sv}");

    memcpy(state.cgroup, unit->state.cgroup, sizeof state.cgroup);
    while (r >= 0 && (r = sd_bus_message_enter_container(message, 'e', "sv")) > 0) {
        r = read_property(message, &state);
        if (r >= 0)
            r = sd_bus_message_exit_container(message);
    }
    if (r >= 0)
        unit->state = state;
    return r;
}

/* ---- the connection ---- */

static void mark_outdated(struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        manager->units[i].is_outdated = true;
}

static void retry_later(struct manager *manager, const char *why) {
    failure_set(&manager->failure, ERROR_UNAVAILABLE, "Cannot ask systemd about %s: %s",
                manager->units[0].name, why);
    manager->retry_at = loop_now() + RETRY_MS;
    mark_outdated(manager);
}

static int on_state(sd_bus_message *reply, void *data, sd_bus_error *unused) {
    const sd_bus_error *error = sd_bus_message_get_error(reply);
    struct unit *unit = data;

    (void)unused;
    unit->query = sd_bus_slot_unref(unit->query);
    if (error || read_state(reply, unit) < 0) {
        retry_later(unit->manager, error && error->message ? error->message : "Invalid reply.");
        return 0;
    }
    unit->asked_at = 0;
    unit->answers++;
    if (strcmp(unit->state.sub, "exited") == 0 && !unit->state.has_job)
        unit->has_daemons = unit_has_processes(unit);
    if (unit->manager->count == 1 && *unit->state.triggers)
        add_unit(unit->manager, unit->state.triggers);
    return 0;
}

static int on_message(sd_bus_message *message, void *data, sd_bus_error *unused) {
    struct manager *manager = data;

    (void)unused;
    if (sd_bus_message_is_signal(message, PROPERTIES, "PropertiesChanged") <= 0)
        return 0;
    for (size_t i = 0; i < manager->count; i++)
        if (strcmp(sd_bus_message_get_path(message), manager->units[i].path) == 0)
            manager->units[i].is_outdated = true;
    return 0;
}

static void disconnect(struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        manager->units[i].query = sd_bus_slot_unref(manager->units[i].query);
    manager->bus = sd_bus_close_unref(manager->bus);
}

static int ask(struct manager *manager, struct unit *unit) {
    int r = 0;

    if (!unit->is_outdated || unit->query || loop_now() < manager->retry_at)
        return 0;
    unit->is_outdated = false;
    if (unit->asked_at == 0)
        unit->asked_at = loop_now();
    if (!manager->bus && (r = systemd_open_private(&manager->bus)) >= 0)
        r = sd_bus_add_filter(manager->bus, NULL, on_message, manager);
    if (r < 0)
        return r;
    return sd_bus_call_method_async(manager->bus, &unit->query, SYSTEMD, unit->path, PROPERTIES,
                                    "GetAll", on_state, unit, "s", "");
}

void manager_wait(struct manager *manager, int fd, int other_fd, uint64_t until) {
    struct pollfd entries[] = {
        {.fd = -1}, {.fd = fd, .events = POLLIN}, {.fd = other_fd, .events = POLLIN}};
    uint64_t tick = loop_now() + (manager_is_current(manager) ? MANAGER_TICK_MS : RETRY_MS);
    int r = 0;

    for (size_t i = 0; i < manager->count && r >= 0; i++)
        r = ask(manager, &manager->units[i]);
    if (r >= 0 && manager->bus && (r = sd_bus_get_events(manager->bus)) >= 0)
        entries[0] = (struct pollfd){.fd = sd_bus_get_fd(manager->bus), .events = (short)r};
    poll(entries, 3, loop_timeout(MIN(until, tick)));
    while (r >= 0 && manager->bus && (r = sd_bus_process(manager->bus, NULL)) > 0)
        continue;
    if (r < 0) {
        disconnect(manager);
        retry_later(manager, strerror(-r));
    }
}

bool manager_is_current(const struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        if (manager->units[i].is_outdated || manager->units[i].query)
            return false;
    return true;
}

bool manager_refresh(struct manager *manager) {
    manager->failure.code = ERROR_OK;
    mark_outdated(manager);
    while (!manager_is_current(manager) && !manager->failure.code)
        manager_wait(manager, -1, -1, LOOP_NEVER);
    return !manager->failure.code;
}

static int log_error(sd_bus_message *reply, void *data, sd_bus_error *unused) {
    const sd_bus_error *error = sd_bus_message_get_error(reply);

    (void)data;
    (void)unused;
    if (error)
        service_log(LOG_WARNING, NULL, "systemd: %s", error->message ?: error->name);
    return 0;
}

void manager_call(struct manager *manager, const char *method, const char *types, ...) {
    va_list arguments;

    va_start(arguments, types);
    if (manager->bus)
        sd_bus_call_method_asyncv(manager->bus, NULL, MANAGER, method,
                                  strcmp(method, "StartUnit") == 0 ? log_error : NULL, NULL, types,
                                  arguments);
    va_end(arguments);
    mark_outdated(manager);
}

void manager_init(struct manager *manager, const char *unit) {
    *manager = (struct manager){0};
    add_unit(manager, unit);
}

void manager_deinit(struct manager *manager) {
    disconnect(manager);
    for (size_t i = 0; i < manager->count; i++) {
        free(manager->units[i].name);
        free(manager->units[i].path);
    }
}
