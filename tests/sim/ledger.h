/*
 * ledger: the writes of a seed with disk images, and who holds them. Unlike the oracle, it allows
 * several histories. It checks that no election passes over a reachable voter's writes, and that no
 * member gives up a write without an alarm.
 */
#pragma once

#include "machine.h"

void ledger_start(void);
void ledger_stop(void);
/* The machine's writes up to this revision may only be lost with an alarm, or not at all. */
void ledger_entrust(const struct machine *machine, uint64_t revision, bool must_survive);
/* An event is over that touched the machine. */
void ledger_look(const struct machine *machine);
/* The machine's disk was replaced, so it owes nothing. */
void ledger_forget(const struct machine *machine);
/* At the end, for a member that serves. */
void ledger_check(struct machine *machine);
uint64_t ledger_count(void);
