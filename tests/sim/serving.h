/* serving: once the faults have ended, every member has to serve, not only a majority. */
#pragma once

#include "machine.h"

/* Why the machine would not answer a linearizable read from its own state now; NULL: it would. */
const char *serving_obstacle(const struct machine *machine);
bool serving_has_alarm(const struct machine *machine, enum alarm alarm);
/* Fails unless all members in the leader's list serve within this time. */
void serving_check(uint64_t limit);
/* Waits until each of the leader's members has a working link to each other one. */
void serving_check_links(void);
