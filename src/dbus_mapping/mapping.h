/*
 * dictionary: requests and answers of the schema (proto/raftkv.proto) as values of D-Bus, both
 * ways: the node reads what raftkvctl appends, and the reverse. It never talks to a bus, and does
 * not know what a field means. May use base, proto and sd-bus.
 *
 * A message is an a{sv} of its fields by their names. Bytes are "ay", and where they are read "s",
 * too; a word of an enumeration is a string such as "not-equal". Two kinds have a shorter form: a
 * KeyValue is (ayayttt), and one operation of several, with nothing else, is (sa{sv}): which one,
 * and its fields. The lease of a KeyValue is an entry of its own, behind the one that has it: see
 * lease_entry_name().
 */
#pragma once

#include <systemd/sd-bus.h>

#include "base/error.h"
#include "proto/unpack.h"

/* Ends the message of an error if the request may still take effect. */
#define BUS_OUTCOME_UNKNOWN " The outcome is unknown: the write may or may not take effect."

/* The polkit action that a caller other than root needs (dbus/org.raftkv1.policy). */
enum bus_permission {
    BUS_PERMISSION_MANAGE,
    BUS_PERMISSION_WRITE,
    BUS_PERMISSION_READ,
    BUS_PERMISSION_NONE,
};

/* A method whose last argument is an a{sv} of options, including session_options if the request can
 * be part of a session. Its one result is an a{sv}, except for Watch. */
struct dictionary_method {
    const char *interface, *name;
    /* Fields of the request's body: arguments of their own, in this order, and options. A field of
     * bytes that is an argument is a variant, as it may be "s" or "ay". Both end with NULL. */
    const char *const *arguments, *const *options;
    Raftkv__V1__Request__BodyCase body; /* the response has the same number */
    enum bus_permission permission;
};

/* All of them; ends with a NULL name. */
extern const struct dictionary_method dictionary_methods[];
const struct dictionary_method *dictionary_method_find(const char *name);
/* The first method that makes this request, or NULL. */
const struct dictionary_method *dictionary_method_for(Raftkv__V1__Request__BodyCase body);
/* The D-Bus signature of the arguments. The caller frees it. */
char *dictionary_method_signature(const struct dictionary_method *method);

/*
 * For the node: reads the arguments of the method and sets the request's body, malloc'd as unpack()
 * does it, also when it fails. Negative errno: a string that is none. ERROR_INVALID_ARGUMENT: an
 * option that there is not, or that has the wrong type; the failure names what is allowed.
 */
int dictionary_read_request(sd_bus_message *message, const struct dictionary_method *method,
                            Raftkv__V1__Request *request, struct failure *failure);
/* Appends the body of the response: every field but messages that are not there. Negative errno. */
int dictionary_append_response(sd_bus_message *message, const Raftkv__V1__Response *response);

/* For clients: appends the arguments; options that are 0, false or empty are left out. Negative
 * errno. */
int dictionary_append_request(sd_bus_message *message, const struct dictionary_method *method,
                              const Raftkv__V1__Request *request);
/* For methods without options: appends one field of a body as an argument. Negative errno. */
int dictionary_append_argument(sd_bus_message *message, const ProtobufCMessage *body,
                               const char *field);
/* Reads the answer and sets the response's body, malloc'd, also when it fails. What newer nodes add
 * is passed over. Negative errno. */
int dictionary_read_response(sd_bus_message *message, const struct dictionary_method *method,
                             Raftkv__V1__Response *response);

/* The arguments of the signal Changed of a watch, both ways: aa{sv}, t, b. Negative errno. */
int dictionary_append_changes(sd_bus_message *signal, const Raftkv__V1__WatchResponse *changes);
int dictionary_read_changes(sd_bus_message *signal, Raftkv__V1__WatchResponse *ret);

/* Reads a string into a malloc'd copy. Returns 0 or a negative errno. */
int dictionary_read_text(sd_bus_message *message, char **ret);
