/*
 * dependents: handles this machine's singleton and pull units when a set-up command moves the
 * machine to another cluster.
 *
 * A singleton runs a service on whichever machine holds a lock. If one machine moves to a second
 * cluster, it gets the lock there too, and the service runs twice. Also, a running singleton or
 * pull would stay with the old cluster until some later restart. So a set-up command finds these
 * units before it changes anything, and then disables or restarts them. Other units that run
 * raftkvctl are only listed for the user.
 */
#pragma once

#include "raftkvctl/setup/task.h"

/*
 * Finds the singleton and pull units that a change of cluster affects, and stores them in
 * task->dependents. A unit is affected if it uses the certificate or settings in `directory`, which
 * may be NULL. If `of_node` is set, a unit is also affected if it finds its cluster through this
 * machine's node. Returns whether any unit was found. The search needs systemd and root, and
 * otherwise finds nothing.
 */
bool dependents_find(struct task *task, const char *directory, bool of_node);
/* Whether the machine has a node besides the one that the task works on. Units with no configured
 * endpoints could connect to that node. Removed nodes and test restores (rehearsal.h) do not
 * count. */
bool dependents_have_other_node(const struct task *task);
/* Guesses whether the units from dependents_find() have used a cluster before. Returns true if a
 * singleton unit reports who holds its lock, or if a node on this machine was deleted when the
 * package was purged. */
bool dependents_had_cluster(const struct task *task);

/* Tells the user what dependents_disable() will do. */
void dependents_describe(const struct task *task);
/* Stops the running units from dependents_find(), and adds them to `paused`. Call it before the
 * machine's member is removed: a singleton could no longer release its lock afterwards. */
void dependents_pause(struct task *task, struct string_list *paused);
/* Starts those units again, without waiting for them. */
void dependents_resume(const struct string_list *paused);
/* Disables and stops the units that dependents_find() has found. For a singleton unit, it also
 * disables the service that the singleton guards, which could otherwise start without the lock. */
[[nodiscard]] int dependents_disable(struct task *task);
/* Restarts the running units from dependents_find(), so that they use the new cluster. It does not
 * wait for the restarts. */
void dependents_restart(struct task *task);
