/*
 * An invitation token holds all that a new node or user needs to find the cluster, to authenticate
 * it, and to prove that they were invited. docs/internals/consensus.md#invitations describes the
 * format.
 */
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "base/limits.h"

#define INVITATION_TOKEN_PREFIX "raftkv_invite_"

enum {
    INVITATION_FINGERPRINT_SIZE = 32,
    INVITATION_SECRET_SIZE = 16,
    INVITATION_ADDRESSES_MAX = 3,
};

struct invitation_token {
    bool is_node;                                     /* false: a user is invited */
    uint8_t fingerprint[INVITATION_FINGERPRINT_SIZE]; /* SHA-256 of the CA's certificate */
    uint64_t cluster_id;
    uint64_t id;
    uint8_t secret[INVITATION_SECRET_SIZE];
    char name[USER_NAME_MAX + 1];
    char addresses[INVITATION_ADDRESSES_MAX][ADDRESS_MAX + 1]; /* client ports of members */
    size_t address_count;                                      /* at least 1 */
};

/* Returns a malloc'd word of lower-case letters, digits and underscores. */
char *invitation_token_format(const struct invitation_token *token);
/* Parses a token, ignoring white space and case, and validates its name and addresses. Returns 0 or
 * ERROR_INVALID_ARGUMENT. The message in `failure` does not quote `text`. */
[[nodiscard]] int invitation_token_parse(const char *text, struct invitation_token *ret,
                                         struct failure *failure);
/* Erases the secret. For _cleanup_(). */
void invitation_token_erase(struct invitation_token *token);
