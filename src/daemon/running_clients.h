/* running_clients: asks a running node, from another process, which clients use it without a login.
 */
#pragma once

#include <sys/socket.h>

#include "base/memory.h"

/* Connects to the node's client port without TLS, and blocks for some seconds at most. Appends to
 * `ports` the in_port_t from which each such client is connected. Appends nothing if the node does
 * not answer, or refuses to. It refuses while access control is on, when all clients need a user.
 */
void running_clients_find_anonymous(const struct sockaddr_storage *node, struct buffer *ports);
