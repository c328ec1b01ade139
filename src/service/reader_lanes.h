/*
 * reader_lanes: runs jobs that may wait for the disk on views of the state, several at a time
 * (docs/internals/backpressure.md). On the loop thread. A job holds a view only while it runs.
 */
#pragma once

#include "base/host.h"
#include "base/list.h"

struct state;
struct reader_lanes;

/* Embed it, and set the first group of members. */
struct reader_job {
    /* On a reader lane. The view is the job's alone, and is closed afterwards. */
    void (*run)(struct reader_job *job, struct state *view);
    /* On the loop thread. It may free the job, or submit it again. */
    void (*done)(struct reader_job *job);
    bool is_bulk;      /* bulk jobs together get only a share of the lanes */
    bool has_own_view; /* run() gets NULL */
    /* With 0, the view is opened after the submission, in the order of the state lane, and its
     * number is stored here. A job that continues another may keep that number. It then gets a view
     * that is at least as new, usually without waiting. */
    uint64_t view_number;

    struct job job;
    struct reader_lanes *lanes;
    struct list link;
    struct state *view;
    uint64_t flushes; /* of the view */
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
