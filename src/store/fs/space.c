#include "store/fs/space.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/shortage.h"

enum { INODES_MIN = 8 };

static _Atomic bool exceeded_quota;
static struct list loans = {&loans, &loans};
static pthread_mutex_t loans_lock = PTHREAD_MUTEX_INITIALIZER;

void space_loan_begin(struct space_loan *loan, int fd) {
    loan->fd = fd;
    pthread_mutex_lock(&loans_lock);
    list_append(&loans, &loan->link);
    pthread_mutex_unlock(&loans_lock);
}

void space_loan_end(struct space_loan *loan) {
    /* Freeing the blocks takes time, during which they must still count. close() also frees them. */
    (void)!ftruncate(loan->fd, 0);
    pthread_mutex_lock(&loans_lock);
    list_remove(&loan->link);
    pthread_mutex_unlock(&loans_lock);
    close(loan->fd);
}

static uint64_t measure_loans(const char *path) {
    struct stat file, directory;
    uint64_t bytes = 0;

    pthread_mutex_lock(&loans_lock);
    LIST_EACH (struct space_loan, loan, &loans, link)
        if (fstat(loan->fd, &file) == 0 && stat(path, &directory) == 0 &&
            file.st_dev == directory.st_dev)
            bytes += (uint64_t)file.st_blocks * S_BLKSIZE;
    pthread_mutex_unlock(&loans_lock);
    return bytes;
}

int store_measure_disk(const char *path, struct disk_room *ret) {
    const uint64_t lent_before = measure_loans(path);
    struct statvfs status;

    if (statvfs(path, &status) < 0)
        return -errno;
    ret->bytes = (uint64_t)status.f_bavail * status.f_frsize;
    ret->lent = measure_loans(path);
    ret->lent = MAX(ret->lent, lent_before); /* a loan may have grown or ended meanwhile */
    /* A file system that allocates inodes on demand reports a total of 0. One that needs a block
     * for each inode, such as f2fs, reports no more free inodes than free blocks. */
    ret->lacks_inodes =
        status.f_files > 0 && status.f_favail < INODES_MIN && status.f_favail < status.f_bavail;
    return 0;
}

int store_free_space(const char *path, uint64_t *ret) {
    struct disk_room room = {0};
    int r = store_measure_disk(path, &room);

    if (r == 0)
        *ret = room.bytes;
    return r;
}

bool store_note_no_space(int error) {
    if (is_out_of_space(error))
        exceeded_quota = error == -EDQUOT;
    return is_out_of_space(error);
}

/* It does not note -ENOSPC, which may be the result of an earlier call for a quota. */
int store_space_error(int error) {
    return error != -ENOSPC && store_note_no_space(error) ? -ENOSPC : error;
}

const char *store_strerror(int error) {
    return strerror(error == -ENOSPC && exceeded_quota ? EDQUOT : -error);
}

bool store_exceeded_quota(void) {
    return exceeded_quota;
}
