/* environment: what a process inherits: its variables and its working directory. */
#pragma once

/* The value of a variable, or NULL if it is unset or empty. */
const char *environment_value(const char *name);

/* $HOME, or else the account's home directory (malloc'd). NULL if there is neither. */
char *home_directory(void);

/* Resolves a relative path against the working directory. An empty path stays as it is, and so does
 * any path if the working directory is gone. Malloc'd. */
char *absolute_path(const char *path);
