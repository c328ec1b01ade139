/* retry: a timer for work that has failed because the disk is full, and is repeated until it
 * succeeds. */
#pragma once

#include <stdint.h>

/* A zeroed timer means that nothing waits for space. */
struct retry {
    uint64_t at; /* host time of the next attempt; UINT64_MAX while an attempt is in flight */
};

/* Schedules the next attempt. Returns true if this was the first failure. */
static inline bool retry_later(struct retry *retry, uint64_t at) {
    bool first = retry->at == 0;

    retry->at = at;
    return first;
}

/* Stops the timer after the work has succeeded. Returns whether the work had failed before. */
static inline bool retry_end(struct retry *retry) {
    bool waited = retry->at != 0;

    retry->at = 0;
    return waited;
}

/* Returns true if an attempt is due, and marks it as in flight. */
static inline bool retry_begin(struct retry *retry, uint64_t now) {
    if (retry->at == 0 || now < retry->at)
        return false;
    retry->at = UINT64_MAX;
    return true;
}

/* Whether the work found the disk full and is not done yet. */
static inline bool retry_is_needed(const struct retry *retry) {
    return retry->at != 0;
}

/* Whether a retry is needed, and no attempt is in flight. */
static inline bool retry_waits(const struct retry *retry) {
    return retry->at != 0 && retry->at != UINT64_MAX;
}

static inline uint64_t retry_deadline(const struct retry *retry) {
    return retry->at ? retry->at : UINT64_MAX;
}
