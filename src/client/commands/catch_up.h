/*
 * Waits until the node that a transport talks to has applied every acknowledged write. It uses
 * plain lists only, which nodes of every version answer over TCP and D-Bus.
 */
#pragma once

#include "client/transport/transport.h"

/*
 * Gets a revision that includes every write acknowledged so far. ERROR_NO_LEADER: no leader
 * confirmed one in time. Other errors are those of the node or of transport_call().
 */
int catch_up_target(struct transport *transport, uint32_t timeout_ms, uint64_t *ret_revision,
                    struct failure *failure);

/*
 * Returns when the node has applied the revision, or after the timeout. The transport can switch to
 * another node at any time, so the caller must check the revision of what it reads next.
 */
void catch_up_wait(struct transport *transport, uint32_t timeout_ms, uint64_t revision);
