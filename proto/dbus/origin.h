/*
 * Checks where a D-Bus message comes from. Any account may send any signal to another connection,
 * and sd-bus then passes it to a match regardless of the well-known name in the rule's sender=.
 */
#pragma once

#include <stdbool.h>
#include <string.h>
#include <systemd/sd-bus.h>

#define BUS_DRIVER "org.freedesktop.DBus"

/* The bus sets the sender of every message, so no client can forge it. `name` is a unique name, or
 * BUS_DRIVER for the bus itself and for the timeouts of sd-bus. Returns false if `name` is NULL. */
static inline bool message_is_from(sd_bus_message *message, const char *name) {
    const char *sender = sd_bus_message_get_sender(message);

    return sender && name && strcmp(sender, name) == 0;
}

/* A filter for sd_bus_add_filter() that leaves only broadcast signals, whose senders the bus has
 * checked against the connection's match rules. Filters that are added later run before it. */
static inline int drop_unicast_signal(sd_bus_message *message, void *data, sd_bus_error *error) {
    (void)data;
    (void)error;
    return sd_bus_message_is_signal(message, NULL, NULL) > 0 &&
           sd_bus_message_get_destination(message);
}
