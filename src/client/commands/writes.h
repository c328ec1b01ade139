/*
 * Writes that take effect once, however often they have to be sent. They belong to a session, which
 * is a lease: the cluster remembers their answers until it ends. Where it knows no sessions, over
 * D-Bus, and when an answer is too large to be remembered, a write is sent as one of no session.
 */
#pragma once

#include "client/commands/commands.h"

/* Zeros but for the first two members. */
struct writes {
    struct invocation *invocation;
    bool repeatable;              /* to send one twice does no harm, even without a session */
    struct raftkv_session *lease; /* NULL: not started yet */
    bool plain;                   /* without a session */
};

/* As invocation_call(), for a put, a delete, or a transaction. It has the time of --timeout=. */
int writes_call(struct writes *writes, Raftkv__V1__Request *request, Raftkv__V1__Response **ret);
/* Ends the session, and waits for nothing. */
void writes_end(struct writes *writes);
