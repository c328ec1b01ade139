/*
 * Queries how many bytes the bus has queued for its connections. The two implementations of the
 * bus have different methods for this in the interface org.freedesktop.DBus.Debug.Stats:
 *
 * - dbus-daemon reports on one connection, with GetConnectionStats.
 * - dbus-broker refuses that method, and reports on all connections at once, with GetStats.
 *
 * By the time the bus answers a query, it has queued all messages that the node sent before the
 * query. Sending a query fails only if the connection is lost, which bus_process() reports.
 */
#pragma once

#include <stddef.h>
#include <systemd/sd-bus.h>

void bus_stats_ask_about(sd_bus *connection, const char *name, sd_bus_slot **ret,
                         sd_bus_message_handler_t answered, void *data);
/* Reads a counter from the reply to bus_stats_ask_about(). Returns false if it has none. */
bool bus_stats_read(sd_bus_message *reply, const char *counter, size_t *ret);

void bus_stats_ask_about_all(sd_bus *connection, sd_bus_slot **ret,
                             sd_bus_message_handler_t answered, void *data);
/* Calls found() with the queued bytes of each connection in the reply to bus_stats_ask_about_all().
 * Returns false if the reply lacks these figures. */
bool bus_stats_read_all(sd_bus_message *reply,
                        void (*found)(void *data, const char *name, size_t queued), void *data);
