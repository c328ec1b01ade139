/*
 * Revocations of one user's certificates, which race with each other and with the other requests
 * that replace the user's record. A certificate must work until its revocation is requested, and
 * must not work on any member once the revocation is confirmed.
 */
#pragma once

#include <stdint.h>

/* Creates the user, which needs a working cluster. Then schedules the revocations at random times
 * within `duration`. */
void revocations_start(uint64_t duration);
bool revocations_are_done(void);
