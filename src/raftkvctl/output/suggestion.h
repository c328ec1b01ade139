/* suggestion: builds the commands that raftkvctl prints for the user to run next. They reach the
 * same cluster as the running command, as the same user. */
#pragma once

/* Repeats a global option, or an environment variable if it is set, in all suggestions. */
void suggestion_keep_option(const char *name, const char *value);
void suggestion_keep_variable(const char *name);

/* Returns a malloc'd command line. `head` is the command with some options, and `rest` may contain
 * "--". Both are quoted already, as with base/shell.h. */
char *suggestion(const char *head, const char *rest);
/* The same, with one argument that is not quoted yet. */
char *suggestion_with(const char *head, const char *argument);
