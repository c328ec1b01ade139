/*
 * cleaner: a child process that removes a directory, however this process ends. A signal handler
 * cannot walk a directory, and SIGKILL runs no handler at all.
 *
 * 1. The cleaner waits on a socket, in a session of its own, with all signals blocked.
 * 2. A signal that would end this process first asks the cleaner for the removal, and waits for it.
 *    The directory is thus gone before our parent learns of the end.
 * 3. When the socket is closed, the cleaner removes what is left, and exits.
 */
#pragma once

/* Creates a directory as mkdtemp() does, and starts its cleaner. Call this once, before any thread
 * is started. Returns 0 or a negative errno. */
[[nodiscard]] int cleaner_create_directory(char *pattern);
/* Waits until the cleaner, if there is one, has removed the directory and exited. */
void cleaner_finish(void);
