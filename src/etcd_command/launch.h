/* Hands a configuration to raftkvd. */
#pragma once

#include "etcd_command/translation.h"

struct launch {
    char file[32]; /* the path of the configuration, which lives in this process's memory */
    struct options options;
};

/* Stores the configuration, and checks it as raftkvd will. */
[[nodiscard]] int launch_prepare(struct launch *ret, const struct translation *translation,
                                 struct failure *failure);
/* Redirects standard error, which is raftkvd's log, to one of the destinations in --log-outputs. A
 * file is preferred. */
[[nodiscard]] int launch_redirect_log(struct settings *settings, struct failure *failure);
/* Runs raftkvd --recover, and waits for it. */
[[nodiscard]] int launch_recover(const struct launch *launch, struct failure *failure);
/* Replaces this process with raftkvd. `option` is an additional command-line option, or NULL.
 * Returns only on failure. */
int launch_node(const struct launch *launch, const char *option, struct failure *failure);
