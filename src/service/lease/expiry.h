/* Proposes the end of each lease that has expired, and of each key lease that is unused, as fast as
 * the log accepts the entries. */
#pragma once

#include "service/lease/table.h"

void expiry_add(struct leases *leases, struct lease *lease);
void expiry_remove(struct leases *leases, struct lease *lease);
/* Call it when a key lease has lost its last key, or when a write that uses it has ended. */
void expiry_update(struct leases *leases, struct lease *lease);
/* Whether expiry_advance() has work to do now. */
bool expiry_is_due(const struct leases *leases);
void expiry_advance(struct service *service);
/* Forgets all leases, and abandons the proposals in flight. */
void expiry_reset(struct leases *leases);
