/* Runs one command as a job, and waits for it. */
#pragma once

#include <signal.h>
#include <stddef.h>
#include <stdint.h>

#include "raftkvctl/process/process.h"

enum { JOB_OUTPUT_MAX = 8192 };

struct job_command {
    char **words; /* the program and its arguments; ends with NULL */
    int input;    /* -1: the caller's standard input */
    sigset_t mask;
    uint64_t timeout_ms;   /* the command is killed after this time; 0: no limit */
    bool kill_descendants; /* kill the descendants even if the command exits normally */
    bool forwards_reload;  /* as in struct command_job */
    bool captures_output;  /* collect stdout and stderr instead of passing them through */
    bool echoes_output;    /* also copy the captured output to standard error */
    /* raftkvctl will print a summary to the same standard output, so find out whether the command
     * writes there; see shared_output.h. */
    bool shares_output;
    struct job_background background;
    /* Called before the command starts, to set up what it inherits, such as environment variables.
     * It runs in the forked supervisor process, so its changes do not affect the caller. Returns 0
     * or a negative errno. May be NULL. */
    int (*set_up)(const void *data);
    const void *data;
};

struct job_outcome {
    int wait_status; /* 0: success */
    bool timed_out;
    bool has_written; /* the command wrote to stdout; known only with `shares_output` */
    size_t output_size;
    char output[JOB_OUTPUT_MAX]; /* the last part of the command's captured output */
};

/* Runs the command, and waits until it ends. Returns 0, or a negative errno if the command cannot
 * be started. A signal that arrives meanwhile is forwarded to the command, and raised again for the
 * caller afterwards. */
[[nodiscard]] int job_command_run(const struct job_command *command, struct job_outcome *ret);
/* Describes how a command has ended, such as "ended with status 1". Returns a malloc'd string. */
char *job_outcome_describe(const struct job_outcome *outcome);

/* Returns how many milliseconds to wait before a failed command is repeated. `last_ms` is the
 * previous delay, or 0 after the first failure. */
uint64_t job_retry_delay(uint64_t last_ms);
