/*
 * spare: renews sessions over a second connection while the first one has a backlog.
 *
 * Answers arrive in order, so a renewal can wait behind minutes of watch events or other answers
 * that the program handles slowly. Reading ahead would need unbounded memory. Instead, an overdue
 * renewal is repeated through a spare client. That client never calls the program, so it can run
 * between any two callbacks.
 */
#pragma once

#include "library/client.h"

/* Whether a renewal is overdue. Checks only every few milliseconds, and is false in between. */
bool spare_is_due(struct raftkv_client *client);
/* Repeats overdue renewals after a callback of the program, given the time at which it started. */
void spare_run(struct raftkv_client *client, uint64_t callback_started);
/* Frees the spare client if no session needs it. */
void spare_trim(struct raftkv_client *client);
