/*
 * rights: in a quarter of the seeds, an administrator repeatedly grants a user access to all keys,
 * and revokes it or leaves only the permission inspect. Some of the clients act as that user. Each
 * response to them is checked against the user's permissions according to the log.
 */
#pragma once

#include "machine.h"
#include "proto/unpack.h"
#include "service/service.h"

void rights_start(uint64_t seed);
void rights_stop(void);

/* The identity with which a client without a session sends its requests. */
struct asker rights_asker(unsigned client);
/* Applies a log entry to the permissions. Returns whether the model should execute the command:
 * false for a change of users or roles, and for a command that was authorized under outdated
 * roles. */
bool rights_apply(uint64_t index, const Raftkv__V1__Command *command);
bool rights_changed_at(uint64_t index);
/* The last change of users or roles up to this index; 0: none. */
uint64_t rights_last_change(uint64_t index);
/* The revision of the last change to the roles that the node has heard of. The node must not answer
 * the user from an older state. */
uint64_t rights_minimum_revision(const struct machine *machine);
/* rights_check_answer() checks that the user had access at `revision`, which must be at least
 * `minimum`. rights_check_refusal() checks that the user lacked access at `revision` or later. */
void rights_check_answer(const struct asker *asker, bool writes, uint64_t revision,
                         uint64_t minimum);
void rights_check_refusal(const struct asker *asker, bool writes, const Raftkv__V1__Error *error,
                          uint64_t revision);
