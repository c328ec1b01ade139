/* current: manages the file `current`, which names the directory of the state in use, and the other
 * state directories next to it. Functions return a negative errno. */
#pragma once

#include "base/error.h"
#include "store/fs/directory.h"
#include "store/lsm/layout.h"

/* Reads the name of the current state, which the caller frees. Returns -ENOENT if `current` does
 * not exist. Other errors are as for state_open(). */
[[nodiscard]] int state_read_current(const char *directory, char **ret_name,
                                     struct failure *failure);
/* ERROR_INVALID_ARGUMENT if the state of that name has data of a newer release. Ignores damage. */
[[nodiscard]] int state_check_release(const char *directory, const char *name,
                                      struct failure *failure);
/* Returns ERROR_INVALID_ARGUMENT, with the message that the state at `path` is of a newer
 * release. */
[[nodiscard]] int state_refuse_newer(const char *path, struct failure *failure);
/* Makes `current` name the state `name`, with the latest format. */
[[nodiscard]] int state_write_current(const char *directory, const char *name);
/* Both return false if `current` cannot be read. */
bool state_has_latest_format(const char *directory);
bool state_needs_migration(const char *directory);

/* Creates directory/state-N with an N above all that exist. The caller frees the name. */
[[nodiscard]] int state_make_next_directory(const char *directory, char **ret_name);
/* Creates the empty directory of the first state, replacing what an interrupted start has left.
 * Returns -EEXIST if there is any other state. */
[[nodiscard]] int state_begin_first(const char *directory, const char *name);

/* Removes the marker of state_begin_first(), and all states but the current one. */
[[nodiscard]] int state_remove_leftovers(const char *directory, const char *current);
/* Removes the sorted files that are not in a list from layout_files(). */
[[nodiscard]] int state_remove_unlisted(const char *path, const struct file_list *files);
/* Logs that obsolete files could not be removed. */
void state_say_left_over(const char *directory, int error);

/* Returns 1 if the directory is empty, and 0 if it is not. */
[[nodiscard]] int state_is_empty_directory(const char *directory);
