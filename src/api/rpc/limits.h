/* The limits on one request; docs/reference/errors-and-limits.md#grpc-json-and-http states them for
 * users. */
#pragma once

#include "base/limits.h"

enum {
    RPC_MESSAGE_SIZE_MAX = REQUEST_SIZE_MAX,
    RPC_SMALL_SIZE_MAX = 64 * 1024, /* a larger request needs a user, and waits for its turn */
    RPC_FIELDS_MAX = 65536,         /* fields (or JSON values), summed over all levels */
    RPC_DEPTH_MAX = 64,             /* of nested messages */
    RPC_JSON_SIZE_MAX = RPC_MESSAGE_SIZE_MAX / 2 * 3,
    RPC_JSON_DEPTH_MAX = 2 * RPC_DEPTH_MAX, /* of objects and arrays */
};
