#include "service/core/read_batch.h"

#include <errno.h>
#include <sys/param.h>

#include "base/memory.h"
#include "service/core/core.h"
#include "store/state/view.h"

enum {
    UNSLICED_SLICES_MAX = 4,  /* the work, in slices, of unsliced reads in one batch */
    FIRST_SLICE_SHARE = 64,   /* a new read gets at least 1/64 of a slice */
    ATTEMPT_SLICE_SHARE = 32, /* an attempt on the loop thread gets 1/32 of a slice */
    COLD_BYTES = 256 * 1024,
};

/* Many cold batches run at a time, so each is kept short and small. */
static const struct batch_limits {
    unsigned slice_share; /* the new reads together get this fraction of a slice */
    size_t bytes;         /* once the responses are this large, the other reads wait */
    size_t refuses_from;  /* see state_refuse_waiting() */
} limits[] = {
    [BATCH_FIRST] = {1, 16 * 1024 * 1024, STATE_WAIT_NEVER},
    [BATCH_COLD] = {8, COLD_BYTES, COLD_BYTES},
    [BATCH_LONG] = {.slice_share = 1},
};

static bool is_refused(const struct read_batch *batch, struct read *read) {
    const struct call *call = read->call;
    const struct reader *reader = call->handler->reader;
    _uninitialized_ struct failure failure;
    int r = reader->authorize ? reader->authorize(read, &failure)
                              : batch->authorizer->allows(read->access, &call->caller.asker,
                                                          call->handler, call->request, &failure);

    if (r != 0)
        read->refused = xmemdup(&failure, sizeof failure);
    return r != 0;
}

/* Pins the read's inner revision if it is readable now, so that it stays readable in later slices.
 * Otherwise the reader gets the error when it reaches that revision. */
static void accept_inner_revision(struct read *read) {
    struct kv_slice inner = read->slice;
    int r = kv_slice_rewind(&inner, read->call->read.inner_revision, false);

    if (r == -EAGAIN)
        read->result = r;
    if (r != 0)
        return;
    read->oldest = inner.revision;
    read->slice.pinned = true;
}

/* Authorizes the read and fixes its revision. Returns whether it can run. */
static bool start_read(const struct read_batch *batch, struct read *read,
                       const struct kv_slice *latest) {
    read->started = true;
    read->slice = *latest;
    read->current_revision = latest->revision;
    if (is_refused(batch, read))
        return false;
    read->slice.pinned = read->call->caller.holds_revision;
    if (read->call->read.revision > 0)
        read->result = kv_slice_rewind(&read->slice, read->call->read.revision, false);
    read->oldest = read->slice.revision;
    if (read->call->read.inner_revision > 0)
        accept_inner_revision(read);
    return read->result == 0 && read->call->handler->reader->step;
}

static bool resume_read(struct read *read, const struct kv_slice *latest) {
    read->slice.state = read->state;
    read->slice.latest = read->slice.revision == latest->revision;
    read->started = read->generation == kv_generation(read->state);
    read->result = KV_AGAIN;
    return read->started;
}

/* Runs one slice of a read, within a budget of `work`. Returns the unused part of the budget. */
static uint64_t run_slice(struct read_batch *batch, struct read *read,
                          const struct kv_slice *latest, uint64_t work) {
    read->state = batch->state;
    read->access = batch->access;
    read->result = batch->result;
    read->done = true;
    if (read->result != 0 ||
        !(read->started ? resume_read(read, latest) : start_read(batch, read, latest)))
        return work;
    read->slice.work = work;
    read->bytes = 0;
    read->result = read->call->handler->reader->step(read, &read->bytes);
    read->work += work - MIN(read->slice.work, work);
    if (read->result == KV_AGAIN)
        read->generation = kv_generation(read->state);
    return read->slice.work;
}

static void run_reads(struct read_batch *batch) {
    const struct batch_limits *limit = &limits[batch->kind];
    const struct kv_slice latest = kv_slice_latest(batch->state);
    uint64_t work = batch->slice_work / limit->slice_share;
    uint64_t least = batch->slice_work / FIRST_SLICE_SHARE + 1, unsliced = 0;
    size_t bytes = 0;

    if (!batch->access)
        batch->result = kv_get_access(batch->state, &batch->access);
    for (size_t i = batch->attempted; i < batch->count && bytes < limit->bytes; i++) {
        struct read *read = &batch->reads[i];

        state_refuse_waiting(batch->state, read->call->handler->reader->is_ordered
                                               ? STATE_WAIT_ALWAYS
                                               : limit->refuses_from);
        work = run_slice(batch, read, &latest, MAX(work, least));
        bytes += read->bytes;
        unsliced += read->unsliced_work;
        if (unsliced >= UNSLICED_SLICES_MAX * batch->slice_work)
            break;
    }
    state_refuse_waiting(batch->state, STATE_WAIT_ALWAYS);
    if (batch->long_read)
        run_slice(batch, batch->long_read, &latest, work);
}

void read_batch_run_first(struct job *job) {
    struct read_batch *batch = container_of(job, struct read_batch, job);

    kv_retain_from(batch->state, batch->retained);
    run_reads(batch);
}

/* Attempts the batch on the loop thread. The lane continues with the first unfinished read. */
bool read_batch_attempt_first(struct job *job) {
    struct read_batch *batch = container_of(job, struct read_batch, job);
    const struct kv_slice latest = kv_slice_latest(batch->state);

    state_begin_attempt(batch->state);
    kv_retain_from(batch->state, batch->retained);
    batch->result = kv_get_access(batch->state, &batch->access);
    for (; batch->result == 0 && batch->attempted < batch->count; batch->attempted++) {
        struct read *read = &batch->reads[batch->attempted];

        if (read->call->ended || !batch->service)
            break;
        run_slice(batch, read, &latest, batch->slice_work / ATTEMPT_SLICE_SHARE + 1);
        if (state_attempt_failed(batch->state)) {
            read_reset(read);
            read_prepare(read);
        }
        if (!read->done || read->result == KV_AGAIN)
            break;
    }
    return state_end_attempt(batch->state) && batch->attempted == batch->count;
}

void read_batch_run_on_view(struct reader_job *job, struct state *view) {
    struct read_batch *batch = container_of(job, struct read_batch, reader_job);

    batch->state = view;
    run_reads(batch);
}
