/*
 * Visits everything below a directory, in the same order each time. It follows no symbolic link
 * by itself, even if another user changes the tree meanwhile.
 */
#pragma once

#include <stdbool.h>
#include <sys/stat.h>

#include "base/error.h"

/* Of the directories between a pushed or pulled file and the top. Each takes a descriptor. */
enum { FILE_DEPTH_MAX = 64 };

/* Of the hidden directory that pull keeps beside its own, and push leaves out. */
#define PULL_WORK_SUFFIX ".raftkv"

struct walk_entry {
    const struct walk_entry *parent; /* NULL at the top */
    int at;                          /* the directory that holds it */
    const char *name;
    const char *path; /* from the top */
    unsigned depth;   /* the slashes in the path */
    struct statx status;
    bool is_followed; /* it is a symbolic link, and `status` is that of its target */
    bool skip;        /* set by `visit`, to leave out a directory's contents */
};

/* The functions return 0 to continue, a negative errno, or an error code with the failure. */
struct directory_walk {
    int (*visit)(void *data, struct walk_entry *entry, struct failure *failure);
    /* Called after the contents of a directory. May be NULL. */
    int (*leave)(void *data, struct walk_entry *entry, struct failure *failure);
    void *data;
    const char *top; /* for messages */
};

/* Returns the first result that is not 0. The failure explains a negative errno too. */
int directory_walk(int fd, const struct directory_walk *walk, struct failure *failure);

/* For `visit`: treats a symbolic link as its target, and leaves other entries alone. Returns 0 or a
 * negative errno; -ELOOP if the link leads to a directory that contains it. */
int walk_entry_follow(struct walk_entry *entry);
/* Opens a file or directory for reading, without following another link or waiting for a FIFO.
 * Returns the descriptor or a negative errno. */
int walk_entry_open(const struct walk_entry *entry);

/* Creates the missing directories above a path. Returns 0 or a negative errno. */
int directory_create_parents(int at, const char *path, mode_t mode);

/* Explains the negative errno `r` for a path below `top`, and returns `r`. `path` may be NULL. */
int failure_at_path(struct failure *failure, int r, const char *top, const char *path);
