/* A batch of reads, and the functions that run it on a lane. Private to read.c. */
#pragma once

#include "service/core/read.h"

enum batch_kind {
    BATCH_FIRST, /* new reads, on the state lane */
    BATCH_COLD,  /* reads that would have blocked the state lane, on a reader lane */
    BATCH_LONG,  /* a slice of one long read, on a reader lane */
};

/* The job holds the calls of its reads until it is done. */
struct read_batch {
    struct job job;
    struct reader_job reader_job;
    enum batch_kind kind;
    struct service *service; /* NULL once it is gone */
    struct list link;        /* in service->reads.batches */
    struct state *state;
    struct kv_access *access; /* the users and roles of `state` */
    int result;               /* the result of loading `access` */
    const struct authorizer *authorizer;
    uint64_t slice_work;
    struct kv_pin pin;      /* covers the revisions at which reads may start */
    uint64_t retained;      /* for kv_retain_from() */
    struct read *long_read; /* the read of a BATCH_LONG */
    size_t long_read_bytes; /* long_read->bytes before the slice */
    size_t attempted;       /* reads that were finished on the loop thread */
    size_t count;
    struct read reads[]; /* followed by the data of their readers */
};

/* These functions run a batch. A read that must move to the next batch_kind gets the result
 * -EAGAIN. */
void read_batch_run_first(struct job *job);
bool read_batch_attempt_first(struct job *job);
void read_batch_run_on_view(struct reader_job *job, struct state *view);
