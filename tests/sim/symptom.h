/*
 * symptom: the failure with which a deliberate defect must be found. Only the message of a failed
 * must() can show it. Another check, a broken invariant or a crash does not count.
 */
#pragma once

#include <stdbool.h>

/* Takes an extended regular expression. If it is invalid or matches an empty message, prints that
 * and returns false. */
bool symptom_choose(const char *pattern);
bool symptom_is_chosen(void);
/* The exit status for a seed that fails with this message. */
int symptom_exit_status(const char *message);
/* Takes the result of wait() for the process of a seed. */
bool symptom_was_shown(int status);
/* Prints that the search has failed, and returns its exit status. */
int symptom_report_missing(void);
