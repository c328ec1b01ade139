/*
 * Tracks whether this node's users and roles can be trusted for requests that it answers without
 * the leader. A state that is still being rebuilt may have the keys but not yet the roles that
 * protect them. The roles are unknown while the node
 *
 * - has not applied the configuration that added it to the cluster,
 * - replays its own log after a restart, installs a state, or waits for one in a repair,
 * - has not applied the last change to users or roles that a leader announced, or
 * - has just started, and a leader has had no time to announce one.
 *
 * Such requests then wait, and fail as Unavailable after ROLES_WAIT_MS. Requests that go through
 * the leader need none of this, because the read index or the log orders them after every change.
 */
#pragma once

#include "service/core/call.h"

enum { ROLES_WAIT_MS = 5000 };

struct known_roles {
    bool known;
    /* Host time at which to stop waiting for a leader; 0 once the wait has ended. */
    uint64_t grace_until;
    /* The waiting calls, oldest first; the phase of each has a resume() hook. */
    struct list waiting;
};

void roles_init(struct service *service, uint64_t grace_ms);
/* Updates whether the roles are known. Call it when service->seen or service->access has
 * changed. */
void roles_update(struct service *service);
uint64_t roles_deadline(const struct service *service);
void roles_tick(struct service *service);

/* Whether the node can decide what this caller may do. */
bool roles_known_for(const struct service *service, const struct asker *asker);
/* Whether a new call must wait until the roles are known. */
bool roles_must_wait(const struct call *call);
/* Fills in the error for a request that has waited too long for the roles. */
void roles_explain(const struct service *service, struct failure *failure);
/* Fails the call with the error of roles_explain(). */
void roles_expire(struct call *call);
