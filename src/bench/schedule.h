/*
 * schedule: the times at which operations are due, at a steady rate, whether or not earlier ones
 * have been answered. An operation's latency counts from its due time. Otherwise a cluster that
 * stalls for a while would hide how long its users would have waited.
 */
#pragma once

#include <stdint.h>

struct schedule {
    uint64_t rate;       /* operations a second; 0: there is no schedule */
    uint64_t start, end; /* in nanoseconds; nothing is due at or after `end` */
    uint64_t begun;
};

void schedule_start(struct schedule *schedule, uint64_t start, uint64_t end);
/* When the next operation is due; UINT64_MAX: none is left. */
uint64_t schedule_next(const struct schedule *schedule);
/* Whether an operation is due by `now`. */
bool schedule_is_due(const struct schedule *schedule, uint64_t now);
/* How many operations were due before the end, but have not been started. */
uint64_t schedule_left(const struct schedule *schedule);
