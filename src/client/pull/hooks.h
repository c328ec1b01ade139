/* The user's two commands: --prepare=, and the one that runs after a change. */
#pragma once

#include "client/core/invocation.h"
#include "client/job/command.h"

struct pull_hooks {
    const struct invocation *invocation;
    const char *directory; /* absolute */
    const char *prepare;   /* NULL: none */
    char **command;        /* NULL: none */
    sigset_t mask;         /* of both */
    bool has_namespace;    /* --prepare= sees the candidate in place of the directory */
    bool shares_output;    /* as in struct job_command, for `command` */
    struct job_background background;
    uint64_t command_timeout_ms; /* 0: none, and its output is not captured */
};

/* Sets `has_namespace`, and warns if there is none. `work` is any directory to try it with. */
void pull_hooks_probe(struct pull_hooks *hooks, int work);

struct prepare_options {
    int candidate;
    mode_t umask;
};

/* Both return 0, or another value with the failure. The outcome has the command's output. */
int pull_hooks_prepare(const struct pull_hooks *hooks, uint64_t revision,
                       struct prepare_options options, struct job_outcome *outcome,
                       struct failure *failure);
int pull_hooks_run_command(const struct pull_hooks *hooks, uint64_t revision,
                           struct job_outcome *outcome, struct failure *failure);
