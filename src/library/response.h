/* response: decodes what a node answers. All parts of a response are in memory that is taken and
 * given back as a whole: one by one, that would be most of the work for a small answer. */
#pragma once

#include "proto/unpack.h"

/* Returns the response, for response_release(), or NULL when the bytes are none, and why. */
Raftkv__V1__Response *response_unpack(const uint8_t *data, size_t size, const char **ret_reason);
/* Takes NULL. */
void response_release(Raftkv__V1__Response *response);

/* The message for a request that the node, or a leader that it forwards to, does not know. It is
 * static, and not const only because protobuf-c's strings are not. */
char *too_old_message(bool needs_leader);
