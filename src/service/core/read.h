/* Runs reads of the state, many in one job on the state lane. */
#pragma once

#include "service/core/call.h"

struct read {
    struct call *call; /* on the lane, only its request and its asker may be used */
    struct state *state;
    struct kv_access *access;      /* the users and roles of that state */
    _Alignas(uint64_t) void *data; /* reader->size bytes for the reader; they start as zero */
    int result;                    /* of run() */
    bool done;                     /* false: the batch was full before its turn */
    struct failure *refused;       /* why the caller may not read this; NULL: allowed */
};

/* How one kind of request reads the state. Only answer() is required. */
struct reader {
    size_t size;
    /* On the loop thread, before the job is submitted. */
    void (*prepare)(struct read *read);
    /* On the lane: replaces the usual authorization of the request. */
    int (*authorize)(const struct read *read, struct failure *failure);
    /* On the lane: reads, and adds the size of the result to *bytes. Returns 0, a positive error
     * code for answer(), or a negative errno, which the core handles. */
    int (*run)(struct read *read, size_t *bytes);
    /* On the loop thread, unless the call has ended or was refused. */
    void (*answer)(struct read *read);
    /* Frees what `data` points to. Always called, even if run() was not. */
    void (*release)(struct read *read);
};

/* Runs the handler's reader once min_revision is applied and, unless stale, the read index too. */
void read_start(struct call *call, bool stale, uint64_t min_revision);
/* Continues a call whose read index is applied. Follow it with read_submit(). */
void call_read(struct call *call);
/* Submits the queued reads, unless a job is in flight. */
void read_submit(struct service *service);
/* Continues the reads whose minimum revision is now applied. */
void read_wake_behind(struct service *service);
void read_deinit(struct service *service);
