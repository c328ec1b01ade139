/*
 * ledger: records the writes of a seed with disk images, and which members hold them. Unlike the
 * oracle, it allows several histories. It checks that no election ignores a reachable voter's
 * writes, and that no member gives up a write without an alarm.
 */
#pragma once

#include "machine.h"

void ledger_start(void);
void ledger_stop(void);
/* From now on, the machine's writes up to `revision` may be lost only if an alarm is raised. With
 * `must_survive`, they must not be lost at all. */
void ledger_entrust(const struct machine *machine, uint64_t revision, bool must_survive);
/* Call it after each event that touched the machine. */
void ledger_look(const struct machine *machine);
/* Forgets which writes the machine held. Call it when its disk has been replaced. */
void ledger_forget(const struct machine *machine);
/* Checks the writes on a serving member. Call it at the end of a seed. */
void ledger_check(struct machine *machine);
uint64_t ledger_count(void);
