/*
 * reader_lanes: runs several read jobs at a time, each on a view of the state. The jobs may wait
 * for the disk (docs/internals/load.md). A job holds a view only while it runs. Call these
 * functions on the loop thread.
 */
#pragma once

#include "cluster/host.h"
#include "base/list.h"

struct state;
struct reader_lanes;

/* Embed this in your own structure, and set the members up to `view_number`. */
struct reader_job {
    /* Called on a reader lane. No other job uses the view, which is closed afterwards. */
    void (*run)(struct reader_job *job, struct state *view);
    /* Called on the loop thread. It may free the job, or submit it again. */
    void (*done)(struct reader_job *job);
    bool is_bulk;      /* bulk jobs together get only a share of the lanes */
    bool has_own_view; /* the job brings its own view, so run() gets NULL */
    /* If this is 0, the job gets a view that the state lane opens after the submission, in order
     * with its other work. The view's number is then stored here. A job that continues an earlier
     * job may keep that number. It then gets a view that is at least as new, usually without
     * waiting. */
    uint64_t view_number;

    struct job job;
    struct reader_lanes *lanes;
    struct list link;
    struct state *view;
    uint64_t flushes; /* state_flushes() of the view */
    bool has_run;
};

struct reader_lanes *reader_lanes_new(struct host *host, struct state *state);
/* All jobs must be done. Takes NULL; returns NULL. */
struct reader_lanes *reader_lanes_free(struct reader_lanes *lanes);

void reader_lanes_submit(struct reader_lanes *lanes, struct reader_job *job);

struct reader_lanes_load {
    unsigned lanes;      /* the most jobs that run at a time */
    unsigned bulk_lanes; /* the most bulk jobs that run at a time */
    size_t running, waiting;
    uint64_t jobs; /* the number of jobs that have run */
};
const struct reader_lanes_load *reader_lanes_load(const struct reader_lanes *lanes);
