/* Turns a fuzzer's input into well-formed D-Bus values. A bus never delivers malformed ones. */
#pragma once

#include "fuzz.h"
#include "proto/dbus/mapping.h"

/* An empty message, on a connection without a peer. */
sd_bus_message *bus_values_new_message(void);
/*
 * Appends values of this signature. The first ones stand for the `fields` of `type`, and the others
 * for `type` itself. Most names and variants suit the schema, and some do not.
 */
void bus_values_append(sd_bus_message *message, struct input *input, const char *signature,
                       const ProtobufCMessageDescriptor *type, const char *const *fields);
