/* Rate-limited logging of warnings that clients and other nodes can trigger. */
#pragma once

#include <stdint.h>

#include "base/journal.h"

enum { COMPLAINTS_REMEMBERED = 64 };

struct complaints {
    struct {
        uint64_t hash; /* of the message */
        uint64_t time; /* of its last occurrence */
    } said[COMPLAINTS_REMEMBERED];
    uint64_t window; /* start of the interval that `count` covers */
    unsigned count;
};

/* Logs a warning with the event's fields, unless the same message occurred within the last minute
 * or too many others did. `now` is monotonic time in milliseconds. */
void complain(struct complaints *complaints, uint64_t now, const struct journal_event *event,
              const char *format, ...) __attribute__((format(printf, 4, 5)));
