/*
 * Keeps the certificates and revocations in a user's record.
 *
 * The state machine never merges these fields: the leader writes the whole record. If users or
 * roles change before that command is applied, it has no effect, and the call is executed again.
 */
#pragma once

#include "service/core/feature.h"

/* Points `user` to the certificates and revocations that are stored under its name. The
 * certificates are not copied. */
void user_record_keep_certificates(const struct kv_access *access, Raftkv__V1__User *user);
/* As write_propose_command(), for a command that may replace the record of this user. */
void user_record_propose(struct call *call, const char *name, Raftkv__V1__Command *command);
/* Proposes to replace a stored user with `user`, a changed copy of it. The password stays the
 * same. */
void user_record_replace(struct call *call, Raftkv__V1__User *user);

/* Counts the revocations that this node's CRL lacks. Returns 0 on a node that does not sign. */
uint32_t user_records_count_unlisted(const struct service *service);
