/*
 * Remembers passwords that were found correct, so that many machines that log in as the same user
 * cost only one slow hash. An entry is a digest of the password and its stored hash, so it never
 * matches after the password has changed. Entries exist only in memory. An entry also holds the
 * secret for tickets (ticket.h), which can be recovered only with the password.
 *
 * This does not speed up guessing over the network: a repeated login still waits for its turn, and
 * every wrong password costs a whole hash. An attacker who can read the node's memory could test
 * guesses against the digests quickly, but could also read the passwords as they arrive.
 */
#pragma once

#include "base/memory.h"
#include "service/auth/ticket.h"

/* Zeroed, it is empty. */
struct verified_passwords {
    struct verified_password *entries;
    size_t added;
};

/* Remembers a correct password. Replaces the oldest entry if the table is full. */
void verified_add(struct verified_passwords *verified, struct bytes stored_hash,
                  const char *password, const struct ticket_secret *secret);
bool verified_find(const struct verified_passwords *verified, struct bytes stored_hash,
                   const char *password, struct ticket_secret *ret_secret);
void verified_deinit(struct verified_passwords *verified);
