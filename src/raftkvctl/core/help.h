/* The text of --help. */
#pragma once

#include "raftkvctl/core/options.h"

/* Prints the help for one command, or the general help of raftkvctl if `command` is NULL. */
void help_print(FILE *file, const struct command *commands, const struct command *command);
/* Prints the help that the words after "raftkvctl help" ask for. Returns 0, or -EINVAL after
 * printing an error. */
[[nodiscard]] int help_print_topic(FILE *file, const struct command *commands, char *const *words);
