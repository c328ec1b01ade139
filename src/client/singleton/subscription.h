/*
 * subscription: receives systemd's signals about single units through the system bus. systemd
 * builds each signal once for that bus, but again for every direct connection, so that the work for
 * N singletons with such connections would grow with the square of N. Nothing here blocks.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <systemd/sd-bus.h>

struct subscription {
    /* Set by the caller. The filter gets every message. */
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
