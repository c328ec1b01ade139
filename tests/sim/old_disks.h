/* old_disks: a machine restarts with the disk of an earlier incarnation, as after the restore of an
 * image, and all other machines restart at the same time. */
#pragma once

#include "machine.h"

/* Performs the next of three steps: take an image of a machine's disk; restart the machine; and
 * restore the image once all others have seen the machine's new incarnation. */
void old_disks_happen(void);
bool old_disks_runs_on_one(const struct machine *machine);
/* Whether this machine runs on an old disk and has detected that. It then needs an empty disk. */
bool old_disks_found(const struct machine *machine);
/* Call it when the machine has been given an empty disk. */
void old_disks_end(const struct machine *machine);
unsigned long old_disks_count(void);
