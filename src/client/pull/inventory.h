/* What a directory holds: the names, with a digest of each file's contents and permissions. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

enum { INVENTORY_DIGEST_SIZE = 32 }; /* SHA-256 */

struct inventory_file {
    char *path;
    uint64_t inode;
    uint8_t digest[INVENTORY_DIGEST_SIZE];
};

/* Zeroed, it is empty. */
struct inventory {
    struct inventory_file *files; /* all but the directories, sorted by path */
    size_t count;
    uint8_t digest[INVENTORY_DIGEST_SIZE]; /* of everything, including the directories */
};

/* `top` names the directory in messages. Refuses a mount point below it. Returns as
 * directory_walk() does. */
int inventory_take(struct inventory *inventory, int fd, const char *top, struct failure *failure);
/* NULL: there is no such file. */
const struct inventory_file *inventory_find(const struct inventory *inventory, const char *path);
void inventory_deinit(struct inventory *inventory);

static inline bool inventory_digests_equal(const uint8_t *a, const uint8_t *b) {
    return memcmp(a, b, INVENTORY_DIGEST_SIZE) == 0;
}
