/*
 * library: libraftkv, the C client library. raftkv.h is its public interface; raftkvctl and
 * raftkv-bench also link internal functions (internal.h). It prints and ends the process only when
 * out of memory, and as keeper.h says. It has no state outside its clients. May use base, config,
 * proto and tls.
 *
 * loop: an epoll set that includes a timer. The program thus polls only one descriptor for both I/O
 * and timeouts.
 */
#pragma once

#include <stdint.h>

struct source {
    int fd;
    void (*ready)(struct source *source, uint32_t events); /* gets the epoll events */
};

constexpr uint64_t LOOP_NEVER = UINT64_MAX;

/* How loop_turn() starts: it blocks until an event arrives, checks for an event without blocking,
 * or does not look for events at all. */
enum loop_turn_start { TURN_WAITS, TURN_POLLS, TURN_TAKES_NO_EVENT };

struct loop {
    int epoll;
    int timer;
    uint64_t wake;     /* when to call woken(), on the clock of loop_now() */
    uint64_t armed;    /* the time to which the timer is set */
    uint64_t due;      /* when the timer expires, or expired, for the next turn */
    bool turning;      /* loop_turn() is running, and will set the timer when it ends */
    unsigned expected; /* how many iterations in a row have used expect(), not epoll_wait() */
    enum loop_turn_start next_turn;
    /* If a response is expected, tries to read it directly from its socket, which saves an
     * epoll_wait(). Returns false if nothing was read. */
    bool (*expect)(struct loop *loop);
    /* Called once the time `wake` has passed. The loop resets `wake` to LOOP_NEVER before the
     * call. */
    void (*woken)(struct loop *loop);
    void (*turned)(struct loop *loop); /* called at the end of each loop_turn() */
};

/* Creates the epoll set and the timer. Returns 0 or a negative errno. */
[[nodiscard]] int loop_init(struct loop *loop);
/* Closes the epoll set and the timer. Removing a source or calling loop_wake() is still allowed
 * afterwards, and no longer touches either of them. */
void loop_deinit(struct loop *loop);
/* Returns the time in milliseconds. The clock keeps running while the machine is suspended, because
 * leases expire during that time too. */
uint64_t loop_now(void);
/* Converts the time `until`, which may be LOOP_NEVER, to a timeout for poll(2). */
[[nodiscard]] int loop_timeout(uint64_t until);
/* Adds `source` to the epoll set, to be polled for `events`. Returns 0 or a negative errno. */
[[nodiscard]] int loop_add(struct loop *loop, struct source *source, uint32_t events);
void loop_change(struct loop *loop, struct source *source, uint32_t events);
/* Both functions remove the source from the loop and set source->fd to -1, unless it is -1 already.
 * Only loop_close() closes the descriptor. */
void loop_remove(struct loop *loop, struct source *source);
void loop_close(struct loop *loop, struct source *source);
/* Makes the loop call woken() no later than `when`; 0 means as soon as possible. */
void loop_wake(struct loop *loop, uint64_t when);
/* Returns whether `when` has come. If not, makes the loop wake then. */
bool loop_is_due(struct loop *loop, uint64_t when, uint64_t now);
/* Between loop_begin_work() and loop_end_work(), loop_wake() does not set the timer, which saves a
 * system call. The caller must run loop_turn() afterwards, so that the scheduled work is done.
 * `next_turn` says how that turn looks for an event. */
void loop_begin_work(struct loop *loop);
void loop_end_work(struct loop *loop, enum loop_turn_start next_turn);
/* Waits for one event, for at most `milliseconds` (-1: no limit), and handles it. Returns 0 or a
 * negative errno. */
[[nodiscard]] int loop_turn(struct loop *loop, int milliseconds);
