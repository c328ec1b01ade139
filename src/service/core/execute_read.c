/* get, list and transactions that only read: reads of the state, many in one job on the state lane.
 */
#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "service/auth/rights.h"
#include "service/keys/continuation.h"
#include "service/internal.h"
#include "service/core/response.h"

static const struct stage stage_read_ready = {.name = "waiting for the state lane"};
static const struct stage stage_reading = {.name = "reading"};

struct read {
    struct call *call; /* held; not for the lane */
    const Raftkv__V1__Request *request;
    bool done;               /* false: the batch was full before */
    int result;              /* of kv_get(), kv_list() or kv_read_transaction() */
    struct failure *refused; /* whoever asks may not read that */
    struct kv_item item;
    struct kv_list_options options;
    struct kv_list list;
    Raftkv__V1__TransactionResponse *transaction;
    struct leases_read leases;
    uint64_t revision;
};

/* A job. What it reads stays in the calls, which it holds. */
struct read_batch {
    struct job job;
    struct service *service; /* NULL once it is gone */
    struct state *state;
    struct kv_access *access; /* of that state */
    size_t count;
    struct read reads[];
};

static void run_get(struct state *state, struct read *read, size_t *bytes) {
    const Raftkv__V1__GetRequest *get = read->request->get;

    read->result = kv_get(state, get->key.data, get->key.len, &read->item, &read->revision);
    if (read->result == 0)
        *bytes += read->item.key_size + read->item.value_size;
}

static void run_list(struct state *state, struct read *read, size_t *bytes) {
    read->result = kv_list(state, &read->options, &read->list);
    if (read->result != 0)
        return;
    for (size_t i = 0; read->list.items && i < read->list.count; i++)
        *bytes +=
            sizeof(struct kv_item) + read->list.items[i].key_size + read->list.items[i].value_size;
}

static void run_transaction(struct state *state, struct read *read, size_t *bytes) {
    read->result = kv_read_transaction(state, read->request->transaction, &read->transaction);
    if (read->result == 0)
        *bytes += raftkv__v1__transaction_response__get_packed_size(read->transaction);
}

static void run_leases(const struct read_batch *batch, struct read *read, size_t *bytes) {
    uint64_t user = rights_lease_owner(batch->access, &read->call->asker);

    read->result = read_leases(batch->state, read->request->leases, user, &read->leases);
    *bytes += read->leases.count * sizeof *read->leases.leases;
}

/* A list that goes on may begin elsewhere than its request says. */
static bool is_refused(const struct read_batch *batch, struct read *read) {
    const struct asker *asker = &read->call->asker;
    struct failure failure;
    int r = read->request->body_case == RAFTKV__V1__REQUEST__BODY_LIST
                ? rights_check_reading(batch->access, asker, &read->options.range, &failure)
                : rights_check(batch->access, asker, read->request, &failure);

    if (r != 0)
        read->refused = xmemdup(&failure, sizeof failure);
    return r != 0;
}

static void run(const struct read_batch *batch, struct read *read, size_t *bytes) {
    switch (read->request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_GET:
        run_get(batch->state, read, bytes);
        break;
    case RAFTKV__V1__REQUEST__BODY_LIST:
        run_list(batch->state, read, bytes);
        break;
    case RAFTKV__V1__REQUEST__BODY_LEASES:
        run_leases(batch, read, bytes);
        break;
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        run_transaction(batch->state, read, bytes);
        break;
    default: /* about users and roles, which the batch has */
        break;
    }
}

/* On the state lane. */
static void run_batch(struct job *job) {
    struct read_batch *batch = container_of(job, struct read_batch, job);
    int result = kv_get_access(batch->state, &batch->access);
    size_t bytes = 0;

    for (size_t i = 0; i < batch->count && bytes < READ_BATCH_BYTES_MAX; i++) {
        struct read *read = &batch->reads[i];

        read->result = result;
        if (result == 0 && !is_refused(batch, read))
            run(batch, read, &bytes);
        read->done = true;
    }
}

static void answer_get(struct call *call, const struct read *read) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__GetResponse get = RAFTKV__V1__GET_RESPONSE__INIT;
    Raftkv__V1__KeyValue item = response_item(&read->item);

    get.item = &item;
    get.revision = read->revision;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_GET;
    response.get = &get;
    call_answer(call, &response);
}

static void answer_list(struct call *call, const struct read *read) {
    _cleanup_free_ Raftkv__V1__KeyValue *items = NULL;
    _cleanup_free_ Raftkv__V1__KeyValue **pointers = NULL;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__ListResponse list = RAFTKV__V1__LIST_RESPONSE__INIT;
    size_t count = read->list.items ? read->list.count : 0;
    struct buffer continuation = BUFFER_NULL;

    items = xmalloc(count * sizeof *items);
    pointers = xmalloc(count * sizeof *pointers);
    for (size_t i = 0; i < count; i++) {
        items[i] = response_item(&read->list.items[i]);
        pointers[i] = &items[i];
    }
    list.n_items = count;
    list.items = pointers;
    if (read->list.more)
        continuation = continuation_make(
            call->service->identity->cluster_id, !service_has_transactions(call->service),
            &read->options, (struct bytes){read->list.last.data, read->list.last.size},
            (struct bytes){read->list.next.data, read->list.next.size});
    list.next = (ProtobufCBinaryData){read->list.next.size, read->list.next.data};
    list.continuation = (ProtobufCBinaryData){continuation.size, continuation.data};
    list.count = read->options.count_only ? read->list.count : 0;
    list.revision = read->list.revision;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_LIST;
    response.list = &list;
    call_answer(call, &response);
    buffer_deinit(&continuation);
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

static void answer_read(struct call *call, struct read *read, struct kv_access *access) {
    call->stage = &stage_routing;
    if (read->result < 0)
        answer_unreadable(call, read->result);
    else if (read->refused)
        refuse_call(call, read->refused);
    else if (call->handler->execute == execute_look_at_access)
        answer_look_at_access(call, access);
    else if (read->result == ERROR_NOT_FOUND &&
             call->request->body_case == RAFTKV__V1__REQUEST__BODY_LEASES)
        call_fail_with(call, ERROR_NOT_FOUND, "There is no lease %llu.",
                       (unsigned long long)call->request->leases->lease);
    else if (read->result == ERROR_NOT_FOUND)
        call_fail_with(call, ERROR_NOT_FOUND, "There is no such key at revision %llu.",
                       (unsigned long long)read->revision);
    else if (read->result == ERROR_TOO_LARGE)
        call_fail_with(call, ERROR_TOO_LARGE,
                       "The answer would have more than %d bytes or %d keys; ask for less at once.",
                       TRANSACTION_ANSWER_MAX, LIST_ITEMS_MAX);
    else if (read->result > 0)
        call_fail_with(call, read->result, "The %s failed: %s.", call->kind->name,
                       error_name(read->result));
    else if (read->transaction)
        answer_transacted(call, read->transaction);
    else if (call->request->body_case == RAFTKV__V1__REQUEST__BODY_GET)
        answer_get(call, read);
    else if (call->request->body_case == RAFTKV__V1__REQUEST__BODY_LEASES)
        answer_leases(call, &read->leases);
    else
        answer_list(call, read);
}

/* What did not fit into the batch goes before everything that came later. */
static void requeue_rest(struct read_batch *batch) {
    struct list rest;

    list_init(&rest);
    for (size_t i = 0; i < batch->count; i++) {
        struct call *call = batch->reads[i].call;

        if (batch->reads[i].done || call->ended)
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
            answer_read(read->call, read, batch->access);
        kv_item_deinit(&read->item);
        kv_list_deinit(&read->list);
        leases_read_deinit(&read->leases);
        if (read->transaction)
            raftkv__v1__transaction_response__free_unpacked(read->transaction, NULL);
        free(read->refused);
        call_release(read->call);
    }
    kv_access_unref(batch->access);
    free(batch);
}

/* A continuation was found to fit when the read was let in. */
static void prepare_list(struct read *read) {
    struct service *service = read->call->service;
    const Raftkv__V1__ListRequest *list = read->request->list;
    struct failure failure;

    if (read->request->body_case != RAFTKV__V1__REQUEST__BODY_LIST)
        return;
    read->options = kv_list_options_of(list);
    if (list->continuation.len > 0)
        check(continuation_read(service->identity->cluster_id, true, bytes_of(list->continuation),
                                &read->options, &failure) == 0);
}

void read_submit(struct service *service) {
    struct read_batch *batch;
    struct list *element;
    size_t count = 0;

    if (service->read_batch || list_empty(&service->reads_ready))
        return;
    for (element = service->reads_ready.next;
         element != &service->reads_ready && count < READ_BATCH_MAX; element = element->next)
        count++;
    batch = xcalloc(1, sizeof *batch + count * sizeof *batch->reads);
    batch->job = (struct job){.run = run_batch, .done = batch_done};
    batch->service = service;
    batch->state = service->state;
    batch->count = count;
    for (size_t i = 0; i < count; i++) {
        struct call *call = container_of(list_pop(&service->reads_ready), struct call, link);

        call->stage = &stage_reading;
        call_hold(call);
        batch->reads[i].call = call;
        batch->reads[i].request = call->request;
        prepare_list(&batch->reads[i]);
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
                   "The state of this node did not come to the wanted revision within %llu ms; it "
                   "is at %llu.",
                   (unsigned long long)call_time_allowed(call),
                   (unsigned long long)call->service->seen.applied_index);
}

static const struct stage stage_behind = {
    .name = "waiting for a revision",
    .expire = expire_behind,
};

/* Waits until this node has applied the revision that the read wants at least. */
static void wait_behind(struct call *call) {
    call->stage = &stage_behind;
    list_append(&call->service->behind, &call->link);
}

static uint64_t wanted_revision(const struct call *call) {
    const Raftkv__V1__Request *request = call->request;

    if (request->body_case == RAFTKV__V1__REQUEST__BODY_GET)
        return request->get->min_revision;
    return request->body_case == RAFTKV__V1__REQUEST__BODY_LIST ? request->list->min_revision : 0;
}

void read_wake_behind(struct service *service) {
    struct list *element = service->behind.next;

    while (element != &service->behind) {
        struct call *call = container_of(element, struct call, link);

        element = element->next;
        if (wanted_revision(call) > service->seen.applied_index)
            continue;
        list_remove(&call->link);
        read_enqueue(call);
    }
    read_submit(service);
}

void read_enqueue(struct call *call) {
    uint64_t wanted = wanted_revision(call);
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

void call_read(struct call *call) {
    if (call->doubted) {
        call_execute_doubted(call);
        return;
    }
    switch (call->request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_MEMBERS:
        answer_members(call);
        break;
    case RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER:
        answer_verified(call);
        break;
    case RAFTKV__V1__REQUEST__BODY_RENEW_LEASES:
        answer_renewed(call);
        break;
    default:
        read_enqueue(call);
        break;
    }
}

static void execute_read(struct call *call, bool stale) {
    struct service *service = call->service;
    struct member_view view;

    if (!stale) {
        read_index_wait(call);
        return;
    }
    member_get_view(service->member, &view);
    if (!view.readable) {
        call_fail_with(call, ERROR_UNAVAILABLE,
                       "Member %s has not caught up yet with what it knew before its restart; "
                       "read without stale, or ask another member.",
                       service->identity->name);
        return;
    }
    read_enqueue(call);
    read_submit(service);
}

void execute_get(struct call *call) {
    execute_read(call, call->request->get->stale);
}

void execute_list(struct call *call) {
    const Raftkv__V1__ListRequest *list = call->request->list;
    struct kv_list_options options = kv_list_options_of(list);
    struct failure failure;

    if (list->continuation.len > 0 && call->service->identity->cluster_id == 0) {
        call_fail_with(call, ERROR_UNAVAILABLE,
                       "%s is in no cluster yet, so it can't go on with a list; ask a member.",
                       call->service->identity->name);
        return;
    }
    if (list->continuation.len > 0 &&
        continuation_read(call->service->identity->cluster_id,
                          !service_has_transactions(call->service), bytes_of(list->continuation),
                          &options, &failure) != 0) {
        call_fail(call, &failure);
        return;
    }
    execute_read(call, list->stale);
}
