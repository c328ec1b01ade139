#include "service/core/read.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/defect.h"
#include "base/memory.h"
#include "proto/reason.h"
#include "service/core/core.h"
#include "service/core/read_index.h"
#include "service/core/route.h"

enum {
    READ_BATCH_MAX = 1024,                   /* reads in one job */
    READ_BATCH_BYTES_MAX = 16 * 1024 * 1024, /* of answers of one job; then the rest has to wait */
    UNSLICED_SLICES_MAX = 4, /* the same for the work of readers that have no slices */
    FIRST_SLICE_SHARE = 64,                  /* a new read gets at least this fraction of a slice */
};

static void leave_ready(struct call *call) {
    rotation_remove(&call->tenant->reads, &call->link);
}

static const struct phase phase_read_ready = {
    .name = "waiting for the state lane",
    .leave = leave_ready,
};
static const struct phase phase_reading = {.name = "reading"};

/* A job. What it reads stays in the calls, which it holds. */
struct read_batch {
    struct job job;
    struct service *service; /* NULL once it is gone */
    struct state *state;
    struct kv_access *access; /* of that state */
    int result;               /* of reading them */
    const struct authorizer *authorizer;
    uint64_t slice_work;
    struct kv_pin pin;      /* covers the revisions at which reads may start */
    uint64_t retained;      /* for kv_retain_from() */
    struct read *long_read; /* gets one slice after the others; may be NULL */
    size_t count;
    struct read reads[]; /* followed by the data of their readers */
};

static bool is_refused(const struct read_batch *batch, struct read *read) {
    const struct call *call = read->call;
    const struct reader *reader = call->handler->reader;
    struct failure failure;
    int r = reader->authorize ? reader->authorize(read, &failure)
                              : batch->authorizer->allows(read->access, &call->asker, call->handler,
                                                          call->request, &failure);

    if (r != 0)
        read->refused = xmemdup(&failure, sizeof failure);
    return r != 0;
}

/* A revision that is readable now stays so in later slices. Otherwise the reader meets the error,
 * if it gets there. */
static void accept_inner_revision(struct read *read) {
    struct kv_slice inner = read->slice;

    if (kv_slice_rewind(&inner, read->call->inner_revision, false) != 0)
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
    read->slice.pinned = read->call->holds_revision;
    if (read->call->revision > 0)
        read->result = kv_slice_rewind(&read->slice, read->call->revision, false);
    read->oldest = read->slice.revision;
    if (read->call->inner_revision > 0)
        accept_inner_revision(read);
    return read->result == 0 && read->call->handler->reader->step;
}

static bool resume_read(struct read *read, const struct kv_slice *latest) {
    read->slice.latest = read->slice.revision == latest->revision || DEFECT(SLICE_READS_LATEST);
    read->started = read->generation == kv_generation(read->state);
    read->result = KV_AGAIN;
    return read->started;
}

/* Returns the work that is left. */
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
    if (read->result == KV_AGAIN)
        read->generation = kv_generation(read->state);
    return read->slice.work;
}

/* On the state lane. The new reads share one slice. */
static void run_batch(struct job *job) {
    struct read_batch *batch = container_of(job, struct read_batch, job);
    const struct kv_slice latest = kv_slice_latest(batch->state);
    uint64_t work = batch->slice_work, least = work / FIRST_SLICE_SHARE + 1;
    uint64_t unsliced = 0;
    size_t bytes = 0;

    kv_retain_from(batch->state, batch->retained);
    batch->result = kv_get_access(batch->state, &batch->access);
    for (size_t i = 0; i < batch->count && bytes < READ_BATCH_BYTES_MAX; i++) {
        work = run_slice(batch, &batch->reads[i], &latest, MAX(work, least));
        bytes += batch->reads[i].bytes;
        unsliced += batch->reads[i].unsliced_work;
        if (unsliced >= UNSLICED_SLICES_MAX * batch->slice_work)
            break;
    }
    if (batch->long_read)
        run_slice(batch, batch->long_read, &latest, batch->slice_work);
}

/* Without space to make room in its cache the state can be read again later. Otherwise its disk
 * fails, or what is on it is damaged: others serve better. */
static void answer_unreadable(struct call *call, int error) {
    struct service *service = call->service;

    if (call->read_index > 0 && read_can_be_left_to_leader(call))
        read_leave_to_leader(call);
    else if (error == -ENOSPC)
        call_fail_with(call, ERROR_NO_SPACE,
                       "The state of member %s could not be read: its disk is full.",
                       service->identity->name);
    else if (error == -ENODATA)
        call_fail_with(call, ERROR_INTERNAL,
                       "Member %s cannot read this part of its history: a file is damaged.",
                       service->identity->name);
    else
        call_fail_with(call, ERROR_INTERNAL, "The state of member %s could not be read: %s.",
                       service->identity->name, strerror(-error));
    if (error != -ENOSPC)
        service->node->state_failed(service->node->data, error);
}

void read_fail_revision(struct call *call, int result, uint64_t revision, uint64_t latest) {
    char subject[48] = "A requested revision";
    struct failure failure;

    if (revision > 0)
        snprintf(subject, sizeof subject, "Revision %llu", (unsigned long long)revision);
    if (result == ERROR_COMPACTED)
        failure_set(
            &failure, ERROR_COMPACTED,
            "%s has been compacted. \"raftkvctl status\" shows how far back the history reaches.",
            subject);
    else
        failure_set_reason(&failure, ERROR_INVALID_ARGUMENT, REASON(FUTURE_REVISION),
                           "%s is in the future; the latest revision is %llu.", subject,
                           (unsigned long long)latest);
    call_fail(call, &failure);
}

static void answer_read(struct call *call, struct read *read) {
    call->phase = &phase_routing;
    if (read->result < 0)
        answer_unreadable(call, read->result);
    else if (read->refused)
        call->service->authorizer->refuse(call, read->refused);
    else if (read->result == ERROR_COMPACTED || read->result == KV_FUTURE_REVISION)
        read_fail_revision(call, read->result, call->revision, read->current_revision);
    else
        call->handler->reader->answer(read);
}

/* What did not fit into the batch goes before everything that came later. */
static void requeue_rest(struct read_batch *batch) {
    struct list rest;

    list_init(&rest);
    for (size_t i = 0; i < batch->count; i++) {
        struct call *call = batch->reads[i].call;

        if (batch->reads[i].done || call->ended || (call->flow && flow_control_delays(call)))
            continue;
        call->phase = &phase_read_ready;
        list_append(&rest, &call->link);
    }
    while (!list_empty(&rest)) {
        struct call *call = container_of(rest.previous, struct call, link);

        list_remove(&call->link);
        rotation_put_back(&batch->service->reads_ready, &call->tenant->reads, &call->link);
    }
}

static void keep_unfinished(struct service *service, struct read *read, bool first) {
    if (!read || read->result != KV_AGAIN)
        return;
    long_reads_add(&service->long_reads, read, first);
    read->call = NULL;
}

static void finish_read(struct read *read) {
    if (!read || !read->call)
        return;
    if (read->done && !read->call->ended)
        answer_read(read->call, read);
    read_release(read);
}

static void batch_done(struct job *job) {
    struct read_batch *batch = container_of(job, struct read_batch, job);
    struct service *service = batch->service;

    if (service) {
        service->read_batch = NULL;
        requeue_rest(batch);
        keep_unfinished(service, batch->long_read, false);
        for (size_t i = 0; i < batch->count; i++)
            keep_unfinished(service, &batch->reads[i], true);
        read_submit(service); /* the lane goes on while this thread answers */
    }
    for (size_t i = 0; i < batch->count; i++)
        finish_read(&batch->reads[i]);
    finish_read(batch->long_read);
    kv_pin_release(&batch->pin);
    free(batch->long_read);
    kv_access_unref(batch->access);
    free(batch);
}

/* Rounded up, so that the data of the next reader is aligned. */
static size_t data_size(const struct call *call) {
    return (call->handler->reader->size + sizeof(uint64_t) - 1) & ~(sizeof(uint64_t) - 1);
}

static void prepare(struct read *read) {
    if (read->call->handler->reader->prepare)
        read->call->handler->reader->prepare(read);
}

static struct read *next_long_read(struct service *service) {
    struct read *read;

    while ((read = long_reads_next(&service->long_reads)) && !read->started) {
        if (!read->call->flow || !flow_control_delays(read->call)) {
            prepare(read);
            break;
        }
        read_release(read);
        free(read);
    }
    return read;
}

static uint64_t lower_to_call(uint64_t revision, const struct call *call) {
    uint64_t named = call->revision ?: call->inner_revision;

    if (named == 0 || named >= revision || pinning_is_compacted(call->service, named))
        return revision;
    return named;
}

/* A read that continues gets its own pin when the job completes. Entries may be applied earlier. */
static void pin_batch(struct service *service, struct read_batch *batch) {
    uint64_t revision = MAX(service->seen.applied_index, 1);

    for (size_t i = 0; i < batch->count; i++)
        revision = lower_to_call(revision, batch->reads[i].call);
    if (batch->long_read)
        revision = lower_to_call(revision, batch->long_read->call);
    kv_pin_set(&service->pinning.pins, &batch->pin, revision, KV_PIN_UNLIMITED);
    batch->retained = service_take_oldest_pin(service);
}

void read_submit(struct service *service) {
    struct read_batch *batch;
    struct list taken, *element;
    size_t count = 0, size = 0;
    struct read *long_read;
    char *data;

    if (service->read_batch)
        return;
    long_read = next_long_read(service);
    if (!long_read && list_empty(&service->reads_ready))
        return;
    list_init(&taken);
    while (count < READ_BATCH_MAX && (element = rotation_take(&service->reads_ready))) {
        list_append(&taken, element);
        size += data_size(container_of(element, struct call, link));
        count++;
    }
    batch = xcalloc(1, sizeof *batch + count * sizeof *batch->reads + size);
    data = (char *)&batch->reads[count];
    batch->job = (struct job){.run = run_batch, .done = batch_done};
    batch->service = service;
    batch->state = service->state;
    batch->authorizer = service->authorizer;
    batch->count = count;
    batch->slice_work = service->long_reads.slice_work;
    batch->long_read = long_read;
    for (size_t i = 0; i < count; i++) {
        struct call *call = container_of(list_pop(&taken), struct call, link);

        call->phase = &phase_reading;
        call_hold(call);
        batch->reads[i].call = call;
        batch->reads[i].data = data;
        data += data_size(call);
        prepare(&batch->reads[i]);
    }
    pin_batch(service, batch);
    service->read_batch = batch;
    service->host->submit(service->host, LANE_STATE, &batch->job);
}

void read_deinit(struct service *service) {
    long_reads_deinit(&service->long_reads);
    if (service->read_batch)
        service->read_batch->service = NULL;
    service->read_batch = NULL;
}

static void expire_behind(struct call *call) {
    call_fail_with(call, ERROR_TIMEOUT,
                   "This node did not reach the requested revision within %llu ms; it is at %llu.",
                   (unsigned long long)call_time_allowed(call),
                   (unsigned long long)call->service->seen.applied_index);
}

static const struct phase phase_behind = {
    .name = "waiting for a revision",
    .expire = expire_behind,
};

/* Waits until this node has applied the revision that the read wants at least. */
static void wait_behind(struct call *call) {
    /* That may take an hour, in which the reservation would hold up the reads of others. */
    if (call->reserved > 0) {
        flow_control_release_flow(call);
        flow_control_release_node(call);
    }
    call->phase = &phase_behind;
    list_append(&call->service->behind, &call->link);
}

void read_enqueue(struct call *call) {
    uint64_t wanted = call->min_revision;
    struct member_view view;

    if (wanted > 0) {
        member_get_view(call->service->member, &view);
        if (wanted > view.applied_index) {
            wait_behind(call);
            return;
        }
    }
    call->phase = &phase_read_ready;
    rotation_add(&call->service->reads_ready, &tenant_of_call(call)->reads, &call->link);
}

void read_wake_behind(struct service *service) {
    struct list *element = service->behind.next;

    while (element != &service->behind) {
        struct call *call = container_of(element, struct call, link);

        element = element->next;
        if (call->min_revision > service->seen.applied_index ||
            !roles_known_for(service, &call->asker))
            continue;
        list_remove(&call->link);
        read_enqueue(call);
    }
    read_submit(service);
}

void call_read(struct call *call) {
    if (call->doubted)
        call_execute_doubted(call);
    else if (call->handler->confirmed)
        call->handler->confirmed(call);
    else
        read_enqueue(call);
}

void read_start(struct call *call, bool stale, uint64_t min_revision) {
    struct service *service = call->service;
    struct member_view view;
    struct failure failure;

    call->min_revision = min_revision;
    if (!stale || call->needs_leader) {
        read_index_wait(call);
        return;
    }
    member_get_view(service->member, &view);
    if (!view.readable) {
        service_explain_unreadable(service, "Use a linearizable read, or try another member.",
                                   &failure);
        call_fail(call, &failure);
    } else if (view.stalled) {
        service_explain_avoided_state(service, &view, &failure);
        call_fail(call, &failure);
    } else if (service_avoids_own_state(&view) && !(call->kind->flags & REQUEST_PINNED)) {
        call->needs_leader = true;
        route_call(call);
    } else {
        read_enqueue(call);
        read_submit(service);
    }
}

void read_refuse_queued(struct service *service) {
    struct list reads, *each;
    struct failure failure;

    list_init(&reads);
    for (each = service->calls.next; each != &service->calls; each = each->next) {
        struct call *call = container_of(each, struct call, all);

        if (call->phase != &phase_read_ready && call->phase != &phase_reading &&
            call->phase != &phase_behind)
            continue;
        if (call->phase->leave)
            call->phase->leave(call);
        call->phase = &phase_routing;
        list_remove(&call->link);
        list_append(&reads, &call->link);
    }
    service_explain_avoided_state(service, &service->seen, &failure);
    while ((each = list_pop(&reads)))
        call_fail(container_of(each, struct call, link), &failure);
}

bool read_needs_catching_up(struct call *call, uint64_t revision) {
    struct member_view view;

    if (call->needs_leader)
        return false;
    member_get_view(call->service->member, &view);
    if (revision <= view.applied_index)
        return false;
    call->needs_leader = true;
    route_call(call);
    return true;
}

void read_start_at(struct call *call, bool stale, uint64_t min_revision, uint64_t revision) {
    call->revision = revision;
    if (revision <= min_revision || !read_needs_catching_up(call, revision))
        read_start(call, stale, min_revision);
}
