/*
 * Revocations of one user's certificates, which race with each other and with the other requests
 * that replace the user's record. A certificate must work until its revocation is requested, and
 * on no member after that was confirmed.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Creates the user, which needs a working cluster, and spreads the rest over this much time. */
void revocations_start(uint64_t duration);
bool revocations_are_done(void);
