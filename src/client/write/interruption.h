/* Tells the user how far a command with many writes got when an error or a signal stops it. */
#pragma once

/* Replaces the report, which consists of whole lines for standard error. */
void interruption_set(const char *format, ...) __attribute__((format(printf, 1, 2)));
const char *interruption_text(void);

/* From now on, SIGINT, SIGTERM and SIGHUP print the report before they end the process. Signals
 * that are ignored stay ignored. `command` is a static string. */
void interruption_catch_signals(const char *command);
