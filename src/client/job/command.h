/* Runs one command as a job, and waits for it. */
#pragma once

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "client/job/job.h"

enum { JOB_OUTPUT_MAX = 8192 };

struct job_command {
    char **words; /* ends with NULL */
    int input;    /* -1: the caller's standard input */
    sigset_t mask;
    uint64_t timeout_ms;   /* it is then killed; 0: never */
    bool kill_descendants; /* also if it exits normally */
    bool captures_output;  /* both streams, instead of passing them through */
    bool echoes_output;    /* what is captured also goes to standard error */
    bool shares_output;    /* a summary follows on standard output; see shared_output.h */
    struct job_background background;
    /* Runs in the supervisor, so what it changes affects only the command. Returns 0 or a negative
     * errno. */
    int (*set_up)(const void *data);
    const void *data;
};

struct job_outcome {
    int wait_status; /* 0: success */
    bool timed_out;
    bool has_written; /* to standard output; known only with `shares_output` */
    size_t output_size;
    char output[JOB_OUTPUT_MAX]; /* the end of what was captured */
};

/* Returns 0, or a negative errno if the command cannot be started. A signal that arrives meanwhile
 * is forwarded, and raised again for the caller afterwards. */
int job_command_run(const struct job_command *command, struct job_outcome *ret);
/* Such as "ended with status 1". Returns a malloc'd string. */
char *job_outcome_describe(const struct job_outcome *outcome);

/* How long to wait before a failed command is repeated. `last_ms` is 0 after the first failure. */
uint64_t job_retry_delay(uint64_t last_ms);
