/* What a Request is as a D-Bus call. */
#include "raftkvctl/dbus/bus_messages.h"

#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"

typedef Raftkv__V1__Request Request;

#define BODY(name) RAFTKV__V1__REQUEST__BODY_##name
#define OPERATION "org.raftkv1.Operation"

/* Writes without options take the methods without them. */
static const struct mapped_method *method_with_options(const Request *request) {
    const Raftkv__V1__PutRequest *put = request->put;
    const Raftkv__V1__DeleteRequest *delete = request->delete_;

    if (request->body_case == BODY(PUT) && !put->only_if && !put->previous && put->lease == 0 &&
        put->ttl_ms == 0)
        return NULL;
    if (request->body_case == BODY(DELETE) && delete->range)
        return mapped_method_find("DeleteRange");
    if (request->body_case == BODY(DELETE) && !delete->only_if && !delete->previous)
        return NULL;
    return mapped_method_with_options(request->body_case);
}

const struct mapped_method *bus_method_of(const Request *request) {
    const struct mapped_method *method = method_with_options(request);

    return method ? method : mapped_method_without_options(request);
}

/* The caller of these two frees *m even if they fail. */

static int new_mapped_call(sd_bus *bus, const char *destination, const Request *request,
                           const struct mapped_method *method, sd_bus_message **m) {
    int r;

    check(method);
    r = sd_bus_message_new_method_call(bus, m, destination, BUS_PATH, method->interface,
                                       method->name);
    return r < 0 ? r : mapping_append_request(*m, method, request);
}

static int new_operation_call(sd_bus *bus, const char *destination,
                              const Raftkv__V1__OperationRequest *request, sd_bus_message **m) {
    _cleanup_free_ char *path = bus_operation_path(request->token);
    int r;

    if (request->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_AWAIT)
        return sd_bus_message_new_method_call(bus, m, destination, path, OPERATION, "Await");
    if (request->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_CANCEL)
        return sd_bus_message_new_method_call(bus, m, destination, path, OPERATION, "Cancel");
    r = sd_bus_message_new_method_call(bus, m, destination, path, "org.freedesktop.DBus.Properties",
                                       "GetAll");
    return r < 0 ? r : sd_bus_message_append(*m, "s", OPERATION);
}

int bus_call_new(sd_bus *bus, const char *destination, const Request *request,
                 const struct login *login, sd_bus_message **ret, struct failure *failure) {
    sd_bus_message *m = NULL;
    int r;

    if (request->body_case == BODY(OPERATION))
        r = new_operation_call(bus, destination, request->operation, &m);
    else if (request->body_case == BODY(OPERATIONS))
        r = sd_bus_message_new_method_call(bus, &m, destination, BUS_PATH,
                                           "org.freedesktop.DBus.ObjectManager",
                                           "GetManagedObjects");
    else
        r = new_mapped_call(bus, destination, request, bus_method_of(request), &m);
    /* Where polkit decides, a person may be asked to authenticate. */
    if (r >= 0)
        r = sd_bus_message_set_allow_interactive_authorization(m, !login || !login->never_prompts);
    if (r < 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "Cannot create the D-Bus call: %s.", strerror(-r));
        sd_bus_message_unref(m);
        return r;
    }
    *ret = m;
    return 0;
}

int bus_keep_reply(sd_bus_message *reply, void *data, sd_bus_error *error) {
    (void)error;
    *(sd_bus_message **)data = sd_bus_message_ref(reply);
    return 1;
}

int bus_await_reply(sd_bus *bus, sd_bus_message *const *reply) {
    while (!*reply) {
        int r = sd_bus_process(bus, NULL);

        if (r == 0)
            r = sd_bus_wait(bus, UINT64_MAX);
        if (r < 0 && r != -EINTR)
            return r;
    }
    return sd_bus_is_open(bus) > 0 ? 0 : -ECONNRESET;
}
