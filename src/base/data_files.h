/*
 * data_files: the table of the names at the top of a data directory. All code that classifies,
 * moves or deletes these files uses it. docs/internals/disk-format.md describes their contents.
 */
#pragma once

#include <inttypes.h>

#include "base/error.h"

/* A file is replaced through a temporary one with this suffix. */
#define DATA_FILE_TEMPORARY ".new"
/* The directory for data that raftkvctl has set aside. The node reads only the names of its
 * entries, which begin with the IDs of the cluster and the member. */
#define DATA_FILE_FORMER "former"
#define DATA_FORMER_PREFIX "%016" PRIx64 "-%016" PRIx64 "-"

enum {
    /* The file may exist before the node has an identity, and is no sign of lost data. */
    DATA_FILE_BEFORE_IDENTITY = 1 << 0,
    /* No other program is likely to have a file of this name. */
    DATA_FILE_DISTINCTIVE = 1 << 1,
    /* The node cannot start unless it may read and write this, and everything in it. */
    DATA_FILE_MUST_BE_WRITABLE = 1 << 2,
};

struct data_file {
    const char *name;
    unsigned flags;
    /* A repair moves the file aside if the damage is of this kind or worse. DAMAGE_NONE means that
     * no repair moves the file. */
    enum damage lost_with;
    /* These are set only for the stores: subdirectories such as "log", which may be mount points or
     * links. `head` names the file that describes the store, and counts as DATA_FILE_DISTINCTIVE.
     * `contents` is an extended fnmatch(3) pattern that matches all names in the store. */
    const char *head, *contents;
};

/* The identity comes first. The table ends with a row without a name. */
extern const struct data_file data_files[];

/* Returns the row of this name, or NULL. */
const struct data_file *data_file_find(const char *name);
/* Whether the name is ".", ".." or "lost+found". Any of the node's directories may be a mount
 * point. */
bool data_file_is_ignored(const char *name);

/* What a directory holds. Temporary files do not count. */
struct data_survey {
    bool has_data;   /* it holds a file that a node would not have before it has an identity */
    bool is_of_node; /* it holds a DATA_FILE_DISTINCTIVE file, or no file of another program */
};

/* Examines a directory. A missing one counts as empty. Returns a negative errno if it cannot be
 * read. */
[[nodiscard]] int data_files_survey(const char *path, struct data_survey *ret);
