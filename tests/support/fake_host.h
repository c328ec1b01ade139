/*
 * fake_host: the host (cluster/host.h) of unit tests, fuzz targets and the simulator. Time passes
 * only when the owner moves the clock, and jobs run only when the owner runs them.
 *
 * It has no network: an owner whose code sends messages sets base.send, base.identify and
 * base.announce after fake_host_init(). The owner may replace any other function in the same way.
 */
#pragma once

#include "cluster/host.h"
#include "base/memory.h"

/* The wall clock, in milliseconds since the epoch, when the clock is 0. */
#define FAKE_HOST_EPOCH INT64_C(1800000000000)

/* Sets of lanes, for fake_host_init(). */
#define LANE_BIT(lane) (1u << (lane))
enum { NO_LANES = 0, ALL_LANES = LANE_BIT(LANE_COUNT) - 1 };

struct fake_lane {
    struct job *first, *last; /* queued */
    struct job *running;      /* taken from the queue, and not done yet */
    bool held;                /* tells the owner's scheduler not to start a job */
};

struct fake_host {
    struct host base;
    const uint64_t *clock;    /* ms; belongs to the owner, and hosts may share it */
    uint64_t clock_ahead;     /* ms; added to the monotonic time of this host */
    int64_t wall_clock_error; /* ms */
    int64_t clock_gain;       /* ms; the result of host.clock_gain() */
    uint64_t wake_time;       /* the time passed to the last wake_at(); UINT64_MAX: none */
    uint64_t *random;         /* the generator's state; belongs to the owner, like `clock` */
    unsigned allowed_lanes;
    struct fake_lane lanes[LANE_COUNT];
    size_t backlog;         /* the backlog that every link reports */
    bool unlinked;          /* all links are down */
    unsigned fatal;         /* calls of fatal() */
    char fatal_reason[512]; /* the reason of the first fatal() */
};

/* `clock` and `random` may be NULL if the functions that use them are replaced or never called. A
 * job for a lane outside `allowed_lanes` ends the process. */
void fake_host_init(struct fake_host *fake, const uint64_t *clock, uint64_t *random,
                    unsigned allowed_lanes);

static inline struct fake_host *fake_host_of(struct host *host) {
    return container_of(host, struct fake_host, base);
}

/* The default functions, for replacements that extend them. */
void fake_host_submit(struct host *host, enum lane number, struct job *job);
void fake_host_fatal(struct host *host, const char *reason);

static inline void fake_lane_add(struct fake_lane *lane, struct job *job) {
    job->next = NULL;
    if (lane->first)
        lane->last->next = job;
    else
        lane->first = job;
    lane->last = job;
}

/* Makes the first queued job the running one, without calling it. Returns NULL if no job is queued
 * or one is running. This function and the next two are inline because tests/cost counts its
 * instructions. */
static inline struct job *fake_lane_take(struct fake_lane *lane) {
    if (!lane->first || lane->running)
        return NULL;
    lane->running = lane->first;
    lane->first = lane->first->next;
    return lane->running;
}

/* Takes the first queued job and calls its run(). Returns whether there was a job. */
static inline bool fake_lane_run(struct fake_lane *lane) {
    struct job *job = fake_lane_take(lane);

    if (job)
        job->run(job);
    return job;
}

/* Calls done() of the running job. Returns whether there was one. */
static inline bool fake_lane_finish(struct fake_lane *lane) {
    struct job *job = TAKE(lane->running);

    if (job)
        job->done(job);
    return job;
}

/* Completes the jobs that are queued now, lane by lane. Returns their number. */
size_t fake_host_run_queued(struct fake_host *fake);
/* Completes jobs, also on held lanes, until none is left. Returns whether there were any. */
bool fake_host_drain(struct fake_host *fake);
