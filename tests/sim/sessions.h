/*
 * sessions: clients that each hold a lease, renew it, and use it as the session in which they
 * number their writes. Some take locks, which are keys with that lease. No lease may end before its
 * TTL, and a lock has one holder at a time.
 */
#pragma once

#include "machine.h"
#include "proto/unpack.h"

struct session;

/* Creates a client that gets a lease as soon as it can, and a new lease whenever the last has
 * ended. */
struct session *session_new(void);
/* Returns a request that takes or releases a lock, or NULL if the session does neither now. The
 * caller frees the request. */
Raftkv__V1__Request *session_draw(struct session *session, uint64_t number);
/* Gives the write the session's next number, unless the client chose the lease's ID. Sometimes it
 * also attaches the lease to the keys that the write puts. Does nothing while the session has no
 * lease. */
void session_add(struct session *session, Raftkv__V1__Request *write);
/* Call it when a write of this session's client has taken effect. */
void session_written(struct session *session, const Raftkv__V1__Request *write,
                     const Raftkv__V1__Response *response);

/* Call it when an applied entry has ended a lease. `leader` is the leader of that entry's term. */
void sessions_lease_ended(uint64_t lease, const struct machine *leader);
/* Call it when a machine is paused. Some sessions then hold back their next renewal, and send it to
 * that machine as soon as it resumes, when it may still consider itself the leader. */
void sessions_wait_for(struct machine *machine);
/* Stops all renewals of leases. */
void sessions_stop(void);
/* The number of leases that were granted. */
uint64_t sessions_count(void);
/* Call it when an entry is applied for the first time. `leader` is the leader of that entry's
 * term. */
void sessions_note_leader(const struct machine *leader);
