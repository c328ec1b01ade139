#include "library/loop.h"

#include <errno.h>
#include <limits.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

enum { EXPECTED_MAX = 16 };

uint64_t loop_now(void) {
    return clock_ms(CLOCK_BOOTTIME);
}

int loop_timeout(uint64_t until) {
    uint64_t now = loop_now(), left = until > now ? until - now : 0;

    if (until == LOOP_NEVER)
        return -1;
    return left < INT_MAX ? (int)left : INT_MAX;
}

int loop_init(struct loop *loop) {
    struct epoll_event event = {.events = EPOLLIN}; /* data.ptr is NULL for the timer */
    int error;

    loop->wake = loop->armed = loop->due = LOOP_NEVER;
    loop->turning = false;
    loop->next_turn = TURN_WAITS;
    loop->expected = 0;
    loop->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (loop->epoll < 0)
        return -errno;
    loop->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    if (loop->timer >= 0 && epoll_ctl(loop->epoll, EPOLL_CTL_ADD, loop->timer, &event) == 0)
        return 0;
    error = errno;
    if (loop->timer >= 0)
        close(loop->timer);
    close(loop->epoll);
    return -error;
}

void loop_deinit(struct loop *loop) {
    if (loop->epoll < 0)
        return;
    close(loop->timer);
    close(loop->epoll);
    loop->timer = loop->epoll = -1;
}

static int control(const struct loop *loop, int operation, struct source *source, uint32_t events) {
    struct epoll_event event = {.events = events, .data.ptr = source};

    return epoll_ctl(loop->epoll, operation, source->fd, &event) < 0 ? -errno : 0;
}

int loop_add(struct loop *loop, struct source *source, uint32_t events) {
    return control(loop, EPOLL_CTL_ADD, source, events);
}

void loop_change(struct loop *loop, struct source *source, uint32_t events) {
    check(control(loop, EPOLL_CTL_MOD, source, events) == 0);
}

void loop_remove(struct loop *loop, struct source *source) {
    if (source->fd >= 0 && loop->epoll >= 0)
        epoll_ctl(loop->epoll, EPOLL_CTL_DEL, source->fd, NULL);
    source->fd = -1;
}

void loop_close(struct loop *loop, struct source *source) {
    int fd = source->fd;

    loop_remove(loop, source); /* close() alone is not enough after a fork */
    if (fd >= 0)
        close(fd);
}

/* Sets the timer to loop->wake, which may be in the past. */
static void arm(struct loop *loop) {
    struct itimerspec time = {0};

    if (loop->timer < 0)
        return;
    if (loop->wake != LOOP_NEVER) {
        time.it_value.tv_sec = (time_t)(loop->wake / 1000);
        /* The extra nanosecond keeps the time from being 0, which would disarm the timer. */
        time.it_value.tv_nsec = (long)(loop->wake % 1000) * 1000000 + 1;
    }
    check(timerfd_settime(loop->timer, TFD_TIMER_ABSTIME, &time, NULL) == 0);
    loop->armed = loop->wake;
}

static void note_due(struct loop *loop) {
    const uint64_t now = loop_now();

    loop->due = MIN(loop->due, MAX(loop->wake, now));
}

void loop_wake(struct loop *loop, uint64_t when) {
    if (when >= loop->wake)
        return;
    loop->wake = when;
    if (loop->turning)
        return;
    note_due(loop);
    arm(loop);
}

bool loop_is_due(struct loop *loop, uint64_t when, uint64_t now) {
    if (when > now)
        loop_wake(loop, when);
    return when <= now;
}

/* Tries to read a response without epoll_wait(). A program that runs the loop with a timeout of 0
 * has already seen an event, and that event is nearly always a response. EXPECTED_MAX keeps the
 * other sources from starving. */
static bool take_expected(struct loop *loop) {
    if (++loop->expected < EXPECTED_MAX && loop->expect(loop))
        return true;
    loop->expected = 0;
    return false;
}

/* Waits at most `milliseconds` for one event, and passes it to its source. Sets *ret_timer if the
 * event is the timer's. Returns 0 or a negative errno. */
static int take_event(struct loop *loop, int milliseconds, bool *ret_timer) {
    struct epoll_event event;
    int n = epoll_wait(loop->epoll, &event, 1, milliseconds);
    struct source *source;

    if (n < 0 && errno != EINTR)
        return -errno;
    if (n <= 0)
        return 0;
    source = event.data.ptr;
    *ret_timer = !source;
    if (source)
        source->ready(source, event.events);
    return 0;
}

void loop_begin_work(struct loop *loop) {
    loop->turning = true;
}

void loop_end_work(struct loop *loop, enum loop_turn_start next_turn) {
    loop->turning = false;
    loop->next_turn = next_turn;
}

int loop_turn(struct loop *loop, int milliseconds) {
    bool timer = false;
    int r = 0;

    loop->turning = true;
    if (loop->next_turn == TURN_POLLS)
        r = take_event(loop, 0, &timer);
    else if (loop->next_turn == TURN_WAITS && (milliseconds != 0 || !take_expected(loop)))
        r = take_event(loop, milliseconds, &timer);
    loop->next_turn = TURN_WAITS;
    if (r < 0) {
        loop->turning = false;
        return r;
    }
    if (loop->wake != LOOP_NEVER && loop->wake <= loop_now()) {
        loop->wake = LOOP_NEVER;
        loop->woken(loop);
    }
    loop->turned(loop);
    loop->turning = false;
    loop->due = LOOP_NEVER;
    note_due(loop);
    /* A timer that has fired stays readable until it is set again. */
    if (loop->wake != loop->armed || timer)
        arm(loop);
    return 0;
}
