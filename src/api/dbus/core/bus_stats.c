#include "api/dbus/core/bus_stats.h"

#include <string.h>

#include "proto/dbus/origin.h"

#define STATS BUS_DRIVER, "/org/freedesktop/DBus", "org.freedesktop.DBus.Debug.Stats"

/* The broker's record of a connection: its unique name, its credentials and its counters. */
#define PEER_TYPES "sa{sv}a{su}"

void bus_stats_ask_about(sd_bus *connection, const char *name, sd_bus_slot **ret,
                         sd_bus_message_handler_t answered, void *data) {
    (void)sd_bus_call_method_async(connection, ret, STATS, "GetConnectionStats", answered, data,
                                   "s", name);
}

void bus_stats_ask_about_all(sd_bus *connection, sd_bus_slot **ret,
                             sd_bus_message_handler_t answered, void *data) {
    (void)sd_bus_call_method_async(connection, ret, STATS, "GetStats", answered, data, "");
}

/* Finds the key `wanted` in a reply of the type a{sv}, and enters its variant. Returns false if
 * there is no such entry. */
static bool enter_value(sd_bus_message *reply, const char *wanted, const char *type) {
    const char *key;

    if (!message_is_from(reply, BUS_DRIVER) || sd_bus_message_is_method_error(reply, NULL))
        return false;
    if (sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, "{sv}") <= 0)
        return false;
    while (sd_bus_message_enter_container(reply, SD_BUS_TYPE_DICT_ENTRY, "sv") > 0 &&
           sd_bus_message_read(reply, "s", &key) > 0) {
        if (strcmp(key, wanted) == 0)
            return sd_bus_message_enter_container(reply, SD_BUS_TYPE_VARIANT, type) > 0;
        if (sd_bus_message_skip(reply, "v") < 0 || sd_bus_message_exit_container(reply) < 0)
            return false;
    }
    return false;
}

bool bus_stats_read(sd_bus_message *reply, const char *counter, size_t *ret) {
    uint32_t value;

    if (!enter_value(reply, counter, "u") || sd_bus_message_read(reply, "u", &value) <= 0)
        return false;
    *ret = value;
    return true;
}

/* Reads the name and the queued bytes from the broker's record of one connection. Returns false if
 * the record lacks the count of queued bytes. */
static bool read_peer(sd_bus_message *reply, const char **ret_name, size_t *ret_queued) {
    bool is_found = false;
    const char *counter;
    uint32_t value;

    if (sd_bus_message_read(reply, "s", ret_name) <= 0 || sd_bus_message_skip(reply, "a{sv}") < 0)
        return false;
    if (sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, "{su}") <= 0)
        return false;
    while (sd_bus_message_read(reply, "{su}", &counter, &value) > 0) {
        if (strcmp(counter, "OutgoingBytes") != 0)
            continue;
        *ret_queued = value;
        is_found = true;
    }
    return sd_bus_message_exit_container(reply) >= 0 && is_found;
}

bool bus_stats_read_all(sd_bus_message *reply,
                        void (*found)(void *data, const char *name, size_t queued), void *data) {
    int r;

    if (!enter_value(reply, "org.bus1.DBus.Debug.Stats.PeerAccounting", "a(" PEER_TYPES ")"))
        return false;
    if (sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, "(" PEER_TYPES ")") <= 0)
        return false;
    while ((r = sd_bus_message_enter_container(reply, SD_BUS_TYPE_STRUCT, PEER_TYPES)) > 0) {
        const char *name;
        size_t queued = 0;

        if (!read_peer(reply, &name, &queued) || sd_bus_message_exit_container(reply) < 0)
            return false;
        found(data, name, queued);
    }
    return r == 0;
}
