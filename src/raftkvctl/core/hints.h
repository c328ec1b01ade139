/* hints: tells the user what to do about a common error, in a line on standard error that follows
 * the error message. */
#pragma once

#include <stdio.h>

#include "base/error.h"
#include "proto/unpack.h"
#include "tls/user.h"

/* Prints the hint, if there is one, for an error that a node has returned. */
void hint_for_error(FILE *file, enum error_code code, enum connect_fault fault,
                    const char *message);
/* Prints a hint after no node could be reached. `origin` is a sentence that says where the
 * endpoints come from, or NULL. `tls` is as for tls_directory_of_user(). */
void hint_for_unreachable(FILE *file, enum connect_fault fault, const char *message,
                          const char *origin, const struct tls_choice *tls);
/* Returns a hint to use --prefix= if the key looks like a directory or a pattern, and standard
 * error is a terminal. The result is a malloc'd string of whole lines, which is empty otherwise. */
char *hint_for_prefix(const char *command, const char *key);
/* Prints a hint for each kind of alarm that any member in the status has. */
void hints_for_alarms(FILE *file, size_t line_width, const Raftkv__V1__StatusResponse *status);
/* Prints pointers to the guides if no majority of the voters answers. */
void hint_for_lost_majority(FILE *file, const Raftkv__V1__StatusResponse *status);

#define REPLACE_ADMIN_CERTIFICATE "\"raftkvctl invite --user=admin | raftkvctl join --force -\""
#define SEE_RECOVERY                                                                \
    "If the members have new addresses, list those in Join=; see "                  \
    "guide/members.md#add-or-move-a-member. If the majority is gone for good, see " \
    "guide/recovery.md#lost-majority."
/* Whether the node will never accept the user's certificate again. */
bool hint_needs_new_certificate(enum connect_fault fault);
