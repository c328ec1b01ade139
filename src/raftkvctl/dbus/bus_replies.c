/* What a D-Bus reply says, as the Response that the same request gets over TCP. */
#include "raftkvctl/dbus/bus_messages.h"

#include <errno.h>
#include <string.h>

#include "base/memory.h"
#include "base/released_phrases.h"
#include "proto/requests.h"

typedef Raftkv__V1__Request Request;
typedef Raftkv__V1__Response Response;

static Response *response_new(void) {
    Response *response = xmalloc(sizeof *response);

    raftkv__v1__response__init(response);
    return response;
}

Response *bus_error_response(enum error_code code, const char *message) {
    Response *response = response_new();
    const char *unknown = strstr(message, BUS_OUTCOME_UNKNOWN);

    response->error = xmalloc(sizeof *response->error);
    raftkv__v1__error__init(response->error);
    response->error->code = (Raftkv__V1__ErrorCode)code;
    response->error->message = xstrdup(message);
    response->error->outcome_unknown = unknown != NULL;
    if (unknown)
        response->error->message[unknown - message] = 0;
    return response;
}

int bus_read_reply(sd_bus_message *reply, const Request *request, Response **ret) {
    const struct mapped_method *method = bus_method_of(request);
    Response *response = response_new();
    int r;

    if (method)
        r = mapping_read_response(reply, method, response);
    else if (request->body_case == RAFTKV__V1__REQUEST__BODY_OPERATION)
        r = bus_read_operation(reply, request->operation, response);
    else
        r = bus_read_operations(reply, response);
    if (r >= 0 && method && method->options && !response_fits(method->body, false, response))
        r = -EBADMSG;
    if (r < 0) {
        raftkv__v1__response__free_unpacked(response, NULL);
        return r;
    }
    *ret = response;
    return 0;
}

int bus_read_dictionary(sd_bus_message *m, const char *entry_type,
                        int (*read_value)(sd_bus_message *m, const char *key, void *data),
                        void *data) {
    _cleanup_free_ char *contents = xasprintf("{%s}", entry_type);
    int r = sd_bus_message_enter_container(m, 'a', contents);

    while (r >= 0 && (r = sd_bus_message_enter_container(m, 'e', entry_type)) > 0) {
        const char *key;

        r = sd_bus_message_read_basic(m, entry_type[0], &key);
        if (r >= 0)
            r = read_value(m, key, data);
        if (r >= 0)
            r = sd_bus_message_exit_container(m);
    }
    return r < 0 ? r : sd_bus_message_exit_container(m);
}
