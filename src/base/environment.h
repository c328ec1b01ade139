/* environment: what a process inherits: its variables and its working directory. */
#pragma once

#include <stdbool.h>

/* The value of a variable, or NULL if it is unset or empty. */
const char *environment_value(const char *name);

/* As the parameter `environment`, selects this process's variables. Any other value is a list like
 * environ, such as that of a unit. */
#define OWN_ENVIRONMENT NULL
/* Like getenv() and environment_value(), for the given environment. */
const char *environment_find(char *const *environment, const char *name);
const char *environment_value_in(char *const *environment, const char *name);

/* $HOME, or else the account's home directory (malloc'd). NULL if there is neither. */
char *home_directory(char *const *environment);
/* Whether root has the $HOME of another user, as under "sudo -E". */
bool home_is_borrowed(void);
/* A path below the caller's home directory (malloc'd), or NULL if there is none. With a borrowed
 * $HOME, it is below root's own home, unless it already exists in $HOME. */
char *path_in_own_home(const char *relative);
/* The user's directory for what clients remember, which may not exist yet (malloc'd), or NULL. */
char *user_state_directory(void);

/* Resolves a relative path against the working directory. An empty path stays as it is, and so does
 * any path if the working directory is gone. Malloc'd. */
char *absolute_path(const char *path);
