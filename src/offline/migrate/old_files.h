/* The files in the directory of an old state. All functions return a negative errno. */
#pragma once

#include <stdint.h>

/* The directory for temporary files. Every release removes "aside-*" when it opens the state. */
#define OLD_SCRATCH "aside-upgrade"

/* Returns the malloc'd path of the environment that `current` names, or -EPROTO if that is not an
 * old state. */
int old_files_find(const char *directory, char **ret_environment);
/* Like old_files_find(), but if `current` is damaged or missing, takes the only state if that is an
 * old one. */
int old_files_find_damaged(const char *directory, char **ret_environment);
/* Copies the environment's transaction log. *ret_last: the number of its last file, or 0. */
int old_files_copy_log(const char *environment, const char *scratch, uint32_t *ret_last);
/* The disk space that the files in a directory take. */
int old_files_measure(const char *directory, uint64_t *ret_bytes);
