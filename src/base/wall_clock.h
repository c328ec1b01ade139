/*
 * wall_clock: the rules for decisions that depend on the date. A machine may boot with any date,
 * and have it corrected at any time, without a notice. docs/internals/history.md#wrong-clocks lists
 * who uses the date.
 *
 * 1. A decision holds for a span of dates, and is made again when the clock leaves that span in
 *    either direction.
 * 2. No timer waits for a date for longer than WALL_CLOCK_LOOK_S before it reads the clock again.
 * 3. A date before WALL_CLOCK_EARLIEST is certainly wrong.
 */
#pragma once

#include <stdint.h>

constexpr int64_t WALL_CLOCK_EARLIEST = 1735689600; /* 2025-01-01 UTC */

enum { WALL_CLOCK_LOOK_S = 5 };

/* In seconds since 1970, without `until` itself. */
struct wall_span {
    int64_t from, until;
};

static inline bool wall_span_has(struct wall_span span, int64_t time) {
    return span.from <= time && time < span.until;
}

/* Returns the seconds that a timer may wait for `date`. */
static inline unsigned wall_clock_wait(int64_t date, int64_t now) {
    if (date <= now)
        return 0;
    return date - now < WALL_CLOCK_LOOK_S ? (unsigned)(date - now) : WALL_CLOCK_LOOK_S;
}
