/*
 * The machines of a rollout queue for one lock, and a machine's turn is the time during which it
 * holds that lock. These functions take the lock, and read and write the rollout's records.
 *
 * Functions that return an int return 0, or nonzero with `failure` set. They wait at most
 * reporter->ttl_ms for each request.
 */
#pragma once

#include "base/error.h"
#include "raftkvctl/rollout/reporter.h"
#include "raftkvctl/rollout/rules.h"

/* One machine's use of the rollout's lock. The caller sets `reporter`, and zeroes the rest. */
struct rollout_turn {
    struct reporter *reporter;
    struct raftkv_lock *lock; /* NULL: the machine is not in the queue */
    /* The value of reporter->session_count when this machine last queued for the lock. If the two
     * differ, a new session has started since then. */
    uint64_t session_count;
    uint64_t token; /* the lock's fencing token; 0 until turn_read_records() */

    struct rollout records; /* from turn_read_records(); valid until turn_leave() */
    uint64_t revision;      /* the revision at which the records were read */

    struct raftkv_pending *watch;
    /* Set by the watch of turn_watch_records() when the machine should queue again. */
    bool may_continue;
};

/* Queues this machine for the rollout's lock, and returns without waiting for the lock. The
 * reporter must have a session, because the lock belongs to that session. */
void turn_join_queue(struct rollout_turn *turn);
/* Whether the wait for the rollout's lock is over, because the lock is now held or has been
 * lost. */
bool turn_is_due(const struct rollout_turn *turn);
/* Reads the rollout's state into turn->records: the trial keys, and the last version whose rollout
 * was completed. Call it, as often as needed, after turn_is_due() has returned true. Fails if the
 * lock is lost.
 *
 * `current` is the version that the prefix has now. Until that version is recorded as completed,
 * this function also reads the reports of the running machines. If they show that the machines have
 * finished installing a version, it records that version in the key "completed". */
[[nodiscard]] int turn_read_records(struct rollout_turn *turn,
                                    const struct rollout_version *current, struct failure *failure);
/* Asks the cluster whether this machine still holds the rollout's lock, and fails if not. */
[[nodiscard]] int turn_verify(struct rollout_turn *turn, struct failure *failure);
/* Writes `trial` to the trial key, which records that a machine is trying a version. If `trial` is
 * NULL, deletes the key. Fails if this machine no longer holds the rollout's lock. */
[[nodiscard]] int turn_set_trial(struct rollout_turn *turn, const struct rollout_report *trial,
                                 struct failure *failure);
/* Changes this machine's trial key from the report `before` to `after`. The caller need not hold
 * the rollout's lock. Does nothing if the key no longer holds `before`, or if the cluster cannot be
 * reached. */
void turn_amend_trial(struct rollout_turn *turn, const struct rollout_report *before,
                      const struct rollout_report *after);
/* Tests whether this machine can open a new connection to the cluster, by sending a request through
 * `fresh`. That client must not have connected yet. This function frees it. */
[[nodiscard]] int turn_probe(struct rollout_turn *turn, struct raftkv_client *fresh,
                             uint32_t timeout_ms, struct failure *failure);
/* Releases the rollout's lock, or stops waiting for it. Also ends the watch of
 * turn_watch_records(). */
void turn_leave(struct rollout_turn *turn);
/* Starts a watch for a machine that must wait for other machines. The watch sets `may_continue`
 * when any of the rollout's records has been deleted since turn_read_records(), because the wait
 * may then be over. Examples are the record of a failure, and a running machine's report. */
void turn_watch_records(struct rollout_turn *turn);
