/* damage: destroys files of a machine, whether it runs or not. */
#pragma once

#include "machine.h"

/*
 * Corrupts, zeroes, truncates or removes files, removes or empties directories, or wipes the disk.
 * The only damage that it never causes is damage that looks like a torn write
 * (docs/guide/disk-space.md#after-a-crash).
 */
void damage_anything(struct machine *machine);
/* Corrupts or zeroes the last log records of a machine that is off, even if the result looks like a
 * torn write. */
void damage_log_end(struct machine *machine);
/* Crashes the machine, and removes the file or directory `name` from its data directory. */
void damage_remove(struct machine *machine, const char *name);
/* Like damage_anything(), but leaves the log and the identity intact. */
void damage_state(struct machine *machine);
/* Corrupts `text` wherever it occurs below `name` in the data directory. Returns whether it was
 * found.
 */
bool damage_text(struct machine *machine, const char *name, const char *text);
