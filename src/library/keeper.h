/*
 * keeper: a thread that looks after the locks without a callback, while their program does blocking
 * work outside the library.
 *
 * Once the program has missed a renewal, the thread renews the lease and watches the lock's key
 * over a client of its own. If the lock is then in doubt, the thread wakes the program's loop. A
 * program that neither runs that loop nor asks for the lock's state is taken to be still working,
 * and the thread ends the process before the lease can end.
 */
#pragma once

#include "library/client.h"

struct kept_lock;

/* Starts to look after a held lock, whose key was created at the revision `token`. Returns 0 or a
 * negative errno. */
int keeper_add(struct raftkv_session *session, const char *key, uint64_t token,
               struct kept_lock **ret);
/* Call this before the lock's session is freed. Takes NULL; returns NULL. */
struct kept_lock *keeper_remove(struct kept_lock *lock);
/* Whether the lock was added in this process. A forked child has no thread yet. */
bool keeper_has(const struct kept_lock *lock, const struct raftkv_client *client);
/* These two take NULL. The second records what the program has last been told about the lock. */
void keeper_note_lost(struct kept_lock *lock);
void keeper_note_answer(struct kept_lock *lock, bool is_held);
/* Records that the program runs the client's loop. Call it in each loop iteration. */
void keeper_turn(struct raftkv_client *client, uint64_t now);
/* Ends the client's thread, if there is one. Its locks must have been removed. */
void keeper_stop(struct raftkv_client *client);
