/* response: decodes a node's responses. All parts of a response are allocated from one arena,
 * because separate allocations would take most of the time for a small response. */
#pragma once

#include "base/error.h"
#include "proto/unpack.h"

/* Decodes a response; free it with response_release(). If the data is invalid, returns NULL and
 * sets *ret_reason. */
Raftkv__V1__Response *response_unpack(const uint8_t *data, size_t size, const char **ret_reason);
/* Overwrites the error in a response from response_unpack(). The response must already contain an
 * error. */
void response_set_failure(Raftkv__V1__Response *response, const struct failure *failure);
/* Frees a response from response_unpack(). Takes NULL. */
void response_release(Raftkv__V1__Response *response);
