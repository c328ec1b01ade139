/*
 * A machine's place in the queue of a rollout, and the trials that it reads and writes in its turn.
 * Functions that return an int wait for the cluster, for at most the reporter's TTL. They return 0,
 * or another value with the failure.
 */
#pragma once

#include "base/error.h"
#include "client/rollout/reporter.h"

/* Set the first member, and zero the rest. */
struct rollout_turn {
    struct reporter *reporter;
    struct raftkv_lock *lock; /* NULL: not in the queue */

    /* Set by turn_begin(). */
    uint64_t token, revision;
    struct rollout_report trials[TRIAL_KIND_COUNT]; /* zeroed: none */

    struct raftkv_pending *watch;
    bool trials_have_changed;
};

/* The reporter must have a session. */
void turn_join_queue(struct rollout_turn *turn);
/* Whether waiting is over, because the turn has come or the place is lost. */
bool turn_is_due(const struct rollout_turn *turn);
/* Reads the trials. Fails if the place is lost. */
int turn_begin(struct rollout_turn *turn, struct failure *failure);
/* Writes a trial, or with NULL deletes it. Fails unless this machine still has the turn. */
int turn_set_trial(struct rollout_turn *turn, enum trial_kind kind,
                   const struct rollout_report *trial, struct failure *failure);
/* Replaces a trial of this machine, even after its turn, unless it has been changed. If that is not
 * possible, the trial stops the rollout all the same. */
void turn_amend_trial(struct rollout_turn *turn, enum trial_kind kind,
                      const struct rollout_report *before, const struct rollout_report *after);
/* Leaves the queue, and ends the watch. */
void turn_leave(struct rollout_turn *turn);
/* Sets `trials_have_changed` once a trial may have been deleted since turn_begin(). */
void turn_watch_trials(struct rollout_turn *turn);
