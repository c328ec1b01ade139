/*
 * Visits everything below a directory, in the same order each time. The walk follows a symbolic
 * link only if the caller asks for that with walk_entry_follow(). This holds even if another user
 * replaces a directory with a link during the walk.
 */
#pragma once

#include <sys/stat.h>

#include "base/error.h"

/* The maximum depth of a pushed or pulled file, in directories below the top one. It is limited
 * because a walk holds a descriptor for each level. */
enum { FILE_DEPTH_MAX = 64 };

/* The suffix of the hidden work directory that pull keeps beside the pulled directory. Push leaves
 * such directories out. */
#define PULL_WORK_SUFFIX ".raftkv"

struct walk_entry {
    const struct walk_entry *parent; /* NULL at the top */
    int at;                          /* a descriptor of the directory that holds the entry */
    const char *name;
    const char *path; /* relative to the top directory */
    unsigned depth;   /* the number of slashes in `path` */
    struct statx status;
    bool is_followed; /* the entry is a symbolic link, and `status` describes its target */
    bool skip;        /* set by `visit`, to leave out a directory's contents */
};

/* The callbacks of a walk. Each returns 0 to continue. To stop the walk, it returns a negative
 * errno, or an error code with `failure` set. */
struct directory_walk {
    int (*visit)(void *data, struct walk_entry *entry, struct failure *failure);
    /* Called after the contents of a directory. May be NULL. */
    int (*leave)(void *data, struct walk_entry *entry, struct failure *failure);
    void *data;
    const char *top; /* the path of the top directory, for messages */
};

/* Visits everything below the directory `fd`. Returns 0, or the first error of the walk or of a
 * callback. `failure` is set for every error, also for a negative errno. */
[[nodiscard]] int directory_walk(int fd, const struct directory_walk *walk,
                                 struct failure *failure);

/* Makes the walk treat a symbolic link as its target, and leaves other entries alone. Call this
 * from the callback `visit`. Returns 0 or a negative errno, which is -ELOOP if the link leads to a
 * directory that contains it. */
[[nodiscard]] int walk_entry_follow(struct walk_entry *entry);
/* Opens the entry for reading. It follows a symbolic link only after walk_entry_follow(), and never
 * blocks on a FIFO. Returns the descriptor or a negative errno. */
[[nodiscard]] int walk_entry_open(const struct walk_entry *entry);

/* Creates the missing directories above a path. Returns 0 or a negative errno. */
[[nodiscard]] int directory_create_parents(int at, const char *path, mode_t mode);

/* Sets `failure` to a message about the negative errno `r` at `path` below `top`, and returns `r`.
 * `path` may be NULL. */
int failure_at_path(struct failure *failure, int r, const char *top, const char *path);
