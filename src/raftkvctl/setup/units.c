#include "raftkvctl/setup/units.h"

#include <errno.h>
#include <systemd/sd-bus.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/shell.h"
#include "raftkvctl/dbus/systemd.h"

enum { POLL_INTERVAL_US = 50 * 1000 };

bool units_are_available(void) {
    return sd_booted() > 0;
}

int units_open_manager(sd_bus **ret) {
    if (!units_are_available())
        return -ENOENT;
    if (geteuid() != 0)
        return sd_bus_open_user(ret);
    /* On a machine without a D-Bus daemon, root can still call systemd directly. */
    return sd_bus_open_system(ret) >= 0 ? 0 : systemd_open_private(ret);
}

bool unit_has_state(sd_bus *bus, const char *unit, const char *property, const char *wanted) {
    _cleanup_free_ char *path = NULL, *value = NULL;

    return sd_bus_path_encode(UNIT_PATHS, unit, &path) >= 0 &&
           sd_bus_get_property_string(bus, SYSTEMD, path, SYSTEMD ".Unit", property, NULL,
                                      &value) >= 0 &&
           strcmp(value, wanted) == 0;
}

bool unit_is_enabled(const char *unit) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

    return units_open_manager(&bus) >= 0 && unit_has_state(bus, unit, "UnitFileState", "enabled");
}

/* Starts a systemd job, and polls until its D-Bus object is gone, which means that the job has
 * finished. The unit's own timeouts limit the wait. */
static int run_job(sd_bus *bus, const char *method, const char *unit, sd_bus_error *error) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    const char *job;
    uint32_t id;
    int r = sd_bus_call_method(bus, MANAGER, method, error, &reply, "ss", unit, "replace");

    if (r >= 0)
        r = sd_bus_message_read(reply, "o", &job);
    if (r < 0)
        return r;
    while (sd_bus_get_property_trivial(bus, SYSTEMD, job, SYSTEMD ".Job", "Id", NULL, 'u', &id) >=
           0)
        usleep(POLL_INTERVAL_US);
    return 0;
}

int unit_enable_and_start(const char *unit, bool restart, struct failure *failure) {
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
    int r = units_open_manager(&bus);

    if (r < 0)
        return failure_set(failure, ERROR_NOT_FOUND, "systemd is not available.");
    if (unit_has_state(bus, unit, "LoadState", "not-found"))
        return failure_set(failure, ERROR_NOT_FOUND, "%s is not installed.", unit);
    r = sd_bus_call_method(bus, MANAGER, "EnableUnitFiles", &error, NULL, "asbb", 1, unit, false,
                           false);
    if (r >= 0)
        r = sd_bus_call_method(bus, MANAGER, "Reload", &error, NULL, "");
    if (r >= 0)
        r = run_job(bus, restart ? "RestartUnit" : "StartUnit", unit, &error);
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot enable and start %s: %s", unit,
                           error.message ? error.message : strerror(-r));
    if (!unit_has_state(bus, unit, "ActiveState", "active")) {
        _cleanup_free_ char *word = shell_word(unit);

        return failure_set(failure, ERROR_UNAVAILABLE,
                           "%s failed to start. See \"journalctl --unit=%s\".", unit, word);
    }
    return 0;
}

bool unit_stop_if_active(sd_bus *bus, const char *unit) {
    return unit_has_state(bus, unit, "ActiveState", "active") &&
           run_job(bus, "StopUnit", unit, NULL) >= 0;
}

int unit_restart_later(sd_bus *bus, const char *unit, struct failure *failure) {
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    int r = sd_bus_call_method(bus, MANAGER, "RestartUnit", &error, NULL, "ss", unit, "replace");

    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot start %s: %s", unit,
                           error.message ? error.message : strerror(-r));
    return 0;
}

int unit_disable_and_stop(const char *unit, struct failure *failure) {
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
    int r = units_open_manager(&bus);

    if (r < 0 || (!unit_has_state(bus, unit, "UnitFileState", "enabled") &&
                  !unit_has_state(bus, unit, "ActiveState", "active") &&
                  !unit_has_state(bus, unit, "ActiveState", "activating")))
        return ERROR_NOT_FOUND;
    r = sd_bus_call_method(bus, MANAGER, "DisableUnitFiles", &error, NULL, "asb", 1, unit, false);
    if (r >= 0)
        r = sd_bus_call_method(bus, MANAGER, "Reload", &error, NULL, "");
    if (r >= 0)
        r = run_job(bus, "StopUnit", unit, &error);
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot disable and stop %s: %s", unit,
                           error.message ? error.message : strerror(-r));
    /* Ignore errors, because the call fails if systemd has already unloaded the unit. */
    (void)sd_bus_call_method(bus, MANAGER, "ResetFailedUnit", NULL, NULL, "s", unit);
    return 0;
}
