#include "raftkvctl/pull/starting_services.h"

#include <ctype.h>
#include <poll.h>
#include <sys/param.h>
#include <systemd/sd-daemon.h>
#include <systemd/sd-login.h>
#include <unistd.h>

#include "base/starts_with.h"
#include "library/internal.h"
#include "raftkvctl/dbus/systemd.h"
#include "raftkvctl/output/notice.h"

enum { CALL_TIMEOUT_US = 10 * 1000 * 1000, POLL_MS = 200 };

/* Returns a connection to systemd, or NULL if systemd cannot be reached. */
static sd_bus *connect_to_manager(void) {
    sd_bus *bus = NULL;

    if (sd_booted() <= 0 ||
        (geteuid() == 0 ? systemd_open_private(&bus) : sd_bus_open_system(&bus)) < 0)
        return NULL;
    sd_bus_set_method_call_timeout(bus, CALL_TIMEOUT_US);
    return bus;
}

static int read_start_time(sd_bus *bus, const char *path, uint64_t *ret) {
    return sd_bus_get_property_trivial(bus, SYSTEMD, path, SYSTEMD ".Unit",
                                       "InactiveExitTimestampMonotonic", NULL, 't', ret);
}

/* Whether an activating service with this SubState is starting. A service in the state
 * "auto-restart" is not, because it has read no file yet. */
static bool is_starting(const char *sub_state) {
    return starts_with(sub_state, "start");
}

/* ---- which services pull waits for ---- */

static bool is_part_of_name(char c) {
    return isalnum((unsigned char)c) || c == '-' || c == '_';
}

static bool is_named_in(char **command, const char *unit) {
    _cleanup_free_ char *name = xasprintf("%.*s", (int)(strlen(unit) - strlen(".service")), unit);

    for (char **word = command; *word; word++)
        for (const char *at = strstr(*word, name); at; at = strstr(at + 1, name))
            if ((at == *word || !is_part_of_name(at[-1])) && !is_part_of_name(at[strlen(name)]))
                return true;
    return false;
}

static bool is_ordered_after(sd_bus *bus, const char *path, const char *unit) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    const char *earlier;

    if (sd_bus_get_property(bus, SYSTEMD, path, SYSTEMD ".Unit", "After", NULL, &reply, "as") < 0 ||
        sd_bus_message_enter_container(reply, 'a', "s") < 0)
        return false;
    while (sd_bus_message_read(reply, "s", &earlier) > 0)
        if (strcmp(earlier, unit) == 0)
            return true;
    return false;
}

/* Whether the unit is a oneshot service without RemainAfterExit=. systemd reports such a service as
 * starting for as long as it runs. Pull does not wait for it, because the service reads the files
 * again on its next run. */
static bool is_batch_job(sd_bus *bus, const char *path) {
    _cleanup_free_ char *type = NULL;
    int remains = false;

    sd_bus_get_property_string(bus, SYSTEMD, path, SYSTEMD ".Service", "Type", NULL, &type);
    sd_bus_get_property_trivial(bus, SYSTEMD, path, SYSTEMD ".Service", "RemainAfterExit", NULL,
                                'b', &remains);
    return type && strcmp(type, "oneshot") == 0 && !remains;
}

void starting_services_find(struct starting_services *ret, char **command) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = connect_to_manager();
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *reply = NULL;
    _cleanup_free_ char *own = NULL;
    const char *name, *state, *path;
    int r;

    ret->count = 0;
    if (!bus)
        return;
    r = sd_bus_call_method(bus, MANAGER, "ListUnitsByPatterns", NULL, &reply, "asas", 1,
                           "activating", 1, "*.service");
    if (r >= 0)
        r = sd_bus_message_enter_container(reply, 'a', "(ssssssouso)");
    if (r < 0) {
        service_log(LOG_WARNING, NULL,
                    "warning: Cannot ask systemd which services are starting: %s.", strerror(-r));
        return;
    }
    (void)sd_pid_get_unit(0, &own);
    while (ret->count < STARTING_SERVICES_MAX &&
           sd_bus_message_read(reply, "(ssssssouso)", &name, NULL, NULL, NULL, &state, NULL, &path,
                               NULL, NULL, NULL) > 0) {
        if (!is_starting(state) || strcmp(name, own ?: "") == 0 ||
            !(is_named_in(command, name) || is_ordered_after(bus, path, own ?: "")) ||
            is_batch_job(bus, path) || read_start_time(bus, path, &ret->list[ret->count].since) < 0)
            continue;
        snprintf(ret->list[ret->count++].name, sizeof ret->list->name, "%s", name);
    }
}

/* ---- waiting ---- */

enum start_state starting_service_state(const struct starting_service *service) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = connect_to_manager();
    _cleanup_free_ char *path = NULL, *state = NULL;
    uint64_t since;

    if (!bus || sd_bus_path_encode(UNIT_PATHS, service->name, &path) < 0 ||
        sd_bus_get_property_string(bus, SYSTEMD, path, SYSTEMD ".Unit", "SubState", NULL, &state) <
            0 ||
        read_start_time(bus, path, &since) < 0)
        return START_RUNNING;
    if (since != service->since)
        return START_REPLACED;
    return is_starting(state) ? START_RUNNING : START_FINISHED;
}

static bool has_ending_signal(void) {
    sigset_t pending;

    sigpending(&pending);
    return sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT);
}

static void pause_until(uint64_t end, struct job_background background) {
    while (loop_now() < end) {
        struct pollfd entry = {.fd = -1, .events = POLLIN};
        uint64_t again = background.run ? background.run(background.data, &entry.fd) : end;

        poll(&entry, 1, loop_timeout(MIN(again, end)));
    }
}

void starting_services_wait(struct starting_services *services, uint64_t limit_ms,
                            struct job_background background) {
    const uint64_t deadline = loop_now() + limit_ms;

    for (size_t i = 0; i < services->count; i++)
        service_log(LOG_INFO, NULL, "Waiting until %s has started.", services->list[i].name);
    while (services->count > 0 && loop_now() < deadline && !has_ending_signal()) {
        pause_until(loop_now() + POLL_MS, background);
        for (size_t i = services->count; i-- > 0;)
            if (starting_service_state(&services->list[i]) != START_RUNNING)
                services->list[i] = services->list[--services->count];
    }
}

/* ---- the system ---- */

bool system_is_shutting_down(void) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = connect_to_manager();
    _cleanup_free_ char *state = NULL;

    if (!bus || sd_bus_get_property_string(bus, MANAGER, "SystemState", NULL, &state) < 0)
        return false;
    return strcmp(state, "stopping") == 0;
}
