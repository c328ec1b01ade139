/* Runs the user's editor. */
#pragma once

#include "base/error.h"

/* Whether the environment names an editor. Such an editor may work without a terminal. */
bool editor_is_chosen(void);

/*
 * Runs the editor on the file, and waits for it. Returns 0 if it has succeeded, or a negative errno
 * with `failure` set.
 *
 * Ctrl-C and Ctrl-\ are left to the editor. SIGTERM and SIGHUP are passed on to it, so that it can
 * save its work. *ret_signal is then that signal, which the caller should raise, and otherwise 0.
 */
[[nodiscard]] int editor_run(const char *path, int *ret_signal, struct failure *failure);
