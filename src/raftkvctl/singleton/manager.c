#include "raftkvctl/singleton/manager.h"

#include <poll.h>
#include <stdarg.h>
#include <sys/param.h>

#include "base/check.h"
#include "library/internal.h"
#include "raftkvctl/dbus/systemd.h"
#include "raftkvctl/singleton/heartbeat.h"

#define PROPERTIES "org.freedesktop.DBus.Properties"

enum { RETRY_MS = 100 };

static void add_unit(struct manager *manager, const char *name) {
    struct unit *unit = &manager->units[manager->count];

    *unit = (struct unit){.manager = manager, .name = xstrdup(name), .needed = QUERY_ALL};
    check(sd_bus_path_encode(UNIT_PATHS, name, &unit->path) >= 0);
    manager->subscription.paths[manager->count++] = unit->path;
    subscription_close(&manager->subscription);
}

static void need(struct unit *unit, enum query query) {
    unit->needed = MAX(unit->needed, query);
}

void manager_ask(struct manager *manager, enum query query) {
    for (size_t i = 0; i < manager->count; i++)
        need(&manager->units[i], query);
}

static void mark_outdated(struct manager *manager) {
    /* Query all properties, except with INTEREST_RESULTS. A summary is not enough: it updates the
     * fields that query_after() compares, so a change of the other properties would go
     * unnoticed. */
    manager_ask(manager, manager->interest == INTEREST_RESULTS ? QUERY_SUMMARY : QUERY_ALL);
}

/* ---- signals ---- */

static enum query query_after(const struct unit *unit, const struct unit_state *signalled) {
    /* While a query is in flight, treat every signal as a change, because the query's answer may be
     * older than the signal. */
    bool is_news = unit->sent || strcmp(signalled->sub, unit->state.sub) != 0 ||
                   signalled->has_job != unit->state.has_job;

    switch (unit->manager->interest) {
    case INTEREST_STARTS:
        return is_news && (unit_is(signalled, "activating") ||
                           (unit_is(signalled, "active") && !signalled->has_job))
                   ? QUERY_ALL
                   : QUERY_NONE;
    case INTEREST_RESULTS:
        return is_news && !signalled->has_job ? QUERY_SUMMARY : QUERY_NONE;
    default:
        return is_news ? QUERY_ALL : QUERY_NONE;
    }
}

static void take_change(struct unit *unit, sd_bus_message *message) {
    struct unit_state signalled = {0};
    const char *interface;

    if (sd_bus_message_read(message, "s", &interface) <= 0 ||
        strcmp(interface, SYSTEMD ".Unit") != 0 || unit_state_read(message, &signalled) < 0)
        return;
    need(unit, query_after(unit, &signalled));
    /* Forget the state, so that the next start causes a query. By then the unit may be in another
     * slice, and so have another cgroup. */
    if (unit->manager->interest == INTEREST_STARTS && unit_has_ended(&signalled))
        unit->state.sub[0] = '\0';
}

static int on_message(sd_bus_message *message, void *data, sd_bus_error *) {
    struct manager *manager = data;

    if (sd_bus_message_is_signal(message, SYSTEMD ".Manager", "Reloading") > 0)
        manager->reloaded_at = loop_now();
    if (sd_bus_message_is_signal(message, PROPERTIES, "PropertiesChanged") <= 0)
        return 0;
    for (size_t i = 0; i < manager->count; i++)
        if (strcmp(sd_bus_message_get_path(message), manager->units[i].path) == 0)
            take_change(&manager->units[i], message);
    return 0;
}

/* ---- the direct connection ---- */

static int connect_directly(struct manager *manager) {
    int r;

    if (manager->bus)
        return 0;
    r = systemd_open_private(&manager->bus);
    return r < 0 ? r : sd_bus_add_filter(manager->bus, NULL, on_message, manager);
}

static void end_query(struct unit *unit) {
    unit->slot = sd_bus_slot_unref(unit->slot);
    unit->sent = QUERY_NONE;
}

static void disconnect(struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        end_query(&manager->units[i]);
    manager->bus = sd_bus_close_unref(manager->bus);
}

static void retry_later(struct manager *manager, const char *why) {
    failure_set(&manager->failure, ERROR_UNAVAILABLE, "Cannot ask systemd about %s: %s",
                manager->units[0].name, why);
    manager->retry_at = loop_now() + RETRY_MS;
    manager_ask(manager, QUERY_ALL);
}

static void lose_connection(struct manager *manager, int error) {
    disconnect(manager);
    manager->losses++;
    retry_later(manager, strerror(-error));
}

/* ---- queries ---- */

static int on_answer(sd_bus_message *reply, void *data, sd_bus_error *) {
    const sd_bus_error *error = sd_bus_message_get_error(reply);
    struct unit *unit = data;
    bool is_full = unit->sent == QUERY_ALL;

    end_query(unit);
    if (error || (is_full ? unit_state_read : unit_state_read_summary)(reply, &unit->state) < 0) {
        retry_later(unit->manager, error && error->message ? error->message : "Invalid reply.");
        return 0;
    }
    unit->manager->full_answers += is_full;
    if (unit->manager->count == 1 && *unit->state.triggers)
        add_unit(unit->manager, unit->state.triggers);
    return 0;
}

static int send_query(struct manager *manager, struct unit *unit) {
    int r;

    if (!unit->needed || unit->sent || loop_now() < manager->retry_at)
        return 0;
    r = connect_directly(manager);
    if (r < 0)
        return r;
    unit->sent = unit->needed;
    unit->needed = QUERY_NONE;
    if (unit->sent == QUERY_SUMMARY)
        return sd_bus_call_method_async(manager->bus, &unit->slot, MANAGER, "ListUnitsByNames",
                                        on_answer, unit, "as", 1, unit->name);
    return sd_bus_call_method_async(manager->bus, &unit->slot, SYSTEMD, unit->path, PROPERTIES,
                                    "GetAll", on_answer, unit, "s", "");
}

static struct pollfd entry_of(sd_bus *bus) {
    int events = bus ? sd_bus_get_events(bus) : -1;

    if (events < 0)
        return (struct pollfd){.fd = -1};
    return (struct pollfd){.fd = sd_bus_get_fd(bus), .events = (short)events};
}

/* Sends the queries to systemd, waits, and reads the answers. The wait also ends if one of the
 * caller's three descriptors in `entries` is ready. The fourth entry is filled in here. */
static void exchange(struct manager *manager, struct pollfd entries[4], uint64_t until) {
    int r = 0;

    for (size_t i = 0; i < manager->count && r >= 0; i++)
        r = send_query(manager, &manager->units[i]);
    entries[3] = entry_of(manager->bus);
    until = MIN(until, loop_now() + (manager_is_current(manager) ? MANAGER_TICK_MS : RETRY_MS));
    poll(entries, 4, loop_timeout(until));
    while (r >= 0 && manager->bus && (r = sd_bus_process(manager->bus, NULL)) > 0)
        continue;
    if (r < 0)
        lose_connection(manager, r);
}

void manager_wait(struct manager *manager, int fd, int other_fd, uint64_t until) {
    struct subscription *subscription = &manager->subscription;
    struct pollfd entries[4] = {{.fd = fd, .events = POLLIN},
                                {.fd = other_fd, .events = POLLIN},
                                entry_of(subscription->bus)};

    exchange(manager, entries, until);
    subscription_process(subscription);
    if (subscription->had_gap)
        mark_outdated(manager);
    subscription->had_gap = false;
    if (subscription->is_active && manager_is_current(manager))
        disconnect(manager);
}

bool manager_is_current(const struct manager *manager) {
    for (size_t i = 0; i < manager->count; i++)
        if (manager->units[i].needed || manager->units[i].sent)
            return false;
    return true;
}

bool manager_refresh(struct manager *manager) {
    struct pollfd entries[4] = {{.fd = -1}, {.fd = -1}, {.fd = -1}};

    manager->failure.code = ERROR_OK;
    manager_ask(manager, QUERY_ALL);
    while (!manager_is_current(manager) && !manager->failure.code)
        exchange(manager, entries, LOOP_NEVER);
    return !manager->failure.code;
}

/* ---- calls ---- */

static int log_error(sd_bus_message *reply, void *, sd_bus_error *) {
    const sd_bus_error *error = sd_bus_message_get_error(reply);

    if (error)
        log_event(LOG_WARNING, "systemd: %s", error->message ?: error->name);
    return 0;
}

void manager_call(struct manager *manager, const char *method, const char *types, ...) {
    va_list arguments;
    int r = connect_directly(manager);

    va_start(arguments, types);
    if (r >= 0)
        r = sd_bus_call_method_asyncv(manager->bus, NULL, MANAGER, method,
                                      strcmp(method, "StartUnit") == 0 ? log_error : NULL, NULL,
                                      types, arguments);
    va_end(arguments);
    if (r < 0)
        lose_connection(manager, r);
    mark_outdated(manager);
}

const struct unit *manager_service(const struct manager *manager) {
    return &manager->units[manager->count - 1];
}

void manager_init(struct manager *manager, const char *unit) {
    *manager = (struct manager){.subscription = {.filter = on_message, .data = manager}};
    add_unit(manager, unit);
}

void manager_deinit(struct manager *manager) {
    disconnect(manager);
    subscription_close(&manager->subscription);
    for (size_t i = 0; i < manager->count; i++) {
        free(manager->units[i].name);
        free(manager->units[i].path);
    }
}
