#include "raftkvctl/setup/dependents.h"

#include <unistd.h>

#include "base/cleanup.h"
#include "base/starts_with.h"
#include "base/text_join.h"
#include "config/local_nodes.h"
#include "raftkvctl/dbus/systemd.h"
#include "raftkvctl/routing/unit_route.h"
#include "raftkvctl/setup/program.h"
#include "raftkvctl/setup/removal.h"
#include "raftkvctl/setup/units.h"
#include "raftkvctl/singleton/unit_state.h"

#define PURGE_NOTE "/var/lib/misc/raftkv-purged" /* from debian/raftkv.postrm */

/* Returns the units' names, separated by commas (malloc'd), or NULL for an empty list. */
static char *join_names(const struct string_list *units) {
    char *text = NULL;

    for (size_t i = 0; i < units->count; i++)
        text_join(&text, ", ", units->of[i]);
    return text;
}

/* ---- which units depend on the machine ---- */

static bool unit_depends(sd_bus *bus, const char *unit, const char *directory, bool of_node) {
    _cleanup_(string_list_deinit) struct string_list variables = {0};

    client_unit_read_environment(bus, unit, &variables);
    return unit_route_uses(variables.of ?: (char *[]){NULL}, directory, of_node);
}

bool dependents_have_other_node(const struct task *task) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++)
        if (!nodes[i].is_rehearsal && !local_node_is_removed(&nodes[i]) &&
            strcmp(nodes[i].name, task->name) != 0)
            return true;
    return false;
}

bool dependents_had_cluster(const struct task *task) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

    if (task->dependents.count == 0 || units_open_manager(&bus) < 0)
        return false;
    for (size_t i = 0; i < task->dependents.count; i++)
        if (client_unit_knows_holder(bus, task->dependents.of[i]))
            return true;
    return access(PURGE_NOTE, F_OK) == 0;
}

bool dependents_find(struct task *task, const char *directory, bool of_node) {
    _cleanup_(string_list_deinit) struct string_list units = {0};
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
    _cleanup_free_ char *names = NULL;

    if (geteuid() != 0 || units_open_manager(&bus) < 0)
        return false;
    client_units_list(bus, &units, &task->other_clients);
    for (size_t i = 0; i < units.count; i++) {
        if (unit_depends(bus, units.of[i], directory, of_node))
            string_list_add(&task->dependents, units.of[i]);
        /* The unit may use the node after all, if its endpoints refer to the node by another
         * name. */
        else if (of_node)
            string_list_add(&task->other_clients, units.of[i]);
    }
    names = join_names(&task->dependents);
    hazard_set_subject(task, HAZARD_DEPENDENT_UNITS, "%.200s%s", names ?: "",
                       names && strlen(names) > 200 ? " and more" : "");
    return task->dependents.count > 0;
}

static void name_other_clients(const struct task *task) {
    _cleanup_free_ char *names = join_names(&task->other_clients);

    if (names)
        notice("hint: These units run raftkvctl with settings of their own, and were left as they "
               "are: %s. They are affected only if those settings name the node or the directory "
               "that was changed.",
               names);
}

/* ---- leaving a cluster ---- */

void dependents_describe(const struct task *task) {
    _cleanup_free_ char *names = join_names(&task->dependents);

    if (names)
        fprintf(stderr, "It also disables and stops %s.\n", names);
}

void dependents_pause(struct task *task, struct string_list *paused) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

    if (task->dependents.count == 0 || units_open_manager(&bus) < 0)
        return;
    for (size_t i = 0; i < task->dependents.count; i++) {
        const char *unit = task->dependents.of[i];

        if (!unit_stop_if_active(bus, unit))
            continue;
        string_list_add(paused, unit);
        /* dependents_disable() reports the others. */
        if (!unit_has_state(bus, unit, "UnitFileState", "enabled"))
            task_report(task, "Stopped %s.", unit);
    }
}

void dependents_resume(const struct string_list *paused) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

    for (size_t i = 0; i < paused->count; i++) {
        int r = bus ? 0 : units_open_manager(&bus);

        if (r >= 0)
            r = sd_bus_call_method(bus, MANAGER, "StartUnit", NULL, NULL, "ss", paused->of[i],
                                   "replace");
        if (r < 0)
            warning("Cannot start %s again: %s.", paused->of[i], strerror(-r));
    }
}

/* Adds the unit that a singleton runs, and any service that this unit triggers. Adds nothing if
 * `dependent` is a pull. */
static void list_covered(sd_bus *bus, const char *dependent, struct string_list *units) {
    _cleanup_free_ char *instance = NULL, *unit = NULL;

    if (!starts_with(dependent, SINGLETON_PREFIX))
        return;
    instance = xstrdup(dependent + strlen(SINGLETON_PREFIX));
    instance[strlen(instance) - strlen(".service")] = '\0';
    unit = unit_name_of_instance(instance);
    string_list_add(units, unit);
    client_unit_read_relation(bus, unit, "Triggers", units);
}

/* Disables a unit that would start without its lock. This runs systemctl, because systemd's API
 * does not disable init scripts. If an init script stays enabled, Debian starts the service when
 * its package is upgraded. */
static int keep_from_starting(struct task *task, sd_bus *bus, const char *unit) {
    _cleanup_(string_list_deinit) struct string_list starters = {0};
    _cleanup_free_ char *names = NULL;

    if (unit_has_state(bus, unit, "UnitFileState", "enabled")) {
        int r = program_run(
            task, (const char *[]){"systemctl", "disable", "--quiet", "--", unit, NULL}, NULL);

        if (r != 0)
            return r;
        task_report(task, "Disabled %s, which would start without its lock.", unit);
    }
    client_unit_read_relation(bus, unit, "WantedBy", &starters);
    client_unit_read_relation(bus, unit, "RequiredBy", &starters);
    names = join_names(&starters);
    if (names)
        warning(
            "%s can now be started without its lock, by %s. To prevent that, mask or remove it.",
            unit, names);
    return 0;
}

/* Disables a singleton or pull unit. The units that a singleton runs are disabled first, because
 * without the singleton nothing would keep them from starting. */
static int disable_one(struct task *task, const char *dependent) {
    _cleanup_(string_list_deinit) struct string_list covered = {0};
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

    if (units_open_manager(&bus) < 0)
        return failure_set(&task->failure, ERROR_UNAVAILABLE,
                           "Cannot disable %s, because systemd is not available.", dependent);
    list_covered(bus, dependent, &covered);
    for (size_t i = 0; i < covered.count; i++) {
        int r = keep_from_starting(task, bus, covered.of[i]);

        if (r != 0)
            return r;
    }
    return remove_unit(task, dependent);
}

int dependents_disable(struct task *task) {
    for (size_t i = 0; i < task->dependents.count; i++) {
        int r = disable_one(task, task->dependents.of[i]);

        if (r != 0)
            return r;
    }
    name_other_clients(task);
    return 0;
}

/* ---- entering another one ---- */

void dependents_restart(struct task *task) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
    _cleanup_free_ char *names = join_names(&task->dependents);

    name_other_clients(task);
    if (!names)
        return;
    warning("These units now use this cluster: %s. Disable them here if the other machines that "
            "run them stay in another cluster.",
            names);
    for (size_t i = 0; i < task->dependents.count; i++) {
        const char *unit = task->dependents.of[i];
        int r = bus ? 0 : units_open_manager(&bus);

        if (r >= 0)
            r = sd_bus_call_method(bus, MANAGER, "TryRestartUnit", NULL, NULL, "ss", unit,
                                   "replace");
        if (r < 0)
            shortfall("Cannot restart %s: %s. Restart it yourself.", unit, strerror(-r));
    }
}
