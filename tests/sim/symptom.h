/*
 * symptom: the failure with which a deliberate defect must be found. Only the message of a failed
 * must() can match the symptom. Another check, a broken invariant or a crash does not count.
 */
#pragma once

/* Sets the symptom, an extended regular expression. If the pattern is invalid or matches an empty
 * message, it prints an error and returns false. */
bool symptom_choose(const char *pattern);
bool symptom_is_chosen(void);
/* The exit status for a seed that fails with this message. */
int symptom_exit_status(const char *message);
/* Whether a seed failed with the symptom. `status` is the result of wait() for the seed's
 * process. */
bool symptom_was_shown(int status);
/* Prints that the search has failed, and returns its exit status. */
int symptom_report_missing(void);
