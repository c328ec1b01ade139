/* pull --one-at-a-time. */
#pragma once

#include "client/pull/steps.h"

/* At the start: puts the previous files back if the last pull has ended in its turn. */
void pull_undo_interrupted_turn(struct pull *pull);
/* The step PULL_UPDATE, which here only asks for a turn. */
void pull_request_turn(struct pull *pull);
/* The step PULL_TURN, which joins the queue or uses the turn, and its time as loop_now(). */
void pull_advance_turn(struct pull *pull);
uint64_t pull_turn_due_time(const struct pull *pull);
/* A sentence about what the machine waits for, or NULL. */
const char *pull_turn_activity(const struct pull *pull);
