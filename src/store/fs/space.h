/* space: how much room there is on the disk under a directory. On any lane. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/list.h"

struct disk_room {
    uint64_t bytes;    /* that this process may still use */
    uint64_t lent;     /* further bytes, which loans hold */
    bool lacks_inodes; /* too few are left for the files of one flush */
};
/* Of the file system of `path`. Both return a negative errno. */
int store_measure_disk(const char *path, struct disk_room *ret);
int store_free_space(const char *path, uint64_t *ret);

/* A temporary file whose owner ends the loan by itself as soon as the disk is short of space. The
 * node can therefore count the file's blocks as its own. */
struct space_loan {
    struct list link;
    int fd;
};
/* Takes over `fd`. */
void space_loan_begin(struct space_loan *loan, int fd);
/* Frees the file's blocks, and closes it. */
void space_loan_end(struct space_loan *loan);

/* Takes the negative errno of a system call. Returns whether it means a lack of space or of quota,
 * and notes which of the two. */
bool store_note_no_space(int error);
/* Takes a negative errno, and returns it with EDQUOT replaced by ENOSPC. */
int store_space_error(int error);
/* As strerror() for such a result, but names the quota if that was the cause. */
const char *store_strerror(int error);
/* Whether the last such error in this process was EDQUOT. statvfs(3) does not show most quotas. */
bool store_exceeded_quota(void);
