/* Finds the locks and elections that a revert would break by deleting their keys, so that the user
 * can be warned. */
#pragma once

#include "client/core/invocation.h"

enum { BROKEN_LOCKS_MAX = 100 };

/* A zeroed struct lists no locks. */
struct broken_locks {
    struct buffer names[BROKEN_LOCKS_MAX];
    size_t count;
    bool has_more;
};

/* Returns the part of the key that names a lock or an election, if the key belongs to a client that
 * holds it or waits for it. Otherwise returns empty bytes. */
struct bytes lock_name_of(const Raftkv__V1__KeyValue *item);
/* Call it for each key that a revert deletes or detaches from its lease. If the key belongs to a
 * client that holds or waits for a lock, adds that lock to `locks`. */
void broken_locks_add(struct broken_locks *locks, const Raftkv__V1__KeyValue *item);
/* Names the locks on standard error, with the --exclude= options that would spare them. */
void broken_locks_warn(const struct broken_locks *locks, const struct arguments *arguments);
void broken_locks_deinit(struct broken_locks *locks);
