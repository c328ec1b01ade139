/*
 * heartbeat: reports readiness, the status and signs of life to systemd; see sd_notify(3). That
 * function blocks once a few messages are unread, as during a slow reload. These are dropped
 * instead, and a later message makes up for them.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <syslog.h>

struct heartbeat {
    bool is_ready, reported_ready;
    char status[512];
    char warning[1536]; /* follows the status */
    uint64_t next_at;
};

/* The next heartbeat_send() reports it. */
void heartbeat_set_status(struct heartbeat *heartbeat, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The same for a warning, which may be empty. A new one is also logged. */
void heartbeat_set_warning(struct heartbeat *heartbeat, const char *warning);
/* Call it in each turn of the loop, at the latest at the time that it returns. While `is_ending`,
 * it keeps the stop from timing out. */
uint64_t heartbeat_send(struct heartbeat *heartbeat, bool is_ending);

/* Logs one line. It is dropped if the journal would block, which must not delay a deadline. */
void log_event(int priority, const char *format, ...) __attribute__((format(printf, 2, 3)));
