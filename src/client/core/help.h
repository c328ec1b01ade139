/* The text of --help. */
#pragma once

#include "client/core/options.h"

/* Prints the help of one command, or with NULL that of raftkvctl. */
void help_print(FILE *file, const struct command *commands, const struct command *command);
