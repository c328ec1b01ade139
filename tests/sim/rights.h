/*
 * rights: an administrator who gives a user his right to all keys and takes it away again, in a
 * quarter of the seeds. Some of the clients are that user. What he may do follows from the log:
 * each answer that he gets is held against it.
 */
#pragma once

#include "machine.h"
#include "proto/unpack.h"
#include "service/service.h"

void rights_start(uint64_t seed);
void rights_stop(void);

/* Who a client is that has no session. */
struct asker rights_asker(unsigned client);
/* An entry of the log: whether what it says of keys is carried out. */
bool rights_apply(uint64_t index, const Raftkv__V1__Command *command);
bool rights_changed_at(uint64_t index);
/* The last change to the roles that the node has heard of. It must not answer the user from an
 * older state. */
uint64_t rights_minimum_revision(const struct machine *machine);
/* An answer to that user, from this revision; or a refusal, by a state that has at least it. */
void rights_check_answer(const struct asker *asker, uint64_t revision, uint64_t minimum);
void rights_check_refusal(const struct asker *asker, const Raftkv__V1__Error *error,
                          uint64_t revision);
