/*
 * Reads a command line with getopt_long(3), and reports what getopt accepts silently: an option
 * that takes "--" or the next option as its value, an option given twice with different values,
 * and abbreviations. Messages go to standard error and never contain a value, which may be a
 * secret.
 */
#pragma once

#include <stdint.h>
#include <stdio.h>

enum {
    COMMAND_LINE_OPTIONS_MAX = 128,
    /* Results of command_line_next() other than the index of an option. */
    COMMAND_LINE_END = -1,
    COMMAND_LINE_ARGUMENT = -2,
    COMMAND_LINE_ERROR = -3, /* already reported */
};

/* What it means to give an option twice with different values. */
enum option_repeat {
    REPEAT_REFUSED,
    REPEAT_OVERRIDES, /* a setting: the last value is used, with a warning */
    REPEAT_ADDS,      /* the program uses every value */
};

struct command_option {
    const char *name;
    const char *argument; /* the placeholder for its value; NULL: it takes none */
    const char *help;
    enum option_repeat repeat;
    char letter; /* the short form; 0: none */
    bool exact; /* cannot be abbreviated, so that abbreviations of older options stay unambiguous */
};

struct command_line {
    /* The caller sets these fields. It may change `excluded`, `command` and `expects_value` after
     * command_line_next() has returned COMMAND_LINE_ARGUMENT. */
    const char *program;
    const char *command; /* the subcommand, for messages; NULL: none */
    const struct command_option *options;
    int options_count;
    bool excluded[COMMAND_LINE_OPTIONS_MAX]; /* options[i] is not allowed */
    bool expects_value;                      /* the next argument may be a secret */
    int argc;
    char **argv;

    bool started;
    bool options_ended;                   /* "--" was read; the caller may reset it */
    bool given[COMMAND_LINE_OPTIONS_MAX]; /* options[i] was read */
    const char *values[COMMAND_LINE_OPTIONS_MAX];
};

/*
 * Returns the index of the next option, or a COMMAND_LINE_ result. `*ret_value` is the option's
 * value or the argument, and points into argv. A negative number is an argument. This uses getopt's
 * global state, so only one command line can be read at a time.
 */
[[nodiscard]] int command_line_next(struct command_line *line, char **ret_value);

/* Describes an option for --help. */
void command_line_print_option(FILE *file, const struct command_option *option);

/* Prints `text` for --help, wrapped at spaces and followed by a newline. The cursor must already be
 * at column `indent`. Continuation lines are indented to that column. */
void command_line_print_text(FILE *file, const char *text, int indent);
