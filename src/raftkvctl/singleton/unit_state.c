#include "raftkvctl/singleton/unit_state.h"

#include "base/cleanup.h"
#include "raftkvctl/singleton/run_files.h"

#define FIELD(name) offsetof(struct unit_state, name), sizeof((struct unit_state *)0)->name

static int read_text(sd_bus_message *message, void *field, size_t size) {
    const char *text;
    int r = sd_bus_message_read(message, "s", &text);

    if (r > 0 && *text)
        snprintf(field, size, "%s", text);
    return r;
}

static int read_flag(sd_bus_message *message, void *field, size_t) {
    return sd_bus_message_read(message, "b", field);
}

static int read_number(sd_bus_message *message, void *field, size_t size) {
    return sd_bus_message_read(message, size == sizeof(uint64_t) ? "t" : "u", field);
}

static int read_job(sd_bus_message *message, void *field, size_t) {
    uint32_t id = 0;
    int r = sd_bus_message_read(message, "(uo)", &id, NULL);

    *(bool *)field = id > 0;
    return r;
}

static int read_last_text(sd_bus_message *message, void *field, size_t size) {
    int r = sd_bus_message_enter_container(message, 'a', "s");

    while (r > 0)
        r = read_text(message, field, size);
    return r < 0 ? r : sd_bus_message_exit_container(message);
}

static int append_names(sd_bus_message *message, void *field, size_t size) {
    const char *name;
    int r = sd_bus_message_enter_container(message, 'a', "s");

    while (r > 0 && (r = sd_bus_message_read(message, "s", &name)) > 0) {
        size_t used = strlen(field);

        if (used + 1 + strlen(name) < size)
            snprintf((char *)field + used, size - used, " %s", name);
    }
    return r < 0 ? r : sd_bus_message_exit_container(message);
}

static int read_last_program(sd_bus_message *message, void *field, size_t size) {
    int r = sd_bus_message_enter_container(message, 'a', "(sasbttttuii)");

    while (r >= 0 && (r = sd_bus_message_enter_container(message, 'r', "sasbttttuii")) > 0) {
        r = read_text(message, field, size);
        if (r >= 0)
            r = sd_bus_message_skip(message, "asbttttuii");
        if (r >= 0)
            r = sd_bus_message_exit_container(message);
    }
    return r < 0 ? r : sd_bus_message_exit_container(message);
}

static int find_drop_in(sd_bus_message *message, void *field, size_t) {
    const char *path;
    int r = sd_bus_message_enter_container(message, 'a', "s");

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
    {"Result", FIELD(result), read_text},
    {"PAMName", FIELD(pam_name), read_text},
    {"BusName", FIELD(bus_name), read_text},
    {"ExecStart", FIELD(program), read_last_program},
    {"ExecStop", FIELD(stop_program), read_last_program},
    {"Wants", FIELD(pulls_in), append_names},
    {"Requires", FIELD(pulls_in), append_names},
    {"BindsTo", FIELD(pulls_in), append_names},
    {"Upholds", FIELD(pulls_in), append_names},
    {"ConsistsOf", FIELD(parts), append_names},
    {"BoundBy", FIELD(parts), append_names},
    {"TriggeredBy", FIELD(triggered_by), append_names},
    {"MainPID", FIELD(main_pid), read_number},
    {"ControlPID", FIELD(stop_pid), read_number},
    {"NRestarts", FIELD(restarts), read_number},
    {"StartLimitIntervalUSec", FIELD(start_limit_us), read_number},
    {"StartLimitBurst", FIELD(start_limit_burst), read_number},
    {"RemainAfterExit", FIELD(remains), read_flag},
    {"RefuseManualStart", FIELD(refuses_start), read_flag},
    {"RefuseManualStop", FIELD(refuses_stop), read_flag},
    {"NeedDaemonReload", FIELD(needs_reload), read_flag},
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

int unit_state_read(sd_bus_message *message, struct unit_state *state) {
    struct unit_state next = {0};
    int r = sd_bus_message_enter_container(message, 'a', "{sv}");

    memcpy(next.cgroup, state->cgroup, sizeof next.cgroup);
    while (r >= 0 && (r = sd_bus_message_enter_container(message, 'e', "sv")) > 0) {
        r = read_property(message, &next);
        if (r >= 0)
            r = sd_bus_message_exit_container(message);
    }
    if (strcmp(next.sub, "stop") != 0)
        next.stop_pid = 0;
    if (r >= 0)
        *state = next;
    return r;
}

int unit_state_read_summary(sd_bus_message *message, struct unit_state *state) {
    const char *active, *sub;
    uint32_t job;
    int r = sd_bus_message_read(message, "a(ssssssouso)", 1, NULL, NULL, NULL, &active, &sub, NULL,
                                NULL, &job, NULL, NULL);

    if (r < 0)
        return r;
    snprintf(state->active, sizeof state->active, "%s", active);
    snprintf(state->sub, sizeof state->sub, "%s", sub);
    state->has_job = job > 0;
    return 0;
}

bool unit_is(const struct unit_state *state, const char *active) {
    return strcmp(state->active, active) == 0;
}

bool unit_has_ended(const struct unit_state *state) {
    return !state->has_job && (unit_is(state, "inactive") || unit_is(state, "failed"));
}

bool unit_has_start_limit(const struct unit_state *state) {
    return state->start_limit_us > 0 && state->start_limit_burst > 0;
}

bool unit_is_oneshot(const struct unit_state *state) {
    return strcmp(state->type, "oneshot") == 0;
}

bool unit_name_has_suffix(const char *name, const char *suffixes) {
    _cleanup_free_ char *suffix = xasprintf("%s ", strrchr(name, '.') ?: "none");

    return strstr(suffixes, suffix) != NULL;
}

char *unit_name_of_instance(const char *instance) {
    bool is_whole = unit_name_has_suffix(instance, SINGLETON_SUFFIXES);

    return xasprintf("%s%s", instance, is_whole ? "" : ".service");
}
