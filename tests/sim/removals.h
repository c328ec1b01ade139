/*
 * Removals of users, which race with each other and with the members that publish the entries of
 * their own CRL files. In the end, each member must have told its TLS layer of all of them.
 */
#pragma once

#include <stdint.h>

/* Call it before the first machine starts. */
void removals_init(void);
/* Creates the users, which needs a working cluster, and removes each within `duration`. */
void removals_start(uint64_t duration);
bool removals_are_done(void);
/* Call it once all members have the same state. */
void removals_check(void);
/* Removes any member from a healthy cluster. The others must revoke its machine, and no other. */
void removals_remove_member(void);
