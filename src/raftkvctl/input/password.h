/* Reads a password from a file or from the terminal. */
#pragma once

#include "base/error.h"

/* Reads a password for logging in. It is the first line of the file `path` ("-": standard input),
 * or is prompted for on the terminal if `path` is NULL. Returns a string to free with
 * password_free(), or NULL with `failure` set. */
char *password_read(const char *path, const char *user, struct failure *failure);
/* Reads a password file again, without any prompt or message. Returns NULL after an error, or if
 * `path` is not a regular file. */
char *password_read_again(const char *path);
/* Reads a new password for a user. Unlike password_read(), it prompts twice on a terminal, and
 * refuses a file with a NUL byte or carriage return inside the password. For error messages,
 * `option` is the name of the command-line option that takes `path`. */
char *password_read_new(const char *path, const char *user, const char *option,
                        struct failure *failure);

/* Returns a random password, in the format that base/token.h defines. */
char *password_generate(void);

/* Wipes and frees the password. Takes NULL; returns NULL. */
char *password_free(char *password);
