/*
 * Counts the leases of each client connection. A lease does not belong to a connection, so it is
 * counted for the connection that last created or renewed it through this node. It stays counted
 * until the lease or that connection ends.
 */
#pragma once

#include "service/core/call.h"

void holders_granted(struct call *call, const Raftkv__V1__Response *response);
void holders_renewed(struct call *call, const Raftkv__V1__Response *response);
void holders_lease_ended(struct service *service, uint64_t lease);
void holders_client_closed(struct service *service, struct service_client *client);
/* Forgets the leases of all connections, because it is unknown which have ended. Each lease is
 * counted again at its next renewal. */
void holders_state_replaced(struct service *service, uint64_t index);
