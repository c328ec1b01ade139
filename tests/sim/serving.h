/* serving: once the faults have ended, every member has to serve, not only a majority. */
#pragma once

#include "machine.h"

/* Returns the reason why the machine would not answer a linearizable read from its own state now,
 * or NULL if it would answer. */
const char *serving_obstacle(const struct machine *machine);
bool serving_has_alarm(const struct machine *machine, enum alarm alarm);
/* Fails unless all members in the leader's list serve within this time. */
void serving_check(uint64_t limit);
/* Waits until each member in the leader's list has a working link to every other member. */
void serving_check_links(void);
