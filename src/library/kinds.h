/* kinds: what a client has to know of each kind of request, to send it again or not. */
#pragma once

#include <stdbool.h>

#include "proto/unpack.h"

/* Whether it may change something, so that it must not be sent twice. */
bool request_writes(const Raftkv__V1__Request *request);
/* Whether any node can answer it, and soon when all is well: then another one is asked when the
 * first hangs. */
bool request_may_move(const Raftkv__V1__Request *request);
/* Whether the answer has to have the result of another request, which has ended. */
bool request_awaits(const Raftkv__V1__Request *request);
/* Whether the response, which is no error, has the body that belongs to the request's. */
bool response_fits(Raftkv__V1__Request__BodyCase request, bool awaits,
                   const Raftkv__V1__Response *response);
/* Whether each change says what it is about. */
bool changes_fit(const Raftkv__V1__WatchResponse *watch);
/* Whether it may take long, and can be cancelled. */
bool request_is_operation(Raftkv__V1__Request__BodyCase request);
