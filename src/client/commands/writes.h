/*
 * Writes that take effect once, however often they are sent. They belong to a session, whose
 * results the cluster remembers until its lease ends. A write is sent without a session over D-Bus,
 * to a cluster that has no sessions, and if its response is too large to be remembered.
 */
#pragma once

#include "client/commands/commands.h"

/* Set the first two members, and zero the rest. */
struct writes {
    struct invocation *invocation;
    bool repeatable;              /* safe to send twice, even without a session */
    struct raftkv_session *lease; /* NULL: not started yet */
    bool plain;                   /* without a session */
};

/* Like invocation_call(), for a put, delete or transaction. Each gets the whole --timeout=. */
int writes_call(struct writes *writes, Raftkv__V1__Request *request, Raftkv__V1__Response **ret);
/* The same, but it returns as transport_call() does, and prints no error. */
int writes_try(struct writes *writes, Raftkv__V1__Request *request, Raftkv__V1__Response **ret,
               struct failure *failure);
/* Ends the session without waiting for the cluster. */
void writes_end(struct writes *writes);
