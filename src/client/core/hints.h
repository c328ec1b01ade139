/* What to do after a common error: a line on standard error that follows the error itself. */
#pragma once

#include <stdio.h>

#include "base/error.h"
#include "proto/unpack.h"

/* For an error that a node has returned. */
void hint_for_error(FILE *file, enum error_code code, const char *message);
/* If no node could be reached. `origin` says where the endpoints come from, and may be NULL. */
void hint_for_unreachable(FILE *file, const char *message, const char *origin);
/* On a terminal, points to --prefix= if the key looks like a directory or a pattern. Returns whole
 * lines (malloc'd), which may be none. */
char *hint_for_prefix(const char *command, const char *key);
/* For each kind of alarm that a member has. */
void hints_for_alarms(FILE *file, size_t line_width, const Raftkv__V1__StatusResponse *status);
/* Points to the guide if no majority of the voters answers. */
void hint_for_lost_majority(FILE *file, const Raftkv__V1__StatusResponse *status);

#define REPLACE_ADMIN_CERTIFICATE "\"raftkvctl invite --user=admin | raftkvctl join --force -\""
#define SEE_RECOVERY "If the majority is gone for good, see guide/lost-majority.md."
