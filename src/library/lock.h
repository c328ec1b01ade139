/* lock: a queue of keys NAME/LEASE, in which the oldest key holds the lock. Other clients follow
 * the same recipe (docs/guide/locks.md), so it must stay compatible. */
#pragma once

#include "library/client.h"

struct raftkv_client *lock_client(const struct raftkv_lock *lock);
/* Whether an older key was found in the queue. */
bool lock_is_contended(const struct raftkv_lock *lock);
/* NULL until its session has started. */
const char *lock_key(const struct raftkv_lock *lock);
/* Call at the end of each turn: starts locks whose session is ready, and reports state changes. */
void locks_turn(struct raftkv_client *client);
void locks_drop(struct raftkv_client *client);
/* Whether a key below a lock's folder ("locks/db/") belongs to a lock with a longer name
 * ("locks/db/users/LEASE"). Any other key is a contender: clients may name theirs freely. */
bool lock_key_is_nested(const struct raftkv_item *item, size_t folder_size);
