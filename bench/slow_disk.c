/*
 * For LD_PRELOAD: a disk that takes 1 ms for each read, with any number of reads in flight, and no
 * page cache in front of it. It affects the positioned reads of raftkvd and Berkeley DB, but not
 * files that are mapped into memory.
 */
#undef _FILE_OFFSET_BITS /* otherwise pread() is another name for pread64() */
#undef _TIME_BITS

#include <errno.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

__attribute__((constructor)) static void sleep_precisely(void) {
    prctl(PR_SET_TIMERSLACK, 1UL);
}

ssize_t preadv64v2(int fd, const struct iovec *parts, int count, off64_t offset, int flags) {
    struct timespec left = {.tv_nsec = 1000000};

    if (flags & RWF_NOWAIT) {
        errno = EAGAIN;
        return -1;
    }
    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        ;
    return preadv64(fd, parts, count, offset);
}

ssize_t pread64(int fd, void *data, size_t size, off64_t offset) {
    return preadv64v2(fd, &(struct iovec){data, size}, 1, offset, 0);
}

ssize_t pread(int fd, void *data, size_t size, off_t offset) {
    return pread64(fd, data, size, offset);
}
