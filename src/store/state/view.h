/*
 * view: a read-only image of a state (called its owner) as of the moment when the view was opened.
 * It includes the shared records and the history. Every function that reads a state also accepts a
 * view. Any lane may use a view, one lane at a time, while the owner applies, flushes and merges.
 *
 * A view copies no data, but keeps up to two tables in memory and its files on disk, so callers
 * should limit the number and the age of views. Reads fail with -ESTALE once the owner is replaced
 * or closed.
 */
#pragma once

#include "store/state/state.h"

/* Opens a view of a state; call it between the state's transactions. If `state` is itself a view,
 * this copies it, and may be called on any thread. Does no I/O. */
struct state *state_view_open(struct state *state);
/* On any thread. Takes NULL; returns NULL. */
struct state *state_view_close(struct state *view);
/* Keeps the data that the view reads out of the cache. */
void state_view_read_once(struct state *view);

/* Lanes other than the state lane may use views only between these two calls. The calls do not
 * nest. Replacing the owner waits until all lanes have left. */
void state_enter_views(struct state *owner);
void state_leave_views(struct state *owner);
/* Whether the view's owner was replaced. Call it between state_enter_views() and
 * state_leave_views(). */
bool state_view_is_stale(const struct state *view);

/* On any thread. Whether the view may be holding tables or files that its owner has dropped. */
bool state_view_is_outdated(const struct state *view);
/* On any thread. How many tables the state has flushed. For a view, how many its owner had flushed
 * when the view was opened. */
uint64_t state_flushes(const struct state *state);

/* From now on, a read of the state or view fails with -EAGAIN if it would have to wait for the disk
 * to get `bytes` or more in one piece. `bytes` may also be one of these constants. */
enum { STATE_WAIT_ALWAYS = 0, STATE_WAIT_NEVER = 1 };
void state_refuse_waiting(struct state *state, size_t bytes);

/* During an attempt, the state uses only memory, and works for a fraction of a millisecond. It
 * fails when it needs a file, more time, or a scan within a transaction. Reads and state_commit()
 * then return -EAGAIN. state_end_attempt() returns whether the attempt has succeeded. */
void state_begin_attempt(struct state *state);
bool state_attempt_failed(const struct state *state);
bool state_end_attempt(struct state *state);
