/* heartbeat: reports readiness, the status text and signs of life to systemd. sd_notify(3) would
 * block once a few messages are unread, as during a slow reload of systemd. This module drops the
 * message instead of blocking, and a later message makes up for it. */
#pragma once

#include <stdint.h>
#include <syslog.h>

struct heartbeat {
    bool is_ready, reported_ready;
    char status[512];
    char warning[1536]; /* appended to the status text */
    uint64_t next_at;
};

/* Sets the status text, which the next heartbeat_send() reports to systemd. */
void heartbeat_set_status(struct heartbeat *heartbeat, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Sets the warning that follows the status text; an empty string removes it. A new warning is also
 * logged. */
void heartbeat_set_warning(struct heartbeat *heartbeat, const char *warning);
/* Sends systemd a notification if one is due, and returns the latest time for the next call. Call
 * this in each iteration of the loop. With `is_ending`, it also keeps systemd from timing out the
 * stop of this process. */
uint64_t heartbeat_send(struct heartbeat *heartbeat, bool is_ending);

/* Logs one line. The line is dropped if writing to the journal would block, because logging must
 * not delay a deadline. */
void log_event(int priority, const char *format, ...) __attribute__((format(printf, 2, 3)));
