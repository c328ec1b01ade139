/* model_times: the wall clocks of machines, and the time that each revision must have. */
#pragma once

#include "machine.h"

/* Simulates a cluster that is being upgraded, whose commands have no time. */
void model_times_disable(void);
bool model_times_enabled(void);
/* Milliseconds since the epoch; 0 while times are disabled. */
uint64_t model_times_wall_clock(const struct machine *machine);

/* Call it for each log entry, in order. `time` is Command.time, or 0. */
void model_times_apply(uint64_t index, uint64_t time, bool clock_step);
/* The index of the last entry up to `index` that reports a step of the clock, or 0 if there is
 * none. */
uint64_t model_times_step(uint64_t index);
/* The time that an entry got when it was applied. */
uint64_t model_times_of(uint64_t index);
/* Checks the times of the node's retained changes, and the search for a revision by time. */
void model_times_check(const struct machine *machine);
