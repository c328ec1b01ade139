/*
 * One bus policy must cover all nodes on a machine, but dbus-broker has no rules for prefixes of
 * names. So every node also requests the common name org.raftkv1, and the policy refers to that
 * name. One node owns the name, and the others wait in its queue. Both dbus-broker and dbus-daemon
 * apply such a rule to every connection in the name's queue.
 */
#include "api/dbus/bus.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "api/dbus/core/authorize.h"
#include "api/dbus/core/call.h"
#include "api/dbus/core/connection.h"
#include "api/dbus/interfaces/interfaces.h"
#include "api/dbus/flush.h"
#include "api/dbus/core/objects.h"
#include "base/address.h"
#include "base/clock.h"
#include "base/memory.h"
#include "metrics/statistics.h"
#include "proto/dbus/origin.h"

enum {
    PROCESS_MAX = 64,        /* messages in one bus_process(), so that the loop gets its turn */
    CLOSE_TIMEOUT_MS = 1000, /* for a bus that does not read the last replies */
};

#define INTERFACE_PREFIX "org.raftkv1."
/* All nodes of a machine wait in line for it: the policy (dbus/org.raftkv1.conf) names it, as
 * dbus-broker has no rule for names that begin in the same way. It matches all who are in line. */
#define COMMON_NAME "org.raftkv1"

/* A D-Bus address from a path: what is not in the specification's list of plain characters is
 * escaped. Malloc'd. */
static char *address_of_path(const char *directory, const char *file) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, file);
    struct buffer address = BUFFER_NULL;

    buffer_append(&address, "unix:path=", 10);
    for (const char *c = path; *c; c++) {
        char escaped[4];

        if (strchr("-_/.\\*", *c) || (*c >= '0' && *c <= '9') || (*c >= 'A' && *c <= 'Z') ||
            (*c >= 'a' && *c <= 'z')) {
            buffer_append(&address, c, 1);
            continue;
        }
        snprintf(escaped, sizeof escaped, "%%%02x", (unsigned char)*c);
        buffer_append(&address, escaped, 3);
    }
    return buffer_finish_text(&address);
}

/* The address behind "system" or "session", as the D-Bus specification finds it. Malloc'd; NULL:
 * there is none. */
static char *find_address(const char *option) {
    const char *address;

    if (strcmp(option, "system") == 0) {
        address = secure_getenv("DBUS_SYSTEM_BUS_ADDRESS");
        return xstrdup(address ? address : "unix:path=/run/dbus/system_bus_socket");
    }
    if (strcmp(option, "session") == 0) {
        const char *directory = secure_getenv("XDG_RUNTIME_DIR");

        address = secure_getenv("DBUS_SESSION_BUS_ADDRESS");
        if (address)
            return xstrdup(address);
        return directory ? address_of_path(directory, "bus") : NULL;
    }
    return xstrdup(option);
}

static int on_name_lost(sd_bus_message *message, void *userdata, sd_bus_error *error) {
    const char *name;

    (void)error;
    if (message_is_from(message, BUS_DRIVER) &&
        sd_bus_message_read_basic(message, SD_BUS_TYPE_STRING, &name) > 0)
        sender_gone(userdata, name);
    return 0;
}

/* Counts the answers that sd-bus gives by itself. The sizes are more than they have. */
static int on_message(sd_bus_message *message, void *userdata, sd_bus_error *error) {
    const char *interface = sd_bus_message_get_interface(message);
    const char *member = sd_bus_message_get_member(message);
    size_t size = 1024;
    uint8_t type;

    (void)error;
    if (sd_bus_message_get_type(message, &type) < 0 || type != SD_BUS_MESSAGE_METHOD_CALL ||
        (interface && strncmp(interface, INTERFACE_PREFIX, strlen(INTERFACE_PREFIX)) == 0))
        return 0;
    if (strcmp(member, "GetManagedObjects") == 0) {
        /* The removal of an object is announced only if its arrival was. */
        objects_announce(userdata);
        size = 128 * 1024;
    } else if (strcmp(member, "GetAll") == 0 || strcmp(member, "Introspect") == 0) {
        size = 32 * 1024;
    }
    return !method_call_is_welcome(userdata, message, size);
}

/* Begins to connect. File descriptors are not accepted: no method wants any, and a caller could use
 * up ours. */
static int connect_to(sd_bus **ret, const char *option) {
    __attribute__((cleanup(sd_bus_unrefp))) sd_bus *connection = NULL;
    _cleanup_free_ char *address = find_address(option);
    int r = address ? sd_bus_new(&connection) : -ENOENT;

    if (r < 0)
        return r;
    r = sd_bus_set_address(connection, address);
    if (r < 0)
        return r;
    r = sd_bus_set_bus_client(connection, true);
    if (r < 0)
        return r;
    r = sd_bus_negotiate_fds(connection, false);
    if (r < 0)
        return r;
    r = sd_bus_start(connection);
    if (r < 0)
        return r;
    *ret = TAKE(connection);
    return 0;
}

static int export_objects(struct bus *bus) {
    static const struct object_kind *const kinds[OBJECT_KINDS] = {&node_object, &member_objects,
                                                                  &operation_objects};
    int r = sd_bus_add_filter(bus->connection, NULL, on_message, bus);

    if (r >= 0)
        r = mapped_methods_export(bus);
    if (r >= 0)
        r = objects_export(bus, kinds);
    if (r >= 0)
        r = log_control_export(bus);
    if (r >= 0)
        r = watch_objects_export(bus);
    if (r >= 0 && bus->has_polkit)
        r = polkit_track_owner(&bus->polkit);
    if (r < 0)
        return r;
    /* Whoever leaves the bus. Asked for before the name is, so that the bus has the rule before
     * anyone can call. */
    return sd_bus_add_match_async(bus->connection, NULL,
                                  "type='signal',sender='org.freedesktop.DBus',"
                                  "interface='org.freedesktop.DBus',member='NameOwnerChanged',"
                                  "arg2=''",
                                  on_name_lost, NULL, bus);
}

/* Negative errno, or what RequestName answers: 1 is success, 3 that another one has the name. */
static int read_name_answer(sd_bus_message *reply) {
    uint32_t answer;
    int r = message_is_from(reply, BUS_DRIVER) ? -sd_bus_message_get_errno(reply) : -EBADMSG;

    if (r == 0)
        r = sd_bus_message_read_basic(reply, SD_BUS_TYPE_UINT32, &answer);
    return r < 0 ? r : (int)answer;
}

static int refuse_taken_name(const char *name, const char *option, struct failure *failure) {
    return failure_set(
        failure, ERROR_UNAVAILABLE,
        "The name %s on the bus '%s' is taken: a node with this name is already running.", name,
        option);
}

static int on_name(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    enum { OWNER = 1, EXISTS = 3 };
    struct bus *bus = userdata;
    int r = read_name_answer(reply);

    (void)error;
    if (r == OWNER)
        bus->ready = true;
    else if (r == EXISTS)
        refuse_taken_name(bus->name, bus->option, &bus->refused);
    else if (r == -EACCES || r == -EPERM)
        failure_set(&bus->refused, ERROR_UNAVAILABLE,
                    "The policy of the bus '%s' does not let this user own the name %s: see "
                    "org.raftkv1.conf in dbus-1/system.d.",
                    bus->option, bus->name);
    else
        failure_set(&bus->refused, ERROR_UNAVAILABLE,
                    "Cannot acquire the name %s on the bus '%s': %s.", bus->name, bus->option,
                    r < 0 ? strerror(-r) : "unexpected reply");
    return 1;
}

/* Without it the node can be called on dbus-daemon, whose policy has the prefix too. */
static int on_common_name(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    (void)reply;
    (void)userdata;
    (void)error;
    return 1;
}

/* The common name first: who sees the node's own name can call it. */
static int request_names(struct bus *bus) {
    int r = sd_bus_request_name_async(bus->connection, NULL, COMMON_NAME, SD_BUS_NAME_QUEUE,
                                      on_common_name, bus);

    return r < 0 ? r : sd_bus_request_name_async(bus->connection, NULL, bus->name, 0, on_name, bus);
}

static int refuse_connection(const char *option, int error, struct failure *failure) {
    _cleanup_free_ char *address = find_address(option);

    if (!address)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "There is no session bus: neither DBUS_SESSION_BUS_ADDRESS nor "
                           "XDG_RUNTIME_DIR is set.");
    return failure_set(failure, ERROR_UNAVAILABLE, "Cannot connect to the bus '%s' at %s: %s.",
                       option, address, strerror(-error));
}

static int on_has_owner(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    int *has_owner = userdata;

    (void)error;
    if (sd_bus_message_is_method_error(reply, NULL) ||
        sd_bus_message_read_basic(reply, SD_BUS_TYPE_BOOLEAN, has_owner) <= 0)
        *has_owner = 0;
    return 1;
}

/* It does not request the name, because clients take the name as the sign that a node answers. */
int bus_check(const struct bus_options *options, uint64_t timeout_ms, struct failure *failure) {
    __attribute__((cleanup(sd_bus_close_unrefp))) sd_bus *connection = NULL;
    _cleanup_free_ char *name = member_bus_name(options->name);
    uint64_t now = clock_ms(CLOCK_MONOTONIC), end = now + timeout_ms;
    int has_owner = -1, r = connect_to(&connection, options->address);

    if (r >= 0)
        r = sd_bus_call_method_async(connection, NULL, BUS_DRIVER, "/org/freedesktop/DBus",
                                     BUS_DRIVER, "NameHasOwner", on_has_owner, &has_owner, "s",
                                     name);
    for (; r >= 0 && has_owner < 0 && now < end; now = clock_ms(CLOCK_MONOTONIC)) {
        r = sd_bus_process(connection, NULL);
        if (r == 0)
            (void)sd_bus_wait(connection, (end - now) * 1000);
    }
    if (r < 0)
        return refuse_connection(options->address, r, failure);
    return has_owner > 0 ? refuse_taken_name(name, options->address, failure) : 0;
}

static void bus_close_pointer(struct bus **bus) {
    bus_close(*bus);
}

int bus_begin(struct bus **ret, const struct bus_options *options, struct failure *failure) {
    _cleanup_(bus_close_pointer) struct bus *bus = xcalloc(1, sizeof *bus);
    int r;

    bus->service = options->service;
    bus->option = xstrdup(options->address);
    bus->name = member_bus_name(options->name);
    bus->has_polkit = strcmp(options->address, "system") == 0;
    senders_init(&bus->senders);
    r = connect_to(&bus->connection, options->address);
    bus->backlog.connection = bus->polkit.connection = bus->connection;
    bus->backlog.name = bus->name;
    bus->polkit.shares = &bus->shares;
    if (r >= 0)
        r = export_objects(bus);
    if (r >= 0)
        r = request_names(bus);
    if (r < 0)
        return refuse_connection(options->address, r, failure);
    *ret = TAKE(bus);
    return 0;
}

bool bus_ready(const struct bus *bus) {
    return bus->ready;
}

int bus_open(struct bus **ret, const struct bus_options *options, uint64_t timeout_ms,
             struct failure *failure) {
    _cleanup_(bus_close_pointer) struct bus *bus = NULL;
    uint64_t now = clock_ms(CLOCK_MONOTONIC), end = now + timeout_ms;
    int r = bus_begin(&bus, options, failure);

    if (r != 0)
        return r;
    for (; !bus->ready && now < end; now = clock_ms(CLOCK_MONOTONIC)) {
        r = bus_process(bus, failure);
        if (r != 0)
            return r;
        if (!bus->ready)
            (void)sd_bus_wait(bus->connection, (end - now) * 1000);
    }
    *ret = TAKE(bus);
    return 0;
}

struct bus *bus_close(struct bus *bus) {
    if (!bus)
        return NULL;
    senders_deinit(&bus->senders);
    polkit_deinit(&bus->polkit);
    survey_deinit(&bus->survey);
    backlog_deinit(&bus->backlog);
    if (bus->connection) {
        bus_flush(bus->connection, CLOSE_TIMEOUT_MS);
        sd_bus_close(bus->connection);
        sd_bus_unref(bus->connection);
    }
    mapped_methods_free(bus);
    objects_deinit(&bus->objects);
    free(bus->option);
    free(bus->name);
    free(bus);
    return NULL;
}

int bus_fd(struct bus *bus) {
    return sd_bus_get_fd(bus->connection);
}

int bus_events(struct bus *bus) {
    int events = sd_bus_get_events(bus->connection);

    return events < 0 ? 0 : events;
}

uint64_t bus_deadline(struct bus *bus) {
    uint64_t own = objects_deadline(bus), unread = senders_deadline(&bus->senders), deadline;

    if (unread < own)
        own = unread;

    /* When it fails the connection is gone, and bus_process() says so. */
    if (sd_bus_get_timeout(bus->connection, &deadline) < 0)
        return 0;
    return own < deadline ? own : deadline;
}

/* What waited for polkit, or for callers to read. */
static void go_on(struct bus *bus) {
    senders_tick(&bus->senders);
    if (bus->polkit.has_room) {
        bus->polkit.has_room = false;
        authorize_waiting(bus);
    }
    if (bus->shares.has_room) {
        bus->shares.has_room = false;
        method_calls_go_on(bus);
        senders_go_on(&bus->senders);
    }
}

int bus_process(struct bus *bus, struct failure *failure) {
    int r = 1;

    objects_tick(bus);
    for (int i = 0; r > 0 && i < PROCESS_MAX; i++)
        r = sd_bus_process(bus->connection, NULL);
    go_on(bus);
    if (bus->refused.code) {
        *failure = bus->refused;
        return failure->code;
    }
    if (bus->backlog.is_full)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "The bus '%s' or one of its clients, such as a stopped monitor, is not "
                           "reading this node's messages. Reconnecting.",
                           bus->option);
    if (r >= 0 && sd_bus_is_open(bus->connection) <= 0)
        r = -ECONNRESET;
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot use the bus '%s': %s.", bus->option,
                           strerror(-r));
    return 0;
}

void bus_status_changed(struct bus *bus) {
    objects_announce(bus);
}

void bus_add_statistics(const struct bus *bus, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_BUS_CONNECTIONS, NULL, bus->senders.count);
    statistics_add(statistics, STATISTIC_BUS_CALLS_UNDER_WAY, NULL,
                   bus->shares.all.taken.of[TAKEN_CALLS]);
    statistics_add(statistics, STATISTIC_BUS_CALLS, NULL, bus->calls_ever);
    statistics_add(statistics, STATISTIC_BUS_RECEIVED, NULL, bus->received);
    statistics_add(statistics, STATISTIC_BUS_SENT, NULL, bus->sent);
}
