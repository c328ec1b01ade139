/* Proposes the command of a write, and passes its result to the handler. */
#pragma once

#include "service/core/call.h"

/* Takes over an encoded command. The handler's applied() receives the result. */
void write_propose(struct call *call, uint8_t *data, size_t size);
/* Answers with an error that any command can have, such as an error of its session. */
void write_fail(struct call *call, const struct kv_result *result);
