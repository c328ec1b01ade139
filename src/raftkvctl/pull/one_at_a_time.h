/* pull --one-at-a-time: the machines take turns, and undo an update that fails. */
#pragma once

#include "raftkvctl/pull/steps.h"

/* Call it when pull starts. If the previous pull process ended in the middle of installing a
 * version, puts the files from before that version back. */
void pull_undo_interrupted_turn(struct pull *pull);
/* Runs the step PULL_UPDATE for --one-at-a-time. It installs nothing yet: it checks that the keys
 * are valid as files, and then schedules PULL_TURN, which queues for the rollout's lock. */
void pull_request_turn(struct pull *pull);
/* Runs the step PULL_TURN: joins the queue, or uses the turn if it has come. */
void pull_advance_turn(struct pull *pull);
/* Returns when the step PULL_TURN is due, on the clock of loop_now(), or LOOP_NEVER. */
uint64_t pull_turn_due_time(const struct pull *pull);
/* Returns a sentence for the unit's status about what the machine waits for, or NULL. */
const char *pull_turn_activity(const struct pull *pull);
