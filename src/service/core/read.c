#include "service/core/read.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/memory.h"
#include "proto/reason.h"
#include "service/core/core.h"
#include "service/core/read_batch.h"
#include "service/core/read_index.h"
#include "service/core/route.h"

enum {
    READ_BATCH_MAX = 1024, /* reads in one job on the state lane */
    ATTEMPT_BATCH_MAX = 8, /* the same on the loop thread */
    COLD_BATCH_MAX = 8,    /* the same on a reader lane */
    /* Those that wait for a lane share the next view. Further reads wait by tenant. */
    COLD_BATCHES_PER_LANE = 2,
    /* A read needs no admission for this fraction of a slice. While others wait for theirs, it gets
     * no more than that, because the work is lost if it has to wait too. */
    SMALL_READ_SHARE = 4,
};

static void leave_ready(struct call *call) {
    rotation_remove(&call->tenant->reads, &call->link);
}

static void leave_cold(struct call *call) {
    rotation_remove(&call->tenant->cold_reads, &call->link);
    call->service->reads.cold_count--;
}

static const struct phase phase_read_ready = {
    .name = "waiting for the state lane",
    .leave = leave_ready,
};
static const struct phase phase_cold = {.name = "waiting for a reader lane", .leave = leave_cold};
static const struct phase phase_reading = {.name = "reading"};

/* ---- finishing a batch ---- */

/* Without space to make room in its cache the state can be read again later. Otherwise its disk
 * fails, or what is on it is damaged: others serve better. */
static void answer_unreadable(struct call *call, int error) {
    struct service *service = call->service;

    if (call->read_index.index > 0 && read_can_be_left_to_leader(call))
        read_leave_to_leader(call);
    else if (error == -ENOSPC)
        call_fail_with(call, ERROR_NO_SPACE,
                       "The state of member %s could not be read: its disk is full.",
                       service->identity->name);
    else if (error == -ENODATA)
        call_fail_with(call, ERROR_INTERNAL,
                       "Member %s cannot read this part of its history: a file is damaged.",
                       service->identity->name);
    else if (member_configuration(service->member)->count > 1)
        call_fail_with(call, ERROR_UNAVAILABLE,
                       "The state of member %s could not be read: %s. Use another member.",
                       service->identity->name, strerror(-error));
    else
        call_fail_with(call, ERROR_INTERNAL, "The state of member %s could not be read: %s.",
                       service->identity->name, strerror(-error));
    if (error != -ENOSPC)
        service->node->read_failed(service->node->data, error);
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
    call->cost.read_bytes += read->bytes;
    if (read->result < 0)
        answer_unreadable(call, read->result);
    else if (read->refused)
        call->service->authorizer->refuse(call, read->refused);
    else if (read->result == ERROR_COMPACTED || read->result == KV_FUTURE_REVISION)
        read_fail_revision(call, read->result, call->read.revision, read->current_revision);
    else
        call->handler->reader->answer(read);
}

static bool can_be_requeued(struct call *call) {
    return !call->ended && !(call->caller.flow && flow_control_delays(call));
}

/* What did not fit into the batch goes before everything that came later. */
static void requeue_rest(struct read_batch *batch) {
    struct reads *reads = &batch->service->reads;
    struct list rest;

    list_init(&rest);
    for (size_t i = 0; i < batch->count; i++)
        if (!batch->reads[i].done && can_be_requeued(batch->reads[i].call))
            list_append(&rest, &batch->reads[i].call->link);
    while (!list_empty(&rest)) {
        struct call *call = container_of(rest.previous, struct call, link);

        list_remove(&call->link);
        if (batch->kind == BATCH_FIRST) {
            call->phase = &phase_read_ready;
            rotation_put_back(&reads->ready, &call->tenant->reads, &call->link);
        } else {
            call->phase = &phase_cold;
            rotation_put_back(&reads->cold, &call->tenant->cold_reads, &call->link);
            reads->cold_count++;
        }
    }
}

static void make_cold(struct reads *reads, struct read *read) {
    struct call *call = read->call;

    read->done = false;
    if (!can_be_requeued(call))
        return;
    call->phase = &phase_cold;
    rotation_add(&reads->cold, &call->tenant->cold_reads, &call->link);
    reads->cold_count++;
}

static bool needs_admission(const struct read *read) {
    /* These continue a response that is in flight, or belong to a write. */
    return !read->admission && !read->call->caller.holds_revision && !read->call->writes;
}

/* Returns false if the read has to give up its slices, and wait. */
static bool may_continue(struct service *service, struct read *read) {
    if (!needs_admission(read) || read->call->ended ||
        read->work < service->long_reads.slice_work / SMALL_READ_SHARE)
        return true;
    read->admission = read_queue_try_admit(service);
    return read->admission;
}

/* After each slice, because the caller may give up before the last. */
static void count_work(struct read *read) {
    uint64_t work = read->work + read->unsliced_work;

    read->call->cost.work += work - read->counted_work;
    read->counted_work = work;
}

/* A read that could not wait for the disk starts again on a lane of the next kind. */
static void keep_unfinished(struct read_batch *batch, struct read *read) {
    struct service *service = batch->service;

    count_work(read);
    if (read->result == -EAGAIN && batch->kind == BATCH_FIRST) {
        make_cold(&service->reads, read);
    } else if (read->result == KV_AGAIN && !may_continue(service, read)) {
        read->done = false;
        read_queue_add(read->call);
    } else if (read->result == -EAGAIN || read->result == KV_AGAIN) {
        read->started &= read->result == KV_AGAIN;
        read->view_number = batch->reader_job.view_number;
        long_reads_add(&service->long_reads, read, batch->kind != BATCH_LONG);
        read->call = NULL;
    }
}

static void finish_read(struct read *read) {
    if (!read || !read->call)
        return;
    if (read->done && !read->call->ended)
        answer_read(read->call, read);
    read_release(read);
}

static void finish_batch(struct read_batch *batch) {
    struct service *service = batch->service;

    if (service) {
        list_remove(&batch->link);
        service->reads.has_first_batch &= batch->kind != BATCH_FIRST;
        service->reads.cold_batches -= batch->kind == BATCH_COLD;
        requeue_rest(batch);
        if (batch->long_read) {
            long_reads_end_slice(&service->long_reads, batch->long_read, batch->long_read_bytes);
            keep_unfinished(batch, batch->long_read);
        }
        for (size_t i = 0; i < batch->count; i++)
            keep_unfinished(batch, &batch->reads[i]);
        read_submit(service); /* the lanes go on while this thread answers */
    }
    for (size_t i = 0; i < batch->count; i++)
        finish_read(&batch->reads[i]);
    finish_read(batch->long_read);
    if (service && !read_queue_is_empty(&service->read_queue))
        read_submit(service); /* an admission may have ended */
    kv_pin_release(&batch->pin);
    free(batch->long_read);
    kv_access_unref(batch->access);
    free(batch);
}

static void first_batch_done(struct job *job) {
    finish_batch(container_of(job, struct read_batch, job));
}

static void reader_batch_done(struct reader_job *job) {
    finish_batch(container_of(job, struct read_batch, reader_job));
}

/* ---- submitting a batch ---- */

/* Rounded up, so that the data of the next reader is aligned. */
static size_t data_size(const struct call *call) {
    return (call->handler->reader->size + sizeof(uint64_t) - 1) & ~(sizeof(uint64_t) - 1);
}

static struct read *next_long_read(struct service *service) {
    struct read *read;

    while ((read = long_reads_next(&service->long_reads)) && !read->started) {
        if (!read->call->caller.flow || !flow_control_delays(read->call)) {
            read_prepare(read);
            break;
        }
        long_reads_end_slice(&service->long_reads, read, read->bytes);
        read_release(read);
        free(read);
    }
    return read;
}

static uint64_t lower_to_call(uint64_t revision, const struct call *call) {
    uint64_t named = call->read.revision ?: call->read.inner_revision;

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
}

/* Takes up to `most` calls from a rotation. */
static struct read_batch *new_batch(struct service *service, enum batch_kind kind,
                                    struct list *rotation, size_t most) {
    struct read_batch *batch;
    struct list taken, *element;
    size_t count = 0, size = 0;
    char *data;

    list_init(&taken);
    while (count < most && (element = rotation_take(rotation))) {
        list_append(&taken, element);
        size += data_size(container_of(element, struct call, link));
        count++;
    }
    batch = xcalloc(1, sizeof *batch + count * sizeof *batch->reads + size);
    data = (char *)&batch->reads[count];
    batch->kind = kind;
    batch->service = service;
    batch->authorizer = service->authorizer;
    batch->count = count;
    batch->slice_work = service->long_reads.slice_work;
    if (!read_queue_is_empty(&service->read_queue))
        batch->slice_work = MAX(batch->slice_work / SMALL_READ_SHARE, 1);
    list_append(&service->reads.batches, &batch->link);
    for (size_t i = 0; i < count; i++) {
        struct call *call = container_of(list_pop(&taken), struct call, link);

        call->phase = &phase_reading;
        call_hold(call);
        batch->reads[i].call = call;
        batch->reads[i].data = data;
        data += data_size(call);
        read_prepare(&batch->reads[i]);
    }
    return batch;
}

static void submit_first(struct service *service) {
    struct read_batch *batch =
        new_batch(service, BATCH_FIRST, &service->reads.ready, READ_BATCH_MAX);

    batch->job = (struct job){.run = read_batch_run_first, .done = first_batch_done};
    if (batch->count <= ATTEMPT_BATCH_MAX)
        batch->job.attempt = read_batch_attempt_first;
    batch->state = service->state;
    pin_batch(service, batch);
    batch->retained = service_take_oldest_pin(service);
    service->reads.has_first_batch = true;
    service->host->submit(service->host, LANE_STATE, &batch->job);
}

static void submit_to_reader(struct service *service, struct read_batch *batch) {
    batch->reader_job = (struct reader_job){
        .run = read_batch_run_on_view,
        .done = reader_batch_done,
        .is_bulk = batch->kind == BATCH_LONG,
        .view_number = batch->long_read ? batch->long_read->view_number : 0,
    };
    pin_batch(service, batch);
    reader_lanes_submit(service->reader_lanes, &batch->reader_job);
}

/* Each read gets a lane to itself, unless there are enough to keep all lanes busy with several. */
static void submit_cold(struct service *service) {
    struct reads *reads = &service->reads;
    unsigned lanes = reader_lanes_load(service->reader_lanes)->lanes;

    while (reads->cold_count > 0 && reads->cold_batches < COLD_BATCHES_PER_LANE * lanes) {
        size_t most = MIN(MAX(reads->cold_count / lanes, 1), COLD_BATCH_MAX);
        struct read_batch *batch = new_batch(service, BATCH_COLD, &reads->cold, most);

        reads->cold_count -= batch->count;
        reads->cold_batches++;
        submit_to_reader(service, batch);
    }
}

static void submit_long(struct service *service) {
    unsigned lanes = reader_lanes_load(service->reader_lanes)->bulk_lanes;
    struct read *read;

    while (service->long_reads.running < lanes && (read = next_long_read(service))) {
        struct read_batch *batch = new_batch(service, BATCH_LONG, NULL, 0);

        batch->long_read = read;
        batch->long_read_bytes = read->bytes;
        if (!needs_admission(read))
            batch->slice_work = service->long_reads.slice_work;
        submit_to_reader(service, batch);
    }
}

static void admit_queued(struct service *service) {
    struct admitted_read *admission;
    struct call *call;

    while ((call = read_queue_take(service, &admission))) {
        call->phase = &phase_reading;
        long_reads_start(&service->long_reads, call, admission);
    }
}

void read_submit(struct service *service) {
    if (!read_queue_is_empty(&service->read_queue))
        admit_queued(service);
    if (!service->reads.has_first_batch && !list_empty(&service->reads.ready))
        submit_first(service);
    if (service->reads.cold_count > 0)
        submit_cold(service);
    if (!list_empty(&service->long_reads.waiting))
        submit_long(service);
}

void read_init(struct service *service, uint32_t slice_work) {
    list_init(&service->reads.ready);
    list_init(&service->reads.cold);
    list_init(&service->reads.batches);
    long_reads_init(&service->long_reads, slice_work);
    read_queue_init(&service->read_queue);
}

void read_deinit(struct service *service) {
    long_reads_deinit(&service->long_reads);
    read_queue_deinit(&service->read_queue);
    for (struct list *each; (each = list_pop(&service->reads.batches));)
        container_of(each, struct read_batch, link)->service = NULL;
}

/* ---- starting a read ---- */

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
    if (call->reservation.bytes > 0) {
        flow_control_release_flow(call);
        flow_control_release_node(call);
    }
    call_wait(call, &phase_behind, &call->service->behind);
}

void read_enqueue(struct call *call) {
    uint64_t wanted = call->read.min_revision;
    struct member_view view;

    if (wanted > 0) {
        member_get_view(call->service->member, &view);
        if (wanted > view.applied_index) {
            wait_behind(call);
            return;
        }
    }
    call->phase = &phase_read_ready;
    rotation_add(&call->service->reads.ready, &tenant_of_call(call)->reads, &call->link);
}

/* A streamed list waits for a revision that its caller has not asked for. */
static void refuse_streams_behind(struct service *service) {
    struct list streams;
    struct failure failure;

    list_init(&streams);
    LIST_DRAIN (struct call, call, &service->behind, link)
        list_append(call->stream ? &streams : &service->behind, &call->link);
    check(condition_check(service->seen_condition, USE_WATCH, service->identity, &failure) != 0);
    LIST_DRAIN (struct call, call, &streams, link)
        call_fail(call, &failure);
}

void read_wake_behind(struct service *service) {
    if (condition_has(service->seen_condition, OBSTACLE_LAGGING))
        refuse_streams_behind(service);
    LIST_EACH (struct call, call, &service->behind, link) {
        if (call->read.min_revision > service->seen.applied_index ||
            !roles_known_for(service, &call->caller.asker))
            continue;
        list_remove(&call->link);
        read_enqueue(call);
    }
    read_submit(service);
}

void call_read(struct call *call) {
    if (call->rechecks_roles)
        call_execute(call);
    else if (call->handler->confirmed)
        call->handler->confirmed(call);
    else
        read_enqueue(call);
}

void read_start(struct call *call, bool stale, uint64_t min_revision) {
    struct service *service = call->service;
    struct node_condition condition;
    _uninitialized_ struct failure failure;

    call->read.min_revision = min_revision;
    if (!stale || call->needs_leader) {
        read_index_wait(call);
        return;
    }
    condition = service_condition(service);
    if (condition_check(condition, USE_STALE_READ, service->identity, &failure) != 0) {
        call_fail(call, &failure);
    } else if (condition_refuses(condition, USE_OWN_STATE) && !(call->kind->flags & REQUEST_PINNED)) {
        call->needs_leader = true;
        route_call(call);
    } else {
        read_enqueue(call);
        read_submit(service);
    }
}

void read_refuse_queued(struct service *service) {
    struct list reads;
    struct failure failure;

    list_init(&reads);
    LIST_EACH (struct call, call, &service->calls, all) {
        if (call->phase != &phase_read_ready && call->phase != &phase_cold &&
            call->phase != &phase_reading && call->phase != &phase_behind &&
            call->phase != &phase_read_queue)
            continue;
        if (call->phase->leave)
            call->phase->leave(call);
        call->phase = &phase_routing;
        list_remove(&call->link);
        list_append(&reads, &call->link);
    }
    check(condition_check(service->seen_condition, USE_OWN_STATE, service->identity, &failure) != 0);
    LIST_DRAIN (struct call, call, &reads, link)
        call_fail(call, &failure);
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
    call->read.revision = revision;
    if (revision <= min_revision || !read_needs_catching_up(call, revision))
        read_start(call, stale, min_revision);
}
