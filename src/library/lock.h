/* lock: a place in a queue of keys: whoever came first has the lock. The recipe is the one of
 * `raftkvctl lock` (src/client/lock/lock.h), so that both can wait for the same lock. */
#pragma once

#include "library/client.h"

struct raftkv_client *lock_client(const struct raftkv_lock *lock);
/* At the end of each turn: begins those whose session has begun, and tells what has changed. */
void locks_turn(struct raftkv_client *client);
void locks_drop(struct raftkv_client *client);
