/*
 * Requests as D-Bus method calls, and their replies as Responses (the interfaces are in dbus/).
 * The messages that are made here are freed with protobuf-c's functions.
 */
#pragma once

#include <systemd/sd-bus.h>

#include "proto/dbus/mapping.h"
#include "raftkvctl/transport/transport.h"

/* A name that the node has. */
#define BUS_PATH "/org/raftkv1"
#define BUS_ERROR_PREFIX "org.raftkv1.Error."

/* Connects to "system", "session" or a D-Bus address before the deadline (transport_now()).
 * Returns 0, or a negative errno with the failure. */
int bus_connect(const char *address, uint64_t deadline, sd_bus **ret, struct failure *failure);
/* Whether a call that was sent at this time failed only because the node's own time limit expired.
 * D-Bus does not tell the node the caller's timeout, so a caller with a longer one calls again. */
bool bus_node_gave_up(enum error_code code, uint64_t sent_at);
/* The error of that D-Bus name; of what an older node does not know ERROR_UNSUPPORTED. ERROR_OK: it
 * is none that a node gives. */
enum error_code bus_error_code(const char *name);

/*
 * Makes the method call for a request; a negative errno with a failure where that fails. To cancel
 * an operation replies nothing: to show it is a call of its own. `login` may be NULL.
 */
int bus_call_new(sd_bus *bus, const char *destination, const Raftkv__V1__Request *request,
                 const struct login *login, sd_bus_message **ret, struct failure *failure);

/* The method that bus_call_new() calls, or NULL for the requests about operations. */
const struct mapped_method *bus_method_of(const Raftkv__V1__Request *request);

/* Converts the reply to a call that bus_call_new() made with the same request.
 * Returns 0 or a negative errno. */
int bus_read_reply(sd_bus_message *reply, const Raftkv__V1__Request *request,
                   Raftkv__V1__Response **ret);

/* Reads an array of entries of this type, such as "sv". `read_value` must read or skip the value of
 * each. Returns a negative errno on failure. */
int bus_read_dictionary(sd_bus_message *m, const char *entry_type,
                        int (*read_value)(sd_bus_message *m, const char *key, void *data),
                        void *data);

/* A handler for sd_bus_call_async(), whose data is the `reply` of bus_await_reply(). */
int bus_keep_reply(sd_bus_message *reply, void *data, sd_bus_error *error);
/* At the call's timeout, sd-bus delivers an error as the reply. Returns 0 or a negative errno. */
int bus_await_reply(sd_bus *bus, sd_bus_message *const *reply);

/* operations: the path of an object, and the bodies of responses out of what is said of one (all of
 * it, or when it was awaited its result alone), or of all. */
char *bus_operation_path(uint64_t token); /* malloc'd */
int bus_read_operation(sd_bus_message *m, const Raftkv__V1__OperationRequest *request,
                       Raftkv__V1__Response *response);
int bus_read_operations(sd_bus_message *m, Raftkv__V1__Response *response);

/* As sd_bus_call(); meanwhile the transport's progress is told how an operation comes on that the
 * request is. */
int bus_call_with_progress(sd_bus *bus, sd_bus_message *m, const Raftkv__V1__Request *request,
                           const struct transport *transport, uint64_t timeout_us,
                           sd_bus_error *error, sd_bus_message **ret);

/* Makes a response that holds this error. The message tells whether its outcome is unknown. */
Raftkv__V1__Response *bus_error_response(enum error_code code, const char *message);
