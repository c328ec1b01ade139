/*
 * A preloaded library that measures the turns of the main thread's event loop. For each turn that
 * is not very short, it appends a line with its CPU time in nanoseconds to the file $LOOP_TURNS.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

constexpr long long TURN_MIN_NS = 100'000;

static int file = -1;
static typeof(epoll_pwait) *wait_really;
static thread_local bool is_main;

[[gnu::constructor]] static void start(void) {
    const char *path = getenv("LOOP_TURNS");
    void *symbol = dlsym(RTLD_NEXT, "epoll_pwait");

    memcpy(&wait_really, &symbol, sizeof wait_really);
    file = path ? open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600) : -1;
    is_main = file >= 0;
}

static void end_turn(void) {
    static long long began;
    struct timespec time;
    long long now;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    now = time.tv_sec * 1'000'000'000LL + time.tv_nsec;
    if (began > 0 && now - began >= TURN_MIN_NS)
        dprintf(file, "%lld\n", now - began);
    began = now;
}

int epoll_pwait(int epfd, struct epoll_event *events, int maxevents, int timeout,
                const sigset_t *ss) {
    if (is_main)
        end_turn();
    return wait_really(epfd, events, maxevents, timeout, ss);
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout) {
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}
