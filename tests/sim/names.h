/*
 * names: host names, in the seeds that have them. Each machine can then be reached under its name
 * and under its IP address, and advertises one of the two. One more name stands for all machines.
 */
#pragma once

#include "machine.h"

/* Call it before the machines are initialized. */
void names_start(void);
bool names_are_used(void);

/* Returns the machine's other address: its IP address if it advertises its name, and vice versa. */
void names_get_alias(const struct machine *machine, char ret[static ADDRESS_MAX + 1]);
/* Sets the peer address that the machine advertises. */
void names_set_address(struct machine *machine, unsigned port);
/* Writes the machine's Join=: the other machines or, if names are used, one of several lists. */
void names_list_others(const struct machine *machine, char *ret, size_t size);

bool names_resolve(const struct machine *asker, const char *address);
/* The machine at an address, or NULL. If a name stands for several machines, it prefers the one
 * with `member_id`, and otherwise picks any. */
struct machine *names_find(const char *address, uint64_t member_id);
bool names_lead_to(const char *address, const struct machine *machine);

/* Makes all name lookups on this machine fail for the given time. */
void names_fail(const struct machine *machine, uint64_t microseconds);
bool names_all_resolve(void);
void names_heal(void);
