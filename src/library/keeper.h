/*
 * keeper: a thread that looks after the locks without a callback, while their program does blocking
 * work outside the library.
 *
 * The thread has a client of its own, and its rules depend only on the time, never on what the
 * program is doing. It renews a lease whose renewal is late, and watches the key of a lock that is
 * held for more than a moment. A request that fails is no verdict, and is tried again. If the key
 * is gone or the lease may soon end, the thread wakes the program's loop. Unless the program then
 * asks for the lock's state, it is taken to be still working, and the thread ends the process.
 * A process that was suspended beyond that time is ended at once.
 */
#pragma once

#include "library/client.h"

struct kept_lock;

/* Starts to look after a held lock, whose key was created at the revision `token`. Returns 0 or a
 * negative errno. */
[[nodiscard]] int keeper_add(struct raftkv_session *session, const char *key, uint64_t token,
                             struct kept_lock **ret);
/* Call this before the lock's session is freed. Takes NULL; returns NULL. */
struct kept_lock *keeper_remove(struct kept_lock *lock);
/* Whether the lock was added in this process. A forked child has no thread yet. */
bool keeper_has(const struct kept_lock *lock, const struct raftkv_client *client);
/* These two take NULL. The second records what the program has last been told about the lock. */
void keeper_note_lost(struct kept_lock *lock);
void keeper_note_answer(struct kept_lock *lock, bool is_held);
/* Whether the thread or the program has found the lock lost. Takes NULL. */
bool keeper_knows_loss(const struct kept_lock *lock);
/* Whether the client's thread is in the process from which this one was forked. */
bool keeper_is_inherited(const struct raftkv_client *client);
/* Lets a forked child start its own thread. Call it in each loop iteration. */
void keeper_turn(struct raftkv_client *client);
/* Ends the client's thread, if there is one. Its locks must have been removed. */
void keeper_stop(struct raftkv_client *client);
