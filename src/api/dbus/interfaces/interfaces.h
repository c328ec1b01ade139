/*
 * interfaces: the objects, methods and properties that a node serves, as documented in dbus/. It
 * leaves admission, authorization and the sending of replies to core. May use core, service and
 * dbus_mapping.
 */
#pragma once

#include "api/dbus/core/call.h"

extern const struct object_kind node_object, member_objects, operation_objects;
extern const sd_bus_vtable watch_vtable[];

/* Serves the methods in proto/dbus/methods.c. Returns 0 or a negative errno. */
[[nodiscard]] int mapped_methods_export(struct bus *bus);
/* Call this only after the connection is freed: sd-bus does not copy vtables. */
void mapped_methods_free(struct bus *bus);

/* Serves the objects of watches. Returns a negative errno on failure. */
[[nodiscard]] int watch_objects_export(struct bus *bus);
/* Executes KV.Watch, which returns the path of a new object. */
[[nodiscard]] int watch_objects_add(struct method_call *call, sd_bus_message **ret);

/* Serves org.freedesktop.LogControl1(5). Returns a negative errno on failure. */
[[nodiscard]] int log_control_export(struct bus *bus);
