/* owned_directory: lets a command of root act as the owner of a directory from "raftkvctl join". */
#pragma once

#include <sys/stat.h>

#include "raftkvctl/core/invocation.h"

struct owned_directory {
    char *path;         /* absolute */
    struct stat status; /* at the start */
    char *config;
};

/*
 * Makes `path` the working directory, and resolves a route with its certificate and client.conf.
 * `flags` are further command flags for that route. Returns an exit status.
 *
 * When run as root, the process first switches to the account that owns the directory, because that
 * user could otherwise redirect root's writes. `directory` must outlive the route.
 */
[[nodiscard]] int owned_directory_enter(struct owned_directory *directory,
                                        struct invocation *invocation, const char *path,
                                        unsigned flags, struct route *route);
/* Returns how the directory has changed since the start, or NULL. After a change, only a new
 * process can continue, because this one has switched to the earlier owner for good. */
const char *owned_directory_find_change(const struct owned_directory *directory);
void owned_directory_deinit(struct owned_directory *directory);
