/*
 * model_leases: the model's leases and sessions, and the writes of each session that have been
 * executed.
 */
#pragma once

#include <stdint.h>

#include "proto/unpack.h"

struct model_lease {
    uint64_t id;
    uint64_t granted; /* the revision of the grant */
    uint64_t ttl_ms;
    uint64_t expires_at; /* as saved by a checkpoint; 0: not saved */
    uint64_t ended;      /* the revision at which it ended; 0: it is alive */
    uint64_t answered;   /* the client has the responses to its writes up to this number */
    uint64_t *writes;    /* the numbers of the session's writes that were decided */
    size_t write_count, write_capacity;
};

/* The latest lease with this ID, or NULL if none was granted. */
const struct model_lease *model_lease(uint64_t id);
/* Whether the latest lease with this ID was granted at the revision `granted`. If `granted` is 0,
 * any revision matches. */
bool model_lease_is(uint64_t id, uint64_t granted);
bool model_lease_lives(uint64_t id);
/* The time that a new leader would give the lease now; negative if it has expired. */
int64_t model_lease_inherited_ms(uint64_t id);

/* ---- for the model ---- */

void model_leases_grant(uint64_t revision, const Raftkv__V1__GrantLeaseCommand *grant);
void model_leases_end(uint64_t id, uint64_t revision);
void model_leases_checkpoint(const Raftkv__V1__LeaseCheckpointCommand *checkpoint);
/* Whether the command is to be executed: its session is alive, and has not seen its number before.
 * Always true for a command without a session. */
bool model_leases_first(const Raftkv__V1__Command *command);
