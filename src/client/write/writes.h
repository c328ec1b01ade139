/*
 * Writes that take effect once, however often they are sent. They belong to a session, whose
 * results the cluster remembers until its lease ends. A write is sent without a session over D-Bus,
 * to a cluster that has no sessions, and if its response is too large to be remembered.
 */
#pragma once

#include "client/core/invocation.h"

/* Set the first two members, and zero the rest. */
struct writes {
    struct invocation *invocation;
    bool repeatable;              /* safe to send twice, even without a session */
    struct raftkv_session *lease; /* NULL: not started yet */
    bool plain;                   /* without a session */
    bool is_single;               /* the session is for one write */
};

/* Like invocation_call(), for a command's only put, delete or transaction. */
int write_once(struct invocation *invocation, Request *request, Response **ret);
/* Like invocation_try(), for one of several. Both functions restart the timeout. */
int writes_try(struct writes *writes, Request *request, Response **ret, struct failure *failure);
/* Ends the session without waiting for the cluster. */
void writes_end(struct writes *writes);
