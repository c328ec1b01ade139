/* The objects of watches, and how they are made: dbus/org.raftkv1.Watch.xml. */
#pragma once

#include "api/dbus/core/call.h"

/* Serves them; negative errno. */
int watch_objects_export(struct bus *bus);
/* The method Watch of org.raftkv1.KV: answers the path of a new object. */
int watch_objects_add(struct method_call *call, sd_bus_message **ret);
