/* The locks and elections whose live keys a revert would delete. */
#pragma once

#include "client/core/invocation.h"

enum { BROKEN_LOCKS_MAX = 100 };

/* Zeroed, it is empty. */
struct broken_locks {
    struct buffer names[BROKEN_LOCKS_MAX];
    size_t count;
    bool has_more;
};

/* For a key that is deleted or loses its lease. Does nothing unless it is in the queue of a lock.
 */
void broken_locks_add(struct broken_locks *locks, const Raftkv__V1__KeyValue *item);
/* Names them on standard error, with the options that leave them out. */
void broken_locks_warn(const struct broken_locks *locks, const struct arguments *arguments);
void broken_locks_deinit(struct broken_locks *locks);
