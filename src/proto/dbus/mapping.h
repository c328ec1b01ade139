/*
 * dbus_mapping: the table of D-Bus methods, and the conversion of requests and responses
 * (proto/raftkv.proto) to D-Bus values and back, for both the node and raftkvctl. It never talks to
 * a bus. May use base, proto and sd-bus.
 *
 * A message is an a{sv} keyed by field names. Bytes are "ay", and "s" is accepted for them. An enum
 * value is a string such as "not-equal". The messages listed in fields.c are tuples instead, such
 * as (ayayttt) for a KeyValue. A message that only selects one of several others is (sa{sv}): the
 * name of the selected field, and its fields.
 */
#pragma once

#include <systemd/sd-bus.h>

#include "base/error.h"
#include "proto/unpack.h"

/* The members of the tuple for a SnapshotProgress. */
#define BUS_PROGRESS_TYPES "stttut"

/* The polkit action that a caller other than root needs (dbus/org.raftkv1.policy). */
enum bus_permission {
    BUS_PERMISSION_MANAGE,
    BUS_PERMISSION_WRITE,
    BUS_PERMISSION_READ,
    BUS_PERMISSION_NONE,
};

/* A method of the object /org/raftkv1. Each list of names ends with NULL, or is NULL if unused. */
struct mapped_method {
    const char *interface, *name;
    Raftkv__V1__Request__BodyCase body;
    enum bus_permission permission;
    /* The fields of the request's body that are arguments, in their order. */
    const char *const *arguments;
    /* The fields that callers may set through the last argument, an a{sv}, in addition to the
     * fields of a session. A method that has options takes bytes as variants ("s" or "ay"), and
     * returns its response as an a{sv}. */
    const char *const *options;
    /* The request's timeout; 0: the default. Slow methods set it, because callers cannot. */
    uint32_t timeout_ms;
    bool text; /* send bytes as strings, in a fixed signature or in the events of a watch */

    /* For methods without options, whose signatures are fixed: */
    const char *flag; /* a boolean field of the request that the method sets */
    /* The fields of the response's body that the method returns. A path such as "item.value"
     * selects the field "value" of the field "item"; that result is named "value". */
    const char *const *results;

    /* For methods with irregular results (irregular.h), these replace the default conversion: */
    const char *const *result_names;
    const char *result_signature;
    int (*append)(sd_bus_message *reply, const struct mapped_method *method,
                  const Raftkv__V1__Response *response, struct failure *failure);
    int (*read)(sd_bus_message *reply, Raftkv__V1__Response *response);
};

/* All methods, in the order in which introspection lists them. Ends with a NULL name. */
extern const struct mapped_method mapped_methods[];
/* These three return NULL if there is no such method. mapped_method_without_options() never returns
 * a method that has `text` set. */
const struct mapped_method *mapped_method_find(const char *name);
const struct mapped_method *mapped_method_with_options(Raftkv__V1__Request__BodyCase body);
const struct mapped_method *mapped_method_without_options(const Raftkv__V1__Request *request);

/* These return the strings for a method's sd-bus vtable entry; the caller frees them.
 * mapping_names() lists the names of the arguments and then of the results. Each name is followed
 * by NUL, and an empty name ends the list. */
char *mapping_argument_signature(const struct mapped_method *method);
char *mapping_result_signature(const struct mapped_method *method);
char *mapping_names(const struct mapped_method *method);

/*
 * The functions below return a negative errno on failure. The mapping_read functions allocate
 * memory as unpack() does. The caller must free the protobuf message even if they fail.
 */

/* Reads a method call into `request`, on the node. Returns ERROR_INVALID_ARGUMENT if an option is
 * unknown or has the wrong type; the failure then lists what is allowed. */
[[nodiscard]] int mapping_read_request(sd_bus_message *message, const struct mapped_method *method,
                                       Raftkv__V1__Request *request, struct failure *failure);
/* Returns 0, or ERROR_INVALID_ARGUMENT if a text method would have to return binary data. */
[[nodiscard]] int mapping_append_response(sd_bus_message *message,
                                          const struct mapped_method *method,
                                          const Raftkv__V1__Response *response,
                                          struct failure *failure);
/* Appends one field, or one enum value, as a method without options would. For properties. */
[[nodiscard]] int mapping_append_field(sd_bus_message *message, const ProtobufCMessage *from,
                                       const char *name);
[[nodiscard]] int mapping_append_enum(sd_bus_message *message, const ProtobufCEnumDescriptor *type,
                                      int value);

/* Appends a request to a client's method call. Options that are 0, false or empty are omitted. */
[[nodiscard]] int mapping_append_request(sd_bus_message *message,
                                         const struct mapped_method *method,
                                         const Raftkv__V1__Request *request);
/* Reads a reply into `response`. Skips unknown results, which a newer node may send. */
[[nodiscard]] int mapping_read_response(sd_bus_message *message, const struct mapped_method *method,
                                        Raftkv__V1__Response *response);

/* The reply to Await: the results of an operation, as an a{sv}. */
[[nodiscard]] int mapping_append_awaited(sd_bus_message *message,
                                         const Raftkv__V1__Response *result);
[[nodiscard]] int mapping_read_awaited(sd_bus_message *message, Raftkv__V1__Response *result);

/* These convert the arguments of a watch's signal Changed, whose types are aa{sv}, t and b. With
 * `as_text`, an item is sent as (ssttt) if both its key and its value are text. */
[[nodiscard]] int mapping_append_changes(sd_bus_message *signal,
                                         const Raftkv__V1__WatchResponse *changes, bool as_text);
[[nodiscard]] int mapping_read_changes(sd_bus_message *signal, Raftkv__V1__WatchResponse *ret);
