/* What the files of the scenario `repairs` share. */
#pragma once

#include "cluster/alarm.h"
#include "machine.h"

/* repairs.c */
bool has_alarm(const struct machine *machine, enum alarm alarm);
/* Whether the machine's repair was granted: it has set its files aside, and is about to be
 * reopened. */
bool has_grant(const struct machine *machine);
void await_repairs(void);
/* Lets the time pass, and starts the machines that are due. */
void run_for(unsigned seconds);

/* needed_voters.c: special cases, each of which begins with a healthy cluster. */
void needed_voter_reads_damage(void);
void needed_voter_loses_its_state(void);
void leader_loads_a_damaged_entry(void);
void one_state_is_intact(void);
void intact_state_is_behind(void);
void no_state_is_intact(void);
void power_fails_after_the_grant(void);
