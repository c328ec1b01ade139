/* The text of --help. */
#pragma once

#include "client/core/options.h"

/* Prints the help of one command, or with NULL that of raftkvctl. */
void help_print(FILE *file, const struct command *commands, const struct command *command);
/* The same for the words after "help". Returns 0, or -EINVAL after printing an error. */
int help_print_topic(FILE *file, const struct command *commands, char *const *words);
