/* Starts a program that the user has chosen for work at the terminal: a pager or an editor. */
#pragma once

#include <signal.h>
#include <sys/types.h>

enum { USER_PROGRAM_SIZE_MAX = 4096 };

struct user_program {
    const char *argument; /* appended to the command line; may be NULL */
    int input, output;    /* the descriptors that become its standard input and output */
    sigset_t mask;
};

/* Starts the command line, which is split into words as a shell would do it. Returns 0, -EINVAL if
 * it needs more of a shell, as a pipeline does, or another negative errno. */
[[nodiscard]] int user_program_start(const struct user_program *program, const char *command_line,
                                     pid_t *ret);
/* Starts the first program of the list that is installed. The list ends with NULL. */
[[nodiscard]] int user_program_start_any(const struct user_program *program,
                                         const char *const *names, pid_t *ret);
/* Describes an error of those functions. */
const char *user_program_error(int r);
