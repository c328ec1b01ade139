/* A token is a generated password: a prefix, and 256 random bits as hexadecimal digits. It cannot
 * be guessed, so its hash need not be slow. */
#pragma once

#include <string.h>

#define TOKEN_PREFIX "raftkv-token-"

enum {
    TOKEN_PREFIX_LENGTH = sizeof TOKEN_PREFIX - 1,
    TOKEN_RANDOM_BYTES = 32,
    TOKEN_DIGITS = 2 * TOKEN_RANDOM_BYTES,
    TOKEN_LENGTH = TOKEN_PREFIX_LENGTH + TOKEN_DIGITS,
};

static inline bool is_token(const char *password) {
    return strlen(password) == TOKEN_LENGTH &&
           strncmp(password, TOKEN_PREFIX, TOKEN_PREFIX_LENGTH) == 0 &&
           strspn(password + TOKEN_PREFIX_LENGTH, "0123456789abcdef") == TOKEN_DIGITS;
}
