/*
 * library: libraftkv, the client library in C. raftkv.h is what programs see; the rest is hidden,
 * and raftkv-bench links it as it is. It never prints, ends no process but for want of memory, and
 * has no state of its own outside of its clients. May use base, proto and tls.
 *
 * loop: one epoll with a timer in it. Its descriptor is what the caller polls, so that time that
 * has passed is an event like any other.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A descriptor that is waited for. */
struct source {
    int fd;
    void (*ready)(struct source *source, uint32_t events); /* of epoll */
};

#define LOOP_NEVER UINT64_MAX

struct loop {
    int epoll;
    int timer;
    uint64_t wake;     /* when time is an event; loop_now() */
    uint64_t armed;    /* what the timer is set to */
    bool turning;      /* within loop_turn(): the timer is set at its end */
    unsigned expected; /* turns in a row without asking the kernel */
    /* Takes what has probably come, without asking the kernel whether anything has. False: nothing
     * had. */
    bool (*expect)(struct loop *loop);
    void (*woken)(struct loop *loop);  /* the time has come; `wake` is LOOP_NEVER again */
    void (*turned)(struct loop *loop); /* at the end of each turn */
};

/* Returns 0 or a negative errno. */
int loop_init(struct loop *loop);
/* Afterwards, removing sources and setting the timer have no effect in the kernel. */
void loop_deinit(struct loop *loop);
/* Milliseconds, which pass while the machine is suspended, too, as they do for leases. */
uint64_t loop_now(void);
/* The timeout for poll(2) to wait until this time, which may be LOOP_NEVER. */
int loop_timeout(uint64_t until);
/* Returns 0 or a negative errno. */
int loop_add(struct loop *loop, struct source *source, uint32_t events);
void loop_change(struct loop *loop, struct source *source, uint32_t events);
/* Both make the descriptor -1, and do nothing when it is. The first one leaves it open. */
void loop_remove(struct loop *loop, struct source *source);
void loop_close(struct loop *loop, struct source *source);
/* Has woken() called at this time, or before. 0: as soon as possible. */
void loop_wake(struct loop *loop, uint64_t when);
/* Waits up to so long (-1: without a limit) for one event, and has it taken. Returns 0 or a
 * negative errno. */
int loop_turn(struct loop *loop, int milliseconds);
