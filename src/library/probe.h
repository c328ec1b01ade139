/* probe: finds out a node's protocol version before it is sent an option that older nodes would
 * ignore (proto/versions.h). Requests without such options never wait for this. */
#pragma once

#include "library/client.h"

/* Whether the node is known to understand the call. If not, the probe is started, and the call has
 * to keep waiting: it fails with ERROR_UNSUPPORTED if the node turns out to be too old. */
bool probe_permits(struct connection *connection, const struct raftkv_pending *call);
