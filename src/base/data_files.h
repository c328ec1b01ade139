/*
 * data_files: the names at the top of a data directory. Whatever classifies, moves or deletes these
 * files asks this table. docs/internals/disk-format.md describes their contents.
 */
#pragma once

#include <inttypes.h>
#include <stdbool.h>

#include "base/error.h"

/* A file is replaced through a temporary one with this suffix. */
#define DATA_FILE_TEMPORARY ".new"
/* Holds the data that raftkvctl has set aside. The node reads only the names in it, which begin
 * with the ids of the cluster and the member. */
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
    /* A repair of this or worse damage moves the file aside. DAMAGE_NONE: no repair moves it. */
    enum damage lost_with;
    /* Only for the stores, which may be mount points or links: the distinctive file that describes
     * the store, and an extended fnmatch(3) pattern for all names in it. */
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
    bool has_data;   /* anything that a node without an identity does not have */
    bool is_of_node; /* it has a distinctive file, or no file of another program */
};

/* Examines a directory. A missing one counts as empty. Returns a negative errno if it cannot be
 * read. */
int data_files_survey(const char *path, struct data_survey *ret);
