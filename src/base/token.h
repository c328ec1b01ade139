/* A token is a generated password: a prefix, and 256 random bits as hexadecimal digits. It cannot
 * be guessed, so its hash need not be slow. */
#pragma once

#include <string.h>

#define TOKEN_PREFIX "raftkv-token-"
/* The bytes that saving or pasting adds to a token: white space, and those of a no-break space. */
#define TOKEN_PADDING " \t\r\n\xc2\xa0"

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

/* If the text is a token with or without padding around it, copies the token, and returns true. */
static inline bool token_unpad(const char *text, char ret[static TOKEN_LENGTH + 1]) {
    const char *start = text + strspn(text, TOKEN_PADDING);
    const char *end = start + strcspn(start, TOKEN_PADDING);

    if (end - start != TOKEN_LENGTH || end[strspn(end, TOKEN_PADDING)])
        return false;
    memcpy(ret, start, TOKEN_LENGTH);
    ret[TOKEN_LENGTH] = 0;
    return is_token(ret);
}
