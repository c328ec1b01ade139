/* The user's two commands: --prepare=, and the one that runs after a change. */
#pragma once

#include "raftkvctl/core/invocation.h"
#include "raftkvctl/process/command.h"

struct pull_hooks {
    const struct invocation *invocation;
    const char *directory; /* the absolute path of the pulled directory */
    const char *prepare;   /* the shell command of --prepare=, or NULL */
    char **command;        /* the words of the command, or NULL */
    sigset_t mask;         /* the signal mask with which both hooks run */
    /* --prepare= runs in a mount namespace, where it sees the new files at `directory`. */
    bool has_namespace;
    /* `command` shares standard output with pull's result line; see job/shared_output.h. */
    bool shares_output;
    struct job_background background;
    /* The time limit for `command`. With 0 there is none, and its output is not captured. */
    uint64_t command_timeout_ms;
};

/* Finds out whether --prepare= can have a private mount namespace, and sets `has_namespace`. Fails
 * if the command needs one in vain. `work` is a directory that is mounted as a test. */
[[nodiscard]] int pull_hooks_probe(struct pull_hooks *hooks, int work, struct failure *failure);

struct prepare_options {
    int candidate;
    mode_t umask;
};

/* These two functions run a hook, and store its exit status and output in `outcome`. They return 0,
 * or nonzero with `failure` set. */
[[nodiscard]] int pull_hooks_prepare(const struct pull_hooks *hooks, uint64_t revision,
                                     struct prepare_options options, struct job_outcome *outcome,
                                     struct failure *failure);
[[nodiscard]] int pull_hooks_run_command(const struct pull_hooks *hooks, uint64_t revision,
                                         struct job_outcome *outcome, struct failure *failure);
