/* survivors: damage and read errors on the only machine that is not restored from its image. */
#pragma once

#include "machine.h"

/* A voter of a cluster that can repair it, or NULL. */
struct machine *survivors_choose(void);
/* Crashes it, may harm its files, and starts it again. It must defend the writes up to `applied`.
 */
void survivors_harm(struct machine *machine, uint64_t applied);
