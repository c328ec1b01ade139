/*
 * images: in a tenth of the seeds, disk images of random machines are taken at random times, and
 * some are restored later. The other faults and the admin's changes go on meanwhile. Members repair
 * themselves. The oracle and its clients know only one history, so ledger.h does the checks
 * instead.
 */
#pragma once

#include "machine.h"

/* Enables disk images in every seed. */
void images_force(void);
void images_choose(uint64_t seed);
bool images_are_active(void);
void images_start(void);
/* Call it right after the machine's node has been opened. */
void images_started(struct machine *machine);
/* Whether the machine is still being restored, or its node has exited with advice. */
bool images_keep_off(const struct machine *machine);
/* Call it after each event that touched the machine. It may switch the machine off. */
void images_look(struct machine *machine);
/* Checks that every member serves within the time `limit`. Otherwise the seed fails, unless it has
 * an excuse (excuses.h). */
void images_check_outcome(uint64_t limit);
/* Restores the last images, and checks the outcome. Call it after the faults have ended. */
void images_converge(uint64_t limit);
unsigned long images_count(void);
