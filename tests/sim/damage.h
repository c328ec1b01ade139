/* damage: destroys files of a machine, whether it runs or not. */
#pragma once

#include "machine.h"

/*
 * Corrupts, zeroes, truncates or removes files, removes or empties directories, or wipes the disk.
 * Leaves out only what looks like a torn write (docs/reference/damage.md#after-a-crash).
 */
void damage_anything(struct machine *machine);
/* Corrupts or zeroes the last log records of a machine that is off, even if the result looks like a
 * torn write. */
void damage_log_end(struct machine *machine);
/* Crashes the machine, and removes this part of its data directory. */
void damage_remove(struct machine *machine, const char *name);
/* Like damage_anything(), but leaves the log and the identity intact. */
void damage_state(struct machine *machine);
/* Corrupts a text wherever it is in this part of the data directory. Returns whether it was there.
 */
bool damage_text(struct machine *machine, const char *name, const char *text);
