/* What a directory holds: the names, with a digest of each file's contents and permissions. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

enum { FILE_DIGEST_SIZE = 32 }; /* SHA-256 */

struct listed_file {
    char *path;
    uint64_t inode;
    uint8_t digest[FILE_DIGEST_SIZE];
};

/* Zeroed, it is empty. */
struct file_list {
    struct listed_file *files; /* all but the directories, sorted by path */
    size_t count;
    uint8_t digest[FILE_DIGEST_SIZE]; /* of everything, including the directories */
};

/* `top` names the directory in messages. Refuses a mount point below it. Returns as
 * directory_walk() does. */
int file_list_read(struct file_list *list, int fd, const char *top, struct failure *failure);
/* NULL: there is no such file. */
const struct listed_file *file_list_find(const struct file_list *list, const char *path);
void file_list_deinit(struct file_list *list);

static inline bool file_list_digests_equal(const uint8_t *a, const uint8_t *b) {
    return memcmp(a, b, FILE_DIGEST_SIZE) == 0;
}
