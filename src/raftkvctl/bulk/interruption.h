/* When an error or a signal stops a command that makes many writes, this module tells the user how
 * far the command got. */
#pragma once

/* Sets the message that tells the user how far the command got, in case it is interrupted. The
 * message goes to standard error, and must end with a newline. */
void interruption_set(const char *format, ...) __attribute__((format(printf, 1, 2)));
const char *interruption_text(void);

/* From now on, SIGINT, SIGTERM and SIGHUP print the message of interruption_set() before they end
 * the process. Signals that are ignored stay ignored. `command` is the command's name, as a static
 * string. */
void interruption_catch_signals(const char *command);
