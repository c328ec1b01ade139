/*
 * schedule: when operations are due that begin at a steady rate, whether or not earlier ones have
 * been answered. Their latency counts from then, so that a cluster that stands still for a while
 * does not hide how long its users would have waited.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct schedule {
    uint64_t rate;       /* operations a second; 0: there is no schedule */
    uint64_t start, end; /* nanoseconds; nothing is due from the end on */
    uint64_t begun;
};

void schedule_start(struct schedule *schedule, uint64_t start, uint64_t end);
/* When the next operation is due; UINT64_MAX: none is left. */
uint64_t schedule_next(const struct schedule *schedule);
/* Whether one is due by now. */
bool schedule_is_due(const struct schedule *schedule, uint64_t now);
/* How many were due up to the end and have not begun. */
uint64_t schedule_left(const struct schedule *schedule);
