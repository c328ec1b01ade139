/*
 * Keeps the certificates and revocations in a user's record.
 *
 * The state machine never merges these fields: the leader writes the whole record. If users or
 * roles change before that command is applied, it has no effect, and the call is executed again.
 */
#pragma once

#include "service/core/feature.h"

/* Points `user` to the certificates and revocations that are stored under its name, also for
 * a removed user. The certificates are not copied. */
void user_record_keep_certificates(const struct service *service, Raftkv__V1__User *user);
/* As write_propose_command(), for a command that may replace the record of a user. */
void user_record_propose(struct call *call, Raftkv__V1__Command *command);
/* Proposes to replace a stored user with `user`, a changed copy of it. The password stays the
 * same. */
void user_record_replace(struct call *call, Raftkv__V1__User *user);

/* Returns a time that is at least the time of first issue of all the user's certificates. */
uint64_t user_record_cutoff(const struct service *service, const Raftkv__V1__User *user);
