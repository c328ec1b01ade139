/* Guesses which command was meant by one that does not exist. */
#pragma once

struct command;

/* Returns a space and a question that names the most similar commands, or "" (malloc'd). */
char *suggest_commands(const struct command *commands, const char *typed);
