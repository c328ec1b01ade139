/*
 * Sends long output on a terminal through the user's pager. The output is held back until it fills
 * the screen, so a command with short output, an error or a password prompt never starts a pager.
 * Messages that follow the first output are printed after the output, or when the pager has exited.
 */
#pragma once

/* Replaces stdout until pager_close(). Does nothing unless the process runs in the foreground of a
 * terminal, and the environment allows a pager. */
void pager_open(void);
/* Prints short output, or waits until the user quits the pager. Returns 0, or a negative errno if
 * output was lost. If the user quits before the end of the output, the process dies of SIGPIPE. */
[[nodiscard]] int pager_close(void);
