/*
 * own_reads: how old the answers may be that a machine gives from its own state, which are stale
 * reads and the starts of watches. They never go back in time, with one exception: a restarted node
 * that has had no leader for an election timeout may go back, but not beyond a change of users or
 * roles that it had applied.
 */
#pragma once

#include "machine.h"

/* Call it after each turn of a node. */
void own_reads_look(struct machine *machine);
/* The machine has answered from this revision of its own state. */
void own_reads_note(struct machine *machine, uint64_t revision);
/* The lowest revision that the machine may show now. */
uint64_t own_reads_floor(struct machine *machine);
/* The machine's disk was replaced. */
void own_reads_forget(const struct machine *machine);
