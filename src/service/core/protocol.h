/* Checks for two things that a request may require: a protocol version on all members, and this
 * node's copy of the CA. */
#pragma once

#include "cluster/signer.h"
#include "service/core/call.h"

/* Returns whether all members speak the protocol. If not, fails the call with an error that names
 * the feature `what`, which is a plural noun. */
bool call_require_protocol(struct call *call, uint32_t protocol, const char *what);
/* Returns the node's signer, which is valid for this turn of the loop. Without one, fails the call
 * and returns NULL. */
const struct signer *call_require_signer(struct call *call);
