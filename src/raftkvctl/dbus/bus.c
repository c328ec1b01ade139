/* The transport over D-Bus: one node, reached by its name on a bus. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <systemd/sd-bus.h>

#include "base/address.h"
#include "base/limits.h"
#include "base/memory.h"
#include "library/internal.h"
#include "proto/access_list.h"
#include "proto/dbus/fields.h"
#include "proto/dbus/origin.h"
#include "proto/requests.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/dbus/bus_messages.h"
#include "raftkvctl/transport/transport.h"

enum { CALL_AGAIN_MIN_MS = 100 }; /* less time is not worth another call */
enum { CALLS_IN_FLIGHT_MAX = 100 }; /* by default, dbus-daemon's system bus allows 128 */

struct bus_transport {
    struct transport base;
    char *address;
    char *node;
    char *destination;
    uint64_t deadline;
    sd_bus *bus;          /* NULL until the first call */
};

static int open_address(const char *address, sd_bus **ret) {
    _cleanup_(sd_bus_unrefp) sd_bus *bus = NULL;
    int r;

    r = sd_bus_new(&bus);
    if (r >= 0)
        r = sd_bus_set_address(bus, address);
    if (r >= 0)
        r = sd_bus_set_bus_client(bus, true);
    if (r >= 0)
        r = sd_bus_start(bus);
    if (r < 0)
        return r;
    *ret = TAKE(bus);
    return 0;
}

/* The first call would also wait for this, but without its time limit. */
static int wait_until_ready(sd_bus *bus, uint64_t deadline) {
    while (sd_bus_is_ready(bus) <= 0) {
        int r = sd_bus_process(bus, NULL);

        if (r == 0 && transport_left(deadline) == 0)
            return -ETIMEDOUT;
        if (r == 0)
            r = sd_bus_wait(bus, transport_left(deadline) * 1000);
        if (r < 0 && r != -EINTR)
            return r;
    }
    return 0;
}

int bus_connect(const char *address, uint64_t deadline, sd_bus **ret, struct failure *failure) {
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
    int r;

    if (strcmp(address, "system") == 0)
        r = sd_bus_open_system(&bus);
    else if (strcmp(address, "session") == 0)
        r = sd_bus_open_user(&bus);
    else
        r = open_address(address, &bus);
    if (r >= 0)
        r = sd_bus_add_filter(bus, NULL, drop_unicast_signal, NULL);
    if (r >= 0)
        r = wait_until_ready(bus, deadline);
    if (r < 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "Cannot connect to the D-Bus bus %s: %s.", address,
                    strerror(-r));
        return r;
    }
    *ret = TAKE(bus);
    return 0;
}

enum bus_presence bus_probe(const char *address, const char *node, uint32_t timeout_ms) {
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
    _cleanup_free_ char *destination = member_bus_name(node), *leader = NULL;
    struct failure ignored;

    if (bus_connect(address, transport_now() + TRANSPORT_PROBE_MS, &bus, &ignored) < 0)
        return BUS_ABSENT;
    (void)sd_bus_set_method_call_timeout(bus, (uint64_t)timeout_ms * 1000);
    if (sd_bus_get_property_string(bus, destination, BUS_PATH, "org.raftkv1.Node", "Leader", &error,
                                   &leader) >= 0)
        return leader[0] ? BUS_READY : BUS_LEADERLESS;
    if (sd_bus_error_has_name(&error, SD_BUS_ERROR_SERVICE_UNKNOWN) ||
        sd_bus_error_has_name(&error, SD_BUS_ERROR_NAME_HAS_NO_OWNER))
        return BUS_ABSENT;
    return BUS_SILENT;
}

bool bus_node_gave_up(enum error_code code, uint64_t sent_at) {
    /* An error that comes much earlier has another cause, such as a node that is in no cluster. */
    return (code == ERROR_NO_LEADER || code == ERROR_TIMEOUT) &&
           transport_now() - sent_at > REQUEST_TIMEOUT_DEFAULT_MS / 2;
}

enum error_code bus_error_code(const char *name) {
    static const char *const unknown[] = {SD_BUS_ERROR_UNKNOWN_METHOD,
                                          SD_BUS_ERROR_UNKNOWN_INTERFACE,
                                          SD_BUS_ERROR_UNKNOWN_OBJECT, NULL};

    if (strcmp(name, SD_BUS_ERROR_ACCESS_DENIED) == 0)
        return ERROR_PERMISSION_DENIED;
    if (names_contain(unknown, name))
        return ERROR_UNSUPPORTED;
    if (strncmp(name, BUS_ERROR_PREFIX, strlen(BUS_ERROR_PREFIX)) != 0)
        return ERROR_OK;
    for (enum error_code code = ERROR_OK + 1; code < ERROR_CODE_COUNT; code++)
        if (strcmp(name + strlen(BUS_ERROR_PREFIX), error_name(code)) == 0)
            return code;
    return ERROR_OK;
}

static bool is_operation(const Raftkv__V1__Request *request) {
    return request->body_case == RAFTKV__V1__REQUEST__BODY_OPERATION;
}

static int interpret_error(const struct bus_transport *t, const sd_bus_error *error, int r,
                           const Raftkv__V1__Request *request, Raftkv__V1__Response **ret,
                           struct failure *failure) {
    static const char *const absent[] = {SD_BUS_ERROR_SERVICE_UNKNOWN,
                                         SD_BUS_ERROR_NAME_HAS_NO_OWNER, NULL};
    static const char *const silent[] = {SD_BUS_ERROR_NO_REPLY, SD_BUS_ERROR_TIMEOUT, NULL};
    const char *message = error->message ? error->message : strerror(-r);
    const char *name = error->name ? error->name : "";
    enum error_code code = bus_error_code(name);
    _cleanup_free_ char *absence = NULL;

    if (is_operation(request) && sd_bus_error_has_name(error, SD_BUS_ERROR_UNKNOWN_OBJECT)) {
        absence = xasprintf("Operation %016" PRIx64 " does not exist on this node.",
                            request->operation->token);
        *ret = bus_error_response(ERROR_NOT_FOUND, absence);
        return 0;
    }
    if (sd_bus_error_has_name(error, SD_BUS_ERROR_UNKNOWN_METHOD))
        message = "The node is too old for this request. Nothing was changed. Upgrade raftkv on "
                  "it, then try again.";
    if (code != ERROR_OK) {
        *ret = bus_error_response(code, message);
        return 0;
    }
    if (names_contain(absent, name)) {
        failure_set(failure, ERROR_UNAVAILABLE, "There is no node %s on the D-Bus bus %s.", t->node,
                    t->address);
        failure->fault = CONNECT_NOT_ON_BUS;
        return -EHOSTUNREACH;
    }
    if (names_contain(silent, name) && transport_left(t->deadline) > 0)
        failure_set(failure, ERROR_UNAVAILABLE, "%s left the bus before it answered.",
                    t->destination);
    else if (names_contain(silent, name) || r == -ETIMEDOUT)
        failure_set(failure, ERROR_TIMEOUT, "%s did not answer in time.", t->destination);
    else
        failure_set(failure, ERROR_UNAVAILABLE, "%s: %s", t->destination, message);
    failure->outcome_unknown = request_has_effect(request);
    return failure->code;
}

/* Cancel tells nothing of the operation: it is asked for in the end. */
static int show_operation(struct transport *base, const Raftkv__V1__Request *request,
                          Raftkv__V1__Response **ret, struct failure *failure) {
    Raftkv__V1__OperationRequest body = *request->operation;
    Raftkv__V1__Request show = *request;

    body.action = RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_SHOW;
    show.operation = &body;
    return transport_call(base, &show, ret, failure);
}

/* Makes the following calls end at the deadline, including those that sd-bus makes by itself.
 * Returns their timeout in microseconds, which is never 0: that would select the default. */
static uint64_t limit_calls(const struct bus_transport *t) {
    uint64_t timeout_us = transport_left(t->deadline) * 1000 + 1;

    (void)sd_bus_set_method_call_timeout(t->bus, timeout_us);
    return timeout_us;
}

static int prepare_call(struct bus_transport *t, const Raftkv__V1__Request *request,
                        sd_bus_message **m, struct failure *failure) {
    int r = t->bus ? 0 : bus_connect(t->address, t->deadline, &t->bus, failure);

    if (r == 0)
        r = bus_call_new(t->bus, t->destination, request, t->base.login, m, failure);
    if (r != 0)
        return r;
    if (transport_left(t->deadline) == 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "The timeout expired before %s could be called.",
                    t->destination);
        return -ETIMEDOUT;
    }
    return 0;
}

static int read_reply(const struct bus_transport *t, sd_bus_message *reply,
                      const Raftkv__V1__Request *request, Raftkv__V1__Response **ret,
                      struct failure *failure) {
    int r = bus_read_reply(reply, request, ret);

    if (r < 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "%s sent an invalid reply: %s.", t->destination,
                    strerror(-r));
        failure->outcome_unknown = request_has_effect(request);
        return failure->code;
    }
    return 0;
}

static int send_once(struct transport *base, Raftkv__V1__Request *request,
                    Raftkv__V1__Response **ret, struct failure *failure) {
    struct bus_transport *t = container_of(base, struct bus_transport, base);
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *m = NULL, *reply = NULL;
    _cleanup_(sd_bus_error_free) sd_bus_error error = SD_BUS_ERROR_NULL;
    int r = prepare_call(t, request, &m, failure);

    if (r != 0)
        return r;
    r = bus_call_with_progress(t->bus, m, request, base, limit_calls(t), &error, &reply);
    if (r < 0)
        return interpret_error(t, &error, r, request, ret, failure);
    if (is_operation(request) &&
        request->operation->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_CANCEL)
        return show_operation(base, request, ret, failure);
    return read_reply(t, reply, request, ret, failure);
}

/* Operations get the longest time limit from the node, so their Timeout is a result. */
static bool may_call_again(const struct bus_transport *t, const Raftkv__V1__Request *request,
                           const Raftkv__V1__Error *error, uint64_t sent_at) {
    return error && !error->outcome_unknown && !request_is_operation(request->body_case) &&
           bus_node_gave_up((enum error_code)error->code, sent_at) &&
           transport_left(t->deadline) > CALL_AGAIN_MIN_MS;
}

static int note_signal(sd_bus_message *signal, void *data, sd_bus_error *error) {
    bool *signalled = data;

    (void)signal, (void)error;
    *signalled = true;
    return 0;
}

/* Waits until *signalled is set, or the time for another call is over. */
static int await_signal(struct bus_transport *t, const bool *signalled) {
    uint64_t left;

    while (!*signalled && (left = transport_left(t->deadline)) > CALL_AGAIN_MIN_MS) {
        int r = sd_bus_process(t->bus, NULL);

        if (r == 0)
            r = sd_bus_wait(t->bus, (left - CALL_AGAIN_MIN_MS) * 1000);
        if (r < 0 && r != -EINTR)
            return r;
    }
    return 0;
}

/* Returns false if the node has no leader until the deadline. After a failure, the next call finds
 * out what is wrong. */
static bool await_leader(struct bus_transport *t) {
    _cleanup_(sd_bus_slot_unrefp) sd_bus_slot *changes = NULL, *owners = NULL;
    _cleanup_free_ char *owner_rule = xasprintf(
        "type='signal',sender='org.freedesktop.DBus',member='NameOwnerChanged',arg0='%s'",
        t->destination);
    bool signalled = false;
    int r;

    limit_calls(t);
    r = sd_bus_match_signal(t->bus, &changes, t->destination, BUS_PATH,
                            "org.freedesktop.DBus.Properties", "PropertiesChanged", note_signal,
                            &signalled);
    limit_calls(t);
    if (r >= 0)
        r = sd_bus_add_match(t->bus, &owners, owner_rule, note_signal, &signalled);
    while (r >= 0 && transport_left(t->deadline) > CALL_AGAIN_MIN_MS) {
        _cleanup_free_ char *leader = NULL;

        signalled = false;
        limit_calls(t);
        if (sd_bus_get_property_string(t->bus, t->destination, BUS_PATH, "org.raftkv1.Node",
                                       "Leader", NULL, &leader) < 0 ||
            leader[0])
            break;
        r = await_signal(t, &signalled);
    }
    return transport_left(t->deadline) > CALL_AGAIN_MIN_MS;
}

static int bus_call(struct transport *base, Raftkv__V1__Request *request,
                    Raftkv__V1__Response **ret, struct failure *failure) {
    struct bus_transport *t = container_of(base, struct bus_transport, base);
    bool had_no_leader = false;

    for (;;) {
        uint64_t sent_at = transport_now();
        int r = send_once(base, request, ret, failure);

        if (r == ERROR_TIMEOUT && had_no_leader && !request_has_effect(request))
            return failure_set(failure, ERROR_NO_LEADER, "%s found no leader in time.",
                               t->destination);
        if (r != 0 || !may_call_again(t, request, (*ret)->error, sent_at))
            return r;
        had_no_leader = (int)(*ret)->error->code == ERROR_NO_LEADER;
        /* A write that waits in the node could take effect after the deadline. */
        if (had_no_leader && request_has_effect(request) && !await_leader(t))
            return 0;
        raftkv__v1__response__free_unpacked(TAKE(*ret), NULL);
    }
}

struct pending_read {
    sd_bus_slot *slot;
    sd_bus_message *reply;
    uint64_t sent_at;
};

static int start_read(struct bus_transport *t, const Request *request, struct pending_read *read,
                      struct failure *failure) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *m = NULL;
    int r = prepare_call(t, request, &m, failure);

    if (r != 0)
        return r;
    read->sent_at = transport_now();
    r = sd_bus_call_async(t->bus, &read->slot, m, bus_keep_reply, &read->reply, limit_calls(t));
    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s: %s", t->destination, strerror(-r));
    return 0;
}

static int finish_read(struct bus_transport *t, Request *request, struct pending_read *read,
                       Response **ret, struct failure *failure) {
    const sd_bus_error *error;
    int r = bus_await_reply(t->bus, &read->reply);

    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s: %s", t->destination, strerror(-r));
    error = sd_bus_message_get_error(read->reply);
    if (!error)
        return read_reply(t, read->reply, request, ret, failure);
    r = interpret_error(t, error, -sd_bus_error_get_errno(error), request, ret, failure);
    if (r != 0 || !may_call_again(t, request, (*ret)->error, read->sent_at))
        return r;
    response_free(ret);
    return bus_call(&t->base, request, ret, failure);
}

static int bus_call_many(struct transport *base, Request requests[], size_t count, Response *ret[],
                         struct failure *failure) {
    struct bus_transport *t = container_of(base, struct bus_transport, base);
    int r = 0;

    for (size_t first = 0; r == 0 && first < count; first += CALLS_IN_FLIGHT_MAX) {
        const size_t size = MIN(count - first, (size_t)CALLS_IN_FLIGHT_MAX);
        struct pending_read reads[CALLS_IN_FLIGHT_MAX] = {0};

        for (size_t i = 0; r == 0 && i < size; i++)
            r = start_read(t, &requests[first + i], &reads[i], failure);
        for (size_t i = 0; i < size; i++) {
            if (r == 0)
                r = finish_read(t, &requests[first + i], &reads[i], &ret[first + i], failure);
            sd_bus_slot_unref(reads[i].slot);
            sd_bus_message_unref(reads[i].reply);
        }
    }
    return r;
}

static void bus_set_deadline(struct transport *base, uint64_t deadline) {
    container_of(base, struct bus_transport, base)->deadline = deadline;
}

static void bus_free(struct transport *base) {
    struct bus_transport *t = container_of(base, struct bus_transport, base);

    sd_bus_close_unref(t->bus); /* a flush would wait for a bus that hangs */
    free(t->address);
    free(t->node);
    free(t->destination);
    free(t);
}

struct transport *transport_bus_new(const char *address, const char *node, uint64_t deadline) {
    static const struct transport_operations operations = {
        .call = bus_call, .call_many = bus_call_many, .set_deadline = bus_set_deadline,
        .free = bus_free};
    struct bus_transport *t = xcalloc(1, sizeof *t);

    t->base.operations = &operations;
    t->address = xstrdup(address);
    t->node = xstrdup(node);
    t->destination = member_bus_name(node);
    t->deadline = deadline;
    return &t->base;
}
