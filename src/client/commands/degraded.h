/* For health --strict: finds what is wrong with a cluster that still serves. */
#pragma once

#include <json-c/json.h>

#include "client/transport/transport.h"

/*
 * Appends a sentence for each problem to a JSON array. A member is behind if it does not apply what
 * is committed now by `give_up` (see transport_now()). Returns as transport_call(), but an error
 * in a response is a failure too.
 */
int degraded_find(struct transport *transport, uint64_t give_up, struct json_object *problems,
                  struct failure *failure);
