/*
 * Carries the remaining time of leases over to the next leader
 * (docs/internals/history.md#lease-time).
 *
 * A checkpoint is a log entry that saves the lease clock, and the expiry of leases that have become
 * idle. Before a transfer or a stop it saves the expiry of all leases. The next leader trusts a
 * saved expiry, so a renewal is not acknowledged until a checkpoint has cleared the saved expiry.
 */
#pragma once

#include "service/lease/table.h"

/* Starts to track a lease that was just granted. */
void checkpoints_add(struct leases *leases, struct lease *lease);
/* Starts to track a lease of an earlier term, with its saved expiry if it has one. */
void checkpoints_inherit(struct service *service, struct lease *lease,
                         const struct kv_lease *stored);
void checkpoints_remove(struct leases *leases, struct lease *lease);

/* Clears the lease's saved expiry, if it has one. Call it before a renewal moves the expiry. The
 * renewal must then wait until the checkpoint item lease->cleared_by has been applied. */
void checkpoints_renew(struct leases *leases, struct lease *lease);
bool checkpoints_have_applied(const struct leases *leases, uint64_t item);

/* Whether the lease's expiry is saved, or is due to be saved. */
bool checkpoints_is_idle(const struct leases *leases, const struct lease *lease);
/* Clears the lease's saved expiry in an entry that precedes the next proposal, which is a put that
 * may renew the lease. Returns false if that entry was refused. No expiry is saved while
 * lease->renewing is above 0. */
bool checkpoints_propose_clear(struct service *service, struct lease *lease);
/* Call it when such a put has ended, with whether it has moved the expiry. */
void checkpoints_resume(struct leases *leases, struct lease *lease, bool renewed);

/* Whether checkpoints_advance() has work to do before the next step of the clock. */
bool checkpoints_are_due(const struct service *service);
void checkpoints_advance(struct service *service);
/* Whether a node that is stopping should wait for checkpoints. */
bool checkpoints_delay_stop(const struct service *service);
/* Forgets all leases, and abandons the proposals in flight. */
void checkpoints_reset(struct leases *leases);
