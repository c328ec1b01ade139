/* rot: in a quarter of the seeds, nodes scrub their files often, and bytes decay on their disks. */
#pragma once

#include "machine.h"

enum { ROT_SCRUB_MS = 3000 };

/* Call it before the first machine starts. */
void rot_start(uint64_t seed);
/* Sets the options of the scrub. */
void rot_configure(const struct machine *machine, struct node_options *options);
/* Checks that the machine's alarm names no intact file. Call it after each turn of the machine. */
void rot_check(const struct machine *machine);
/* Repairs the disks, and lets nothing decay any more. */
void rot_stop(void);
/* Checks that damage raises the alarm, which survives a crash and ends with a repair. The faults
 * must have stopped. */
void rot_converge(void);
