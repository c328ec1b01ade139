/*
 * Finds out where slow calls spend their time, by sampling. A timer fires at intervals of a
 * twentieth of the threshold. For each call that is at least one interval old, it charges the time
 * since the last sample to the call's phase. A fast call is never sampled, and no phase has to read
 * a clock.
 */
#pragma once

#include "service/core/call.h"

struct slow_calls {
    uint64_t threshold_ms; /* 0: off */
    uint64_t sampled_at;   /* host time */
    uint64_t count;
};

uint64_t slow_deadline(const struct service *service);
void slow_tick(struct service *service);
/* Reports an ending call that has reached the threshold, unless it is expected to take long. */
void slow_report(struct call *call, const char *outcome);
/* Describes where a slow call has spent its time, as in "480 ms writing the log, 25 ms
 * applying". */
void slow_describe(const struct call *call, char *text, size_t size);
