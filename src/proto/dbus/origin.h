/*
 * Checks where a D-Bus message comes from. Any account may send any signal directly to another
 * connection. sd-bus passes such a signal to a match even if the match rule's sender= names the
 * well-known name of a different sender.
 */
#pragma once

#include <string.h>
#include <systemd/sd-bus.h>

#define BUS_DRIVER "org.freedesktop.DBus"

/* Whether `name` has sent the message; false if `name` is NULL. The bus sets the sender of every
 * message, so no client can forge it. `name` is a unique name, or BUS_DRIVER for messages from the
 * bus itself and for the timeout errors of sd-bus. */
static inline bool message_is_from(sd_bus_message *message, const char *name) {
    const char *sender = sd_bus_message_get_sender(message);

    return sender && name && strcmp(sender, name) == 0;
}

/* A filter for sd_bus_add_filter() that drops every signal with a destination. Only broadcast
 * signals remain, and the bus has checked their senders against the connection's match rules.
 * Filters that are added later run before this one. */
static inline int drop_unicast_signal(sd_bus_message *message, void *, sd_bus_error *) {
    return sd_bus_message_is_signal(message, NULL, NULL) > 0 &&
           sd_bus_message_get_destination(message);
}
