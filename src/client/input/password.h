/* Reads a password from a file or from the terminal. */
#pragma once

#include "base/error.h"

/*
 * Both return the first line of the file ("-": standard input), or prompt on the terminal if `path`
 * is NULL. The caller frees the result with password_free(). They return NULL with a
 * failure.
 */

/* For logging in. */
char *password_read(const char *path, const char *user, struct failure *failure);
/* Reads a regular file once more, silently. NULL for any other source, and after an error. */
char *password_read_again(const char *path);
/* For setting a password: prompts twice, and is stricter about the contents of a file. `option` is
 * the one that gives `path`, for messages. */
char *password_read_new(const char *path, const char *user, const char *option,
                        struct failure *failure);

/* A random password, in the form of base/token.h. */
char *password_generate(void);

/* Wipes and frees the password. Takes NULL; returns NULL. */
char *password_free(char *password);
