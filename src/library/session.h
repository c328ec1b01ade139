/* session: a lease that is kept alive, and writes that take effect once: each has a number, which
 * stays the same when it is sent again. */
#pragma once

#include "library/client.h"

struct raftkv_client *session_client(const struct raftkv_session *session);
/* The call that requests the lease. Valid directly after raftkv_session_new(). */
struct raftkv_pending *session_grant(const struct raftkv_session *session);
/* Whether it failed to start because a node answered that call with an error. */
bool session_was_refused(const struct raftkv_session *session);
/* If the cluster did not confirm the session's start, replaces the failure with one which says that
 * a write of this kind was not sent. */
void session_explain_unsent(const struct raftkv_session *session,
                            Raftkv__V1__Request__BodyCase kind, struct failure *failure);
/* For a client that does nothing else: a renewal gets a sixth of the TTL and is then retried on a
 * new connection, without backing off. */
void session_set_eager(struct raftkv_session *session);
/* The lease is valid for at least its TTL from this time (loop_now()). */
uint64_t session_confirmed_at(const struct raftkv_session *session);
/* Makes the call, which was just made, a write of the session. */
void session_take(struct raftkv_session *session, struct raftkv_pending *call);

/* For a lock of the session, which lives on until it is let go. */
void session_keep(struct raftkv_session *session);
void session_let_go(struct raftkv_session *session);

/* At the end of each turn: renews what is due, and tells what has changed. */
void sessions_turn(struct raftkv_client *client, uint64_t now);
void sessions_drop(struct raftkv_client *client);
/* Fails the writes whose deadline has passed while they waited for their session. */
void sessions_expire(struct raftkv_client *client, uint64_t now);

/* Whether a renewal should have been answered by now. */
bool sessions_any_overdue(const struct raftkv_client *client, uint64_t now);
/* Repeats those renewals through client->spare. */
void sessions_renew_overdue(struct raftkv_client *client, uint64_t now);
bool sessions_need_spare(const struct raftkv_client *client);
