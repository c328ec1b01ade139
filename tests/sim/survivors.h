/* survivors: damage and read errors on the only machine that is not restored from its image. */
#pragma once

#include "machine.h"

/* Returns a voter whose cluster can repair it, or NULL. */
struct machine *survivors_choose(void);
/* Crashes the machine, may damage its files, and starts it again. The machine must not silently
 * lose its writes up to `applied`. */
void survivors_harm(struct machine *machine, uint64_t applied);
