/* inventory: the files that a data directory must have, according to the files that list them. */
#pragma once

#include "store/fs/directory.h"
#include "store/log/log_check.h"
#include "store/lsm/layout.h"

/* In the order in which a pass checks them. The numbers are stored on disk. */
enum item_kind { ITEM_METADATA, ITEM_SORTED, ITEM_LOG, ITEM_KINDS };

enum { ITEM_NAME_SIZE = 80 };

struct item {
    enum item_kind kind;
    /* The number of a sorted file or log file. For a metadata file, its position in the
     * inventory. */
    uint64_t number;
    char name[ITEM_NAME_SIZE]; /* relative to the data directory */
    const struct file *file;   /* of a sorted file */
    int error;                 /* the error from reading a metadata file for the inventory */
};

/* Set `directory` and zero the rest. */
struct inventory {
    const struct directory *directory;
    struct item *items; /* sorted by kind and number */
    size_t count;
    bool complete; /* all lists of files could be read */
    char *state_path;
    struct layout *layout;
};

/* Reads the lists of files from the disk, and replaces the inventory's items. */
void inventory_load(struct inventory *inventory);
void inventory_deinit(struct inventory *inventory);
/* NULL: there is no such item. */
const struct item *inventory_find(const struct inventory *inventory, const char *name);
/* Returns the first item at or after this kind and number, or NULL. */
const struct item *inventory_seek(const struct inventory *inventory, enum item_kind kind,
                                  uint64_t number);

/* Returns a number that changes whenever a file is created or removed. It is based only on the
 * times of the directories. Returns 0 if the last change is so recent that another change might get
 * the same time. */
uint64_t inventory_stamp(const struct inventory *inventory);

/* The checks return a negative errno; -EBADMSG: the file is damaged. */

/* Checks that the file exists and has the expected size. */
[[nodiscard]] int inventory_check_presence(const struct inventory *inventory,
                                           const struct item *item);

/* How far the check of one file has come. Zero-initialized is its beginning. */
struct item_check {
    uint64_t offset; /* in a sorted file */
    struct log_check log;
    bool finished;
};
/* Verifies about `budget` more bytes on the disk, and returns how many it has read. */
ssize_t inventory_check_content(const struct inventory *inventory, const struct item *item,
                                struct item_check *check, struct position log_end, size_t budget);
