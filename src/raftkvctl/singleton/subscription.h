/*
 * subscription: receives systemd's signals about single units, without blocking. It uses the system
 * bus, because systemd then builds each signal only once. With direct connections, systemd would
 * build every signal once per connection, so its work would grow with the square of the number of
 * singletons.
 */
#pragma once

#include <stdint.h>
#include <systemd/sd-bus.h>

struct subscription {
    /* The caller sets the next three fields. `filter` is called with `data` for every D-Bus message
     * that arrives, except for unicast signals, which any account could send. */
    const char *paths[2]; /* the units' object paths; the second may be NULL */
    sd_bus_message_handler_t filter;
    void *data;

    sd_bus *bus;
    bool is_active;
    bool had_gap; /* signals may have been missed; the caller resets it */
    bool has_failed;
    uint64_t retry_at;
};

/* Connects to the system bus if necessary, and handles the messages that have arrived. */
void subscription_process(struct subscription *subscription);
/* Closes the connection. The next subscription_process() connects again, and subscribes to the
 * paths that are set then. */
void subscription_close(struct subscription *subscription);
