/*
 * times: when revisions were written, in seconds since the epoch. The leader puts its time into the
 * first command of each second, and each change in the history has the time of its command. Changes
 * that were made before the leader's clock was last set (a clock step) have no time. Among the
 * other changes, the time never decreases. See docs/internals/history.md.
 *
 * Functions that take a state run on the state lane, and return a negative errno if the state
 * cannot be read.
 */
#pragma once

#include "kv/mvcc/list.h"

struct kv_moment {
    uint64_t revision, time;
};

/* Reads the time of the last command, or 0 if no command has had a time. */
[[nodiscard]] int kv_current_time(struct state *state, uint64_t *ret);
/* Reads the revision of the first command with a time, or 0 if no command has had a time. */
[[nodiscard]] int kv_first_timed_revision(struct state *state, uint64_t *ret);
/* The revision of the last command with Command.clock_step; 0 if there was none. */
[[nodiscard]] int kv_last_clock_step(struct state *state, uint64_t *ret);
/* In an open transaction: applies Command.time, and returns the time that the command gets. */
[[nodiscard]] int kv_advance_time(struct state *state, struct kv_moment command, bool clock_step,
                                  uint64_t *ret);
/* In an open transaction: forgets the time, for a new cluster. */
[[nodiscard]] int kv_restart_time(struct state *state);

/* Finds the first retained change that is after `revision` and has a time. *ret is all zero if
 * there is none. */
[[nodiscard]] int kv_moment_after(struct state *state, uint64_t revision, struct kv_moment *ret);
struct kv_changes;
/* Sets the time of each of these retained changes, or 0 if it has none. */
[[nodiscard]] int kv_add_times(struct state *state, struct kv_changes *changes);
/* Finds the revision of the last retained change at or before `time`, or 0 if there is none. */
[[nodiscard]] int kv_revision_at(struct state *state, uint64_t time, uint64_t *ret);
/* Finds the last retained change that has a time and is not after `revision`. *ret is all zero if
 * there is none. */
[[nodiscard]] int kv_moment_until(struct state *state, uint64_t revision, struct kv_moment *ret);

struct kv_found_moment {
    struct kv_moment moment; /* as in RevisionTimeResponse */
    uint64_t compacted_revision;
    uint64_t earliest_time; /* with ERROR_NOT_FOUND: the earliest time that can be found; 0: none */
    struct kv_moment step;  /* the last step of the leader's clock; all zero: none */
};
/* Finds the revision that includes all changes made before `time`. Returns ERROR_NOT_FOUND if it is
 * not known. */
[[nodiscard]] int kv_find_time(struct state *state, uint64_t time, struct kv_found_moment *ret);
/* Finds the time of a readable revision. Pass 0 as `revision` for the latest revision. */
[[nodiscard]] int kv_find_revision(struct state *state, uint64_t revision,
                                   struct kv_found_moment *ret);
