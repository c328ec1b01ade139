/* Lists the files in a directory tree, with a digest of each file's contents and permissions. */
#pragma once

#include <time.h>

#include "base/error.h"
#include "base/memory.h"

enum { FILE_DIGEST_SIZE = 32 }; /* SHA-256 */

struct listed_file {
    char *path;
    struct timespec modified;
    uint8_t digest[FILE_DIGEST_SIZE];
};

/* A zeroed listing is empty. */
struct tree_listing {
    struct listed_file *files; /* all but the directories, sorted by path */
    size_t count;
    uint8_t digest[FILE_DIGEST_SIZE]; /* covers all files and subdirectories */
};

/* Lists the directory `fd` recursively, and fails if it contains a mount point. `top` is the
 * directory's name for messages. Returns 0, or nonzero with `failure` set. */
[[nodiscard]] int tree_listing_read(struct tree_listing *list, int fd, const char *top,
                                    struct failure *failure);
/* Returns the file with this path, or NULL. */
const struct listed_file *tree_listing_find(const struct tree_listing *list, const char *path);
void tree_listing_deinit(struct tree_listing *list);

static inline bool tree_listing_digests_equal(const uint8_t *a, const uint8_t *b) {
    return memcmp(a, b, FILE_DIGEST_SIZE) == 0;
}
