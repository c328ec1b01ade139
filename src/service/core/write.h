/* Proposes the command of a write, and passes its result to the handler. */
#pragma once

#include "service/core/call.h"

/* Builds a temporary Command with this body, as REQUEST_OF() builds a request. */
#define COMMAND_OF(KIND, member, body)                                                         \
    (&(Raftkv__V1__Command){.base = PROTOBUF_C_MESSAGE_INIT(&raftkv__v1__command__descriptor), \
                            .body_case = RAFTKV__V1__COMMAND__BODY_##KIND,                     \
                            .member = (body)})

/* Proposes an encoded command, and takes ownership of `data`. The handler's applied() receives the
 * result. */
void write_propose(struct call *call, uint8_t *data, size_t size);
/* Like write_propose(), but the proposal may be held back until another write arrives, as
 * `deferral` allows. */
void write_propose_deferred(struct call *call, uint8_t *data, size_t size, enum deferral deferral);
/* Encodes and proposes the command, with the limits of protocol 8. */
void write_propose_command(struct call *call, const Raftkv__V1__Command *command);
/* Answers with an error that any command can have, such as an error of its session. */
void write_fail(struct call *call, const struct kv_result *result);
