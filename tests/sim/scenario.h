/*
 * Helpers for the scenarios in which machines form or join a cluster: time, starts, faults and
 * requests. Each program consists of one scenario, scenario.c and scenario_main.c.
 */
#pragma once

#include "machine.h"

/* ---- each scenario defines these ---- */

/* Runs one seed. It is called once in each process, and a failed check ends the process. */
void scenario_run(void);
/* Checks the scenario's own invariants. It is called after each event, like the oracle's checks. */
void scenario_check(void);

/* ---- for the scenarios ---- */

/* For each machine number, the earliest time at which the machine is started if it is off. */
extern uint64_t scenario_start_at[MACHINES_MAX + 1];

void scenario_pass(uint64_t time);
void scenario_start_those_due(void);
void scenario_wait_for(bool (*condition)(void), unsigned seconds, const char *complaint);

/* Forms a cluster of `voters` voters. `configure` changes the settings of each machine, and may be
 * NULL. */
void scenario_form_cluster(unsigned voters, void (*configure)(struct machine *machine));

void scenario_isolate(unsigned number, bool isolated);
/* Causes a random crash, pause or partition, or ends all partitions. */
void scenario_inject_fault(void);
/* Ends all partitions, and cancels the crashes that have not happened yet. */
void scenario_heal(void);

/* Sends a request as an administrator. There is no reply if the machine crashes. */
void scenario_ask(struct machine *machine, Raftkv__V1__Request *request, service_reply reply);
/* Sends the request to the leader, frees it, and waits until it has succeeded. */
void scenario_complete(Raftkv__V1__Request *request);
/* Sends a barrier to the leader, if there is one. This gives the oracle a committed entry that any
 * later leader must have. */
void scenario_write(void);

/* The machine's own entry in its raft configuration, or NULL if the machine is off or is not a
 * member. */
const struct server *scenario_own_server(const struct machine *machine);
/* Whether each machine has a link to every other one. All machines must be running. */
bool scenario_all_linked(void);
