/* Executes reads of the state. They start on the state lane, many in one job. Those that need the
 * disk or further slices move to the reader lanes (docs/internals/load.md). */
#pragma once

#include "service/core/call.h"

struct read {
    struct call *call;             /* on the lane, only its request and its asker may be used */
    struct state *state;           /* the state or a view of it; may differ in each slice */
    struct kv_access *access;      /* the users and roles of `state` */
    _Alignas(uint64_t) void *data; /* reader->size bytes for the reader; they start as zero */
    int result;                    /* of step() */
    bool done;                     /* false: the batch was full before its turn */
    struct failure *refused;       /* why the caller may not read this; NULL: allowed */
    /* The slice's revision is fixed, and stays readable until the read ends. */
    struct kv_slice slice;
    uint64_t current_revision; /* the applied index at the first slice */
    uint64_t unsliced_work;    /* a step() that cannot stop early adds its work here */

    /* Private to the core: */
    bool started;
    uint64_t generation;   /* kv_generation() at the first slice */
    uint64_t view_number;  /* of the last slice; see struct reader_job */
    uint64_t oldest;       /* the oldest revision that the read may go back to */
    struct kv_pin pin;     /* of a long read */
    uint64_t work;         /* of all slices so far */
    uint64_t counted_work; /* the part of the work that is already in call->cost */
    /* NULL if the read has not been admitted yet, or needs no admission. */
    struct admitted_read *admission;
    size_t bytes;
    struct list link;
};

struct reads {
    struct list ready; /* a rotation of the reads for the state lane */
    struct list cold;  /* a rotation of the reads for the reader lanes */
    size_t cold_count;
    struct list batches; /* in flight */
    bool has_first_batch;
    unsigned cold_batches;
    size_t ahead_bytes; /* see stream_reserve_ahead() */
};

/* How one kind of request reads the state. Only answer() is required. */
struct reader {
    size_t size;
    /* The answer must keep its order among applied entries, so the read stays on the state lane. */
    bool is_ordered;
    /* Prepares the read on the loop thread, before the job is submitted. */
    void (*prepare)(struct read *read);
    /* On the lane: replaces the usual authorization of the request. */
    int (*authorize)(const struct read *read, struct failure *failure);
    /* On the lane: reads, and adds the size of the result to *bytes. Returns 0, a positive error
     * code for answer(), or a negative errno. The core itself handles an errno, ERROR_COMPACTED and
     * KV_FUTURE_REVISION.
     *
     * KV_AGAIN requests another slice; `data` may be moved before that slice runs. Each slice adds
     * the size of all that the read holds to *bytes. The core may restart a read: it calls
     * release(), zeroes `data` and calls prepare() again. That can happen to free memory, after
     * -EAGAIN, or after a state transfer. */
    int (*step)(struct read *read, size_t *bytes);
    /* Answers the call, on the loop thread. Not called if the call has ended or was refused. */
    void (*answer)(struct read *read);
    /* Frees what `data` points to. Always called, even if step() was not. */
    void (*release)(struct read *read);
};

/* Runs the handler's reader once `min_revision` is applied. Unless `stale` is set, it also waits
 * until the read index is applied. */
void read_start(struct call *call, bool stale, uint64_t min_revision);
/* Like read_start(), but reads at `revision`; 0 is the latest. If that revision is compacted or in
 * the future, the core answers with the error. */
void read_start_at(struct call *call, bool stale, uint64_t min_revision, uint64_t revision);
/* If a stale read names a revision that this node has not applied, routes the call again as a
 * linearizable read and returns true. Only the leader can tell whether the revision exists. */
bool read_needs_catching_up(struct call *call, uint64_t revision);
/* Answers with ERROR_COMPACTED or KV_FUTURE_REVISION. `revision` is 0 if it is not known. */
void read_fail_revision(struct call *call, int result, uint64_t revision, uint64_t latest);
/* Continues a call whose read index is applied. Follow it with read_submit(). */
void call_read(struct call *call);
/* Queues the handler's reader without waiting for a read index. Follow it with read_submit(). */
void read_enqueue(struct call *call);
/* Submits the queued reads, as far as the lanes can take them. */
void read_submit(struct service *service);
/* Continues the reads whose minimum revision is now applied. */
void read_wake_behind(struct service *service);
/* Call it when the node has stalled. Fails the reads that wait for the node's state, so that their
 * clients try another node. */
void read_refuse_queued(struct service *service);
void read_init(struct service *service, uint32_t slice_work);
void read_deinit(struct service *service);
