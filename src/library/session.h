/* session: a lease that is kept alive, and writes that take effect once. Each write has a number,
 * which stays the same when it is sent again. */
#pragma once

#include "library/client.h"

struct raftkv_client *session_client(const struct raftkv_session *session);
/* The call that requests the lease. Valid directly after raftkv_session_new(). */
struct raftkv_pending *session_grant(const struct raftkv_session *session);
/* Whether it failed to start because a node answered that call with an error. */
bool session_was_refused(const struct raftkv_session *session);
/* If the cluster did not confirm the session's start, replaces the failure with one that reports
 * that a write of this kind was not sent. */
void session_explain_unsent(const struct raftkv_session *session,
                            Raftkv__V1__Request__BodyCase kind, struct failure *failure);
/* For a client that does nothing else: a renewal gets a sixth of the TTL and is then retried on a
 * new connection, without backing off. */
void session_set_eager(struct raftkv_session *session);
/* The lease is valid for at least its TTL from this time (loop_now()). */
uint64_t session_confirmed_at(const struct raftkv_session *session);
/* Turns a newly created call into a write of the session. */
void session_take(struct raftkv_session *session, struct raftkv_pending *call);

/* Add and release a reference, which keeps the session's memory valid for a lock. */
void session_keep(struct raftkv_session *session);
void session_let_go(struct raftkv_session *session);

/* Call at the end of each turn: sends due renewals, and reports state changes. */
void sessions_turn(struct raftkv_client *client, uint64_t now);
void sessions_drop(struct raftkv_client *client);
/* Fails the writes whose deadline has passed while they waited for their session. */
void sessions_expire(struct raftkv_client *client, uint64_t now);

/* Whether a renewal should have been answered by now. */
bool sessions_any_overdue(const struct raftkv_client *client, uint64_t now);
/* Repeats those renewals through client->spare. */
void sessions_renew_overdue(struct raftkv_client *client, uint64_t now);
bool sessions_need_spare(const struct raftkv_client *client);
