/*
 * lanes: the serial queues of blocking work (see enum lane). Each has its own thread, which runs
 * all jobs that had gathered when they were handed over; so a flush carries everything that arrived
 * during the flush before it. The thread of a reader lane starts when it is first needed.
 *
 * All functions are called on the loop thread.
 *
 * Lanes do not use libuv's thread pool, because that pool moves jobs between threads, and makes
 * them share one lock.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "cluster/host.h"

/* Makes the lanes share one malloc arena. Call it before the process starts any thread. */
void lanes_share_memory(void);

/* The reader lanes mostly wait for the disk, so there are several for each CPU. */
enum { READER_LANES_MIN = 16, READER_LANES_MAX = 64, READER_LANES_PER_CPU = 4 };
unsigned lanes_count_readers(void);

struct lane_queue {
    struct lanes *lanes;
    uv_thread_t thread;
    bool low_priority;        /* a thread cannot raise it again, so it takes only such jobs */
    uv_sem_t work;            /* posted for each batch of jobs, and without one to end the thread */
    struct job *running;      /* the batch; NULL: the lane is idle */
    atomic_bool finished;     /* it has run, and its done() calls are due */
    struct job *waiting;      /* for the next batch */
    struct job **waiting_end; /* where the next job is linked to */
    /* uv_hrtime() at which the job that runs now was begun (or the work handed over, before the
     * first one); 0: none. Written by the lane. */
    _Atomic uint64_t since;
};

struct lanes {
    uv_async_t finished; /* keeps the loop alive only while a lane is busy */
    struct lane_queue queues[LANE_READERS + 2 * READER_LANES_MAX]; /* of either priority */
    size_t count;                                                  /* of those that have a thread */
};

/* `lanes` must stay where it is. */
void lanes_init(struct lanes *lanes, uv_loop_t *loop);
/* Call it before the first job is submitted. After a negative errno, submit none. */
int lanes_create_threads(struct lanes *lanes);
/* Ends the threads. The lanes must be idle. */
void lanes_close(struct lanes *lanes);
/* As struct host says of submit. */
void lanes_submit(struct lanes *lanes, enum lane lane, struct job *job);
/* Attempts the first job of each idle lane on this thread. Returns whether any has completed. */
bool lanes_attempt(struct lanes *lanes);
/* Hands the jobs that still wait to their threads. Call it before the loop sleeps. */
void lanes_start(struct lanes *lanes);
/* No lane has anything to do, and the done() of every job was called. Not to be asked in a done().
 */
bool lanes_idle(const struct lanes *lanes);
/* For how long (ns) the job has been running that runs longest; 0: none. */
uint64_t lanes_longest(struct lanes *lanes);
/* The same for one lane. */
uint64_t lanes_job_age(struct lanes *lanes, enum lane lane);
