/* The files in the directory of an old state. All functions return a negative errno. */
#pragma once

#include <stdint.h>

/* The directory for temporary files. Every release removes "aside-*" when it opens the state. */
#define OLD_SCRATCH "aside-upgrade"

/* Stores the malloc'd path of the Berkeley DB environment that the file `current` names. Returns
 * -EPROTO if `current` does not belong to an old state. */
[[nodiscard]] int old_files_find(const char *directory, char **ret_environment);
/* Like old_files_find(), but also works if the file `current` is damaged or missing. `directory`
 * must then contain exactly one state, and that state must be an old one. */
[[nodiscard]] int old_files_find_damaged(const char *directory, char **ret_environment);
/* Copies the environment's transaction log to `scratch`. Sets *ret_last to the number of the last
 * log file, or to 0 if there is none. */
[[nodiscard]] int old_files_copy_log(const char *environment, const char *scratch,
                                     uint32_t *ret_last);
/* The disk space that the files in a directory take. */
[[nodiscard]] int old_files_measure(const char *directory, uint64_t *ret_bytes);
