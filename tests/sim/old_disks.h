/* old_disks: a machine that comes back with the disk of an earlier incarnation, as from an image
 * that somebody has put back, while all others were restarted, too. */
#pragma once

#include "machine.h"

/* The next step: an image is made of a machine's disk; the machine is restarted; when all others
 * have met it in its new incarnation, the image is put back. */
void old_disks_happen(void);
bool old_disks_runs_on_one(const struct machine *machine);
/* Whether this machine runs on an old disk, and has learned that it must not; then it has to get an
 * empty one. */
bool old_disks_found(const struct machine *machine);
/* It has an empty one. */
void old_disks_end(const struct machine *machine);
unsigned long old_disks_count(void);
