/* For LD_PRELOAD in raftkvd. The file $LOOP_TURNS has 8 bytes: the most CPU time, in nanoseconds,
 * that the main thread has used between two waits for events. A test may set them to zero. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static volatile uint64_t *longest;
static uint64_t turn_began;

[[gnu::constructor]] static void map_file(void) {
    const char *path = getenv("LOOP_TURNS");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;

    if (fd < 0)
        abort();
    longest = mmap(NULL, sizeof *longest, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (longest == MAP_FAILED)
        abort();
    close(fd);
}

/* Waiting uses no CPU time, so a turn lasts from one call to the next. */
static void end_turn(void) {
    struct timespec used;
    uint64_t now;

    if (gettid() != getpid() || clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used) < 0)
        return;
    now = (uint64_t)used.tv_sec * 1'000'000'000 + (uint64_t)used.tv_nsec;
    if (turn_began > 0 && now - turn_began > *longest)
        *longest = now - turn_began;
    turn_began = now;
}

[[gnu::visibility("default")]] int epoll_pwait(int epfd, struct epoll_event *events, int maxevents,
                                               int timeout, const sigset_t *ss) {
    typeof(epoll_pwait) *next;

    end_turn();
    *(void **)&next = dlsym(RTLD_NEXT, __func__);
    return next(epfd, events, maxevents, timeout, ss);
}

[[gnu::visibility("default")]] int epoll_wait(int epfd, struct epoll_event *events, int maxevents,
                                              int timeout) {
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}
