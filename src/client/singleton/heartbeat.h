/*
 * heartbeat: reports readiness, the status and signs of life to systemd; see sd_notify(3). That
 * function blocks once a few messages are unread, as during a slow reload. These are dropped
 * instead, and a later message makes up for them.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct heartbeat {
    bool is_ready, reported_ready;
    char status[512];
    uint64_t next_at;
};

/* The next heartbeat_send() reports it. */
void heartbeat_set_status(struct heartbeat *heartbeat, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Call it in each turn of the loop. While `is_ending`, it keeps the stop from timing out. */
void heartbeat_send(struct heartbeat *heartbeat, bool is_ending);
