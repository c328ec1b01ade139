#include "service/core/read.h"

#include <errno.h>
#include <string.h>

#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/read_index.h"
#include "service/core/route.h"

enum {
    READ_BATCH_MAX = 1024,                   /* reads in one job */
    READ_BATCH_BYTES_MAX = 16 * 1024 * 1024, /* of answers of one job; then the rest has to wait */
};

static const struct stage stage_read_ready = {.name = "waiting for the state lane"};
static const struct stage stage_reading = {.name = "reading"};

/* A job. What it reads stays in the calls, which it holds. */
struct read_batch {
    struct job job;
    struct service *service; /* NULL once it is gone */
    struct state *state;
    struct kv_access *access; /* of that state */
    const struct authorizer *authorizer;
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

/* On the state lane. */
static void run_batch(struct job *job) {
    struct read_batch *batch = container_of(job, struct read_batch, job);
    int result = kv_get_access(batch->state, &batch->access);
    size_t bytes = 0;

    for (size_t i = 0; i < batch->count && bytes < READ_BATCH_BYTES_MAX; i++) {
        struct read *read = &batch->reads[i];
        const struct reader *reader = read->call->handler->reader;

        read->state = batch->state;
        read->access = batch->access;
        read->result = result;
        if (result == 0 && !is_refused(batch, read) && reader->run)
            read->result = reader->run(read, &bytes);
        read->done = true;
    }
}

/* Without space to make room in its cache the state can be read again later. Otherwise its disk
 * fails, or what is on it is damaged: others serve better. */
static void answer_unreadable(struct call *call, int error) {
    struct service *service = call->service;

    if (call->read_index > 0)
        read_leave_to_leader(call);
    else if (error == -ENOSPC)
        call_fail_with(call, ERROR_NO_SPACE,
                       "The state of member %s could not be read: its disk is full.",
                       service->identity->name);
    else
        call_fail_with(call, ERROR_INTERNAL, "The state of member %s could not be read: %s.",
                       service->identity->name, strerror(-error));
    if (error != -ENOSPC)
        service->node->state_failed(service->node->data, error);
}

static void answer_read(struct call *call, struct read *read) {
    call->stage = &stage_routing;
    if (read->result < 0)
        answer_unreadable(call, read->result);
    else if (read->refused)
        call->service->authorizer->refuse(call, read->refused);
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
        call->stage = &stage_read_ready;
        list_append(&rest, &call->link);
    }
    list_move(&rest, &batch->service->reads_ready);
    list_move(&batch->service->reads_ready, &rest);
}

static void batch_done(struct job *job) {
    struct read_batch *batch = container_of(job, struct read_batch, job);
    struct service *service = batch->service;

    if (service) {
        service->read_batch = NULL;
        requeue_rest(batch);
        read_submit(service); /* the lane goes on while this thread answers */
    }
    for (size_t i = 0; i < batch->count; i++) {
        struct read *read = &batch->reads[i];

        if (read->done && !read->call->ended)
            answer_read(read->call, read);
        if (read->call->handler->reader->release)
            read->call->handler->reader->release(read);
        free(read->refused);
        call_release(read->call);
    }
    kv_access_unref(batch->access);
    free(batch);
}

/* Rounded up, so that the data of the next reader is aligned. */
static size_t data_size(const struct call *call) {
    return (call->handler->reader->size + sizeof(uint64_t) - 1) & ~(sizeof(uint64_t) - 1);
}

void read_submit(struct service *service) {
    struct read_batch *batch;
    struct list *element;
    size_t count = 0, size = 0;
    char *data;

    if (service->read_batch || list_empty(&service->reads_ready))
        return;
    for (element = service->reads_ready.next;
         element != &service->reads_ready && count < READ_BATCH_MAX; element = element->next) {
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
    for (size_t i = 0; i < count; i++) {
        struct call *call = container_of(list_pop(&service->reads_ready), struct call, link);

        call->stage = &stage_reading;
        call_hold(call);
        batch->reads[i].call = call;
        batch->reads[i].data = data;
        data += data_size(call);
        if (call->handler->reader->prepare)
            call->handler->reader->prepare(&batch->reads[i]);
    }
    service->read_batch = batch;
    service->host->submit(service->host, LANE_STATE, &batch->job);
}

void read_deinit(struct service *service) {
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

static const struct stage stage_behind = {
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
    call->stage = &stage_behind;
    list_append(&call->service->behind, &call->link);
}

static void read_enqueue(struct call *call) {
    uint64_t wanted = call->min_revision;
    struct member_view view;

    if (wanted > 0) {
        member_get_view(call->service->member, &view);
        if (wanted > view.applied_index) {
            wait_behind(call);
            return;
        }
    }
    call->stage = &stage_read_ready;
    list_append(&call->service->reads_ready, &call->link);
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

    call->min_revision = min_revision;
    if (!stale) {
        read_index_wait(call);
        return;
    }
    member_get_view(service->member, &view);
    if (!view.readable) {
        call_fail_with(call, ERROR_UNAVAILABLE,
                       "Member %s has not caught up since its restart. Use a linearizable read, or "
                       "try another member.",
                       service->identity->name);
        return;
    }
    read_enqueue(call);
    read_submit(service);
}
