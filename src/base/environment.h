/* environment: what a process inherits: its variables and its working directory. */
#pragma once

/* The value of a variable, or NULL if it is unset or empty. */
const char *environment_value(const char *name);

/* A parameter `environment` is a list like environ, such as that of a unit, or else this. */
#define OWN_ENVIRONMENT NULL
/* As getenv() and environment_value(). */
const char *environment_find(char *const *environment, const char *name);
const char *environment_value_in(char *const *environment, const char *name);

/* $HOME, or else the account's home directory (malloc'd). NULL if there is neither. */
char *home_directory(char *const *environment);
/* The user's directory for what clients remember, which may not exist yet (malloc'd), or NULL. */
char *user_state_directory(void);

/* Resolves a relative path against the working directory. An empty path stays as it is, and so does
 * any path if the working directory is gone. Malloc'd. */
char *absolute_path(const char *path);
