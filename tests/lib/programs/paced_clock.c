/* For LD_PRELOAD: libraftkv's clock advances by one millisecond with each sendmsg(), however slow
 * the machine is. The clock is years ahead, so the kernel fires none of the library's timers. */
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { START_S = 1000 * 1000 * 1000 };

static long elapsed_ms;

ssize_t sendmsg(int fd, const struct msghdr *message, int flags) {
    elapsed_ms++;
    return syscall(SYS_sendmsg, fd, message, flags);
}

int clock_gettime(clockid_t clock, struct timespec *ret) {
    if (clock != CLOCK_BOOTTIME)
        return (int)syscall(SYS_clock_gettime, clock, ret);
    *ret = (struct timespec){.tv_sec = START_S + elapsed_ms / 1000,
                             .tv_nsec = elapsed_ms % 1000 * 1000 * 1000};
    return 0;
}
