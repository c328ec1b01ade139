/*
 * sessions: clients that hold a lease each, renew it, and number their writes in the session that
 * it is. Some take locks: keys that go with the lease. No lease may end before its time, and a lock
 * has one holder at a time.
 */
#pragma once

#include "machine.h"
#include "proto/unpack.h"

struct session;

/* One that gets a lease as soon as it can, and another one when that has ended. */
struct session *session_new(void);
/* Takes or gives up a lock; NULL: it does neither now. The request is the caller's. */
Raftkv__V1__Request *session_draw(struct session *session, uint64_t number);
/* A write becomes one of the session, and some of what it puts goes with the lease. Nothing changes
 * while there is no lease. */
void session_add(struct session *session, Raftkv__V1__Request *write);
/* A write of this client has taken effect. */
void session_written(struct session *session, const Raftkv__V1__Request *write,
                     const Raftkv__V1__Response *response);

/* An applied entry, of the term of this leader, ended a lease. */
void sessions_lease_ended(uint64_t lease, const struct machine *leader);
/* The machine is paused: some renewals wait for it, and are what it sees first when it goes on. It
 * may still take itself for the leader. */
void sessions_wait_for(struct machine *machine);
/* No lease is renewed any more. */
void sessions_stop(void);
/* Leases that were granted. */
uint64_t sessions_count(void);
/* An entry of this leader is applied for the first time. */
void sessions_note_leader(const struct machine *leader);
