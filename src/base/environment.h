/* environment: what a process inherits: its variables and its working directory. */
#pragma once

/* The value of a variable, or NULL if it is unset or empty. */
const char *environment_value(const char *name);

/* $HOME, or else the account's home directory (malloc'd). NULL if there is neither. */
char *home_directory(void);
/* The user's directory for what clients remember, which may not exist yet (malloc'd), or NULL. */
char *user_state_directory(void);

/* Resolves a relative path against the working directory. An empty path stays as it is, and so does
 * any path if the working directory is gone. Malloc'd. */
char *absolute_path(const char *path);
