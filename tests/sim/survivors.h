/* survivors: damage and read errors on the only machine that is not restored from its image. */
#pragma once

#include "machine.h"

/* A voter of a cluster that can repair it, or NULL. */
struct machine *survivors_choose(void);
/* Crashes it, harms its files, and starts it again. The manifest of its state stays intact. */
void survivors_harm(struct machine *machine);
