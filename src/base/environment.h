/* environment: what a process inherits: its variables and its working directory. */
#pragma once

/* The value of a variable, or NULL if it is unset or empty. */
const char *environment_value(const char *name);

/* Pass this as the parameter `environment` to use this process's own variables. Otherwise that
 * parameter is a list in the format of environ(7), such as the environment of a systemd unit. */
#define OWN_ENVIRONMENT NULL
/* Like getenv() and environment_value(), for the given environment. */
const char *environment_find(char *const *environment, const char *name);
const char *environment_value_in(char *const *environment, const char *name);

/* $HOME, or else the account's home directory (malloc'd). NULL if there is neither. */
char *home_directory(char *const *environment);
/* Whether root has the $HOME of another user, as under "sudo -E". */
bool home_is_borrowed(void);
/* Returns the path `relative` below the caller's home directory (malloc'd), or NULL if there is no
 * home directory. If home_is_borrowed(), root's own home is used instead of $HOME, unless the path
 * already exists in $HOME. */
char *path_in_own_home(const char *relative);
/* Returns the directory in which clients keep the user's state (malloc'd), or NULL. The directory
 * may not exist yet. */
char *user_state_directory(void);

/* Resolves a relative path against the working directory. An empty path stays as it is, and so does
 * any path if the working directory is gone. Malloc'd. */
char *absolute_path(const char *path);
