/*
 * Sends writes so that each takes effect only once, even if it is retried. For that, the writes
 * belong to a session, and the cluster remembers their results until the session's lease ends.
 *
 * No session is used in three cases: over D-Bus, if the cluster does not grant one, and if a
 * write's response is too large to be remembered.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

/* The caller sets `invocation` and `repeatable`, and zeroes the rest. */
struct writes {
    struct invocation *invocation;
    bool repeatable;              /* the writes are safe to send twice without a session */
    struct raftkv_session *lease; /* the session; NULL until it is started */
    bool plain;                   /* the writes are sent without a session */
    bool is_single;               /* only one write is sent, so an early session is used */
    /* The last write was sent more than once without a session. If its conditions have failed, the
     * cause may be that its first attempt took effect. */
    bool was_repeated;
};

/* Sends a put, delete or transaction in a session of its own, for a command that writes only once.
 * The request gets the whole --timeout=. Returns an exit status; *ret may be set after a failure
 * too. */
[[nodiscard]] int write_once(struct invocation *invocation, Request *request, Response **ret);
/* Sends one write of a series that shares a session. The request gets the whole --timeout=. The
 * result is that of transport_call(): pass it to fail_call(), unless the caller handles the
 * error. */
[[nodiscard]] int writes_try(struct writes *writes, Request *request, Response **ret,
                             struct failure *failure);
/* Ends the session without waiting for the cluster. */
void writes_end(struct writes *writes);
