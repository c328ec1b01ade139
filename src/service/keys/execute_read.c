/* The handlers of get and list. */
#include "base/check.h"
#include "base/memory.h"
#include "proto/reason.h"
#include "service/auth/rights.h"
#include "service/core/core.h"
#include "service/core/read.h"
#include "service/core/response.h"
#include "service/keys/continuation.h"
#include "service/keys/keys.h"
#include "service/keys/totals.h"
#include "service/keys/validate_keys.h"

/* ---- get ---- */

static int step_get(struct read *read, size_t *bytes) {
    struct kv_item *found = read->data;
    int r = kv_get(&read->slice, bytes_of(read->call->request->get->key), found);

    *bytes += found->key_size + found->value_size;
    return r;
}

static void answer_get(struct read *read) {
    const Raftkv__V1__GetRequest *request = read->call->request->get;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__GetResponse get = RAFTKV__V1__GET_RESPONSE__INIT;
    Raftkv__V1__KeyValue item = response_item(read->data);
    struct failure failure;

    if (read->result == ERROR_NOT_FOUND && !request->allow_missing) {
        failure_set_reason(&failure, ERROR_NOT_FOUND, REASON(KEY_NOT_FOUND),
                           "There is no such key at revision %llu.",
                           (unsigned long long)read->slice.revision);
        call_fail(read->call, &failure);
        return;
    }
    get.item = read->result == 0 ? &item : NULL;
    get.revision = read->slice.revision;
    get.current_revision = request->revision > 0 ? read->current_revision : 0;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_GET;
    response.get = &get;
    call_answer(read->call, &response);
}

static void release_get(struct read *read) {
    kv_item_deinit(read->data);
}

static const struct reader get_reader = {
    .size = sizeof(struct kv_item),
    .step = step_get,
    .answer = answer_get,
    .release = release_get,
};

static void execute_get(struct call *call) {
    const Raftkv__V1__GetRequest *get = call->request->get;

    read_start_at(call, get->stale, get->min_revision, get->revision);
}

/* ---- list ---- */

struct list_read {
    struct kv_list_options options;
    struct kv_list list;
    uint64_t known_total; /* 0: not known */
};

/* execute_list() has validated the continuation. */
static void prepare_list(struct read *read) {
    const Raftkv__V1__ListRequest *list = read->call->request->list;
    struct list_read *page = read->data;
    struct failure failure;

    page->options = kv_list_options_of(list);
    if (list->continuation.len > 0)
        check(continuation_read(read->call->service->identity->cluster_id, true,
                                bytes_of(list->continuation), &page->options, &failure) == 0);
    if (list->with_total)
        page->known_total =
            totals_find(read->call->service->totals, &page->options, list->revision);
    if (page->known_total > 0)
        page->options.with_total = false;
}

/* A continuation can move the start of the range, so the request alone is not enough. */
static int authorize_list(const struct read *read, struct failure *failure) {
    const struct list_read *page = read->data;

    return rights_check_reading(read->access, &read->call->asker, &page->options.range, failure);
}

static int step_list(struct read *read, size_t *bytes) {
    struct list_read *page = read->data;
    struct kv_list *list = &page->list;
    int r = kv_list(&read->slice, &page->options, list);

    if (r == 0 && page->known_total > 0)
        list->total = page->known_total;
    *bytes += list->bytes + (list->items ? list->count * sizeof *list->items : 0);
    return r;
}

static void answer_list(struct read *read) {
    const struct list_read *page = read->data;
    struct call *call = read->call;
    _cleanup_free_ Raftkv__V1__KeyValue *items = NULL;
    _cleanup_free_ Raftkv__V1__KeyValue **pointers = NULL;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__ListResponse list = RAFTKV__V1__LIST_RESPONSE__INIT;
    size_t count = page->list.items ? page->list.count : 0;
    struct buffer continuation = BUFFER_NULL;

    if (read->result != 0) {
        call_fail_with(call, ERROR_INVALID_ARGUMENT,
                       "The continuation belongs to another list. Use the range and the revision "
                       "of the previous page.");
        return;
    }
    if (call->request->list->with_total)
        totals_remember(call->service->totals, &page->options, &page->list);
    items = xmalloc(count * sizeof *items);
    pointers = xmalloc(count * sizeof *pointers);
    for (size_t i = 0; i < count; i++) {
        items[i] = response_item(&page->list.items[i]);
        pointers[i] = &items[i];
    }
    list.n_items = count;
    list.items = pointers;
    if (page->list.more)
        continuation = continuation_make(
            call->service->identity->cluster_id, !service_members_speak(call->service, PROTOCOL_V2),
            &page->options, (struct bytes){page->list.last.data, page->list.last.size},
            (struct bytes){page->list.next.data, page->list.next.size});
    list.next = (ProtobufCBinaryData){page->list.next.size, page->list.next.data};
    list.continuation = (ProtobufCBinaryData){continuation.size, continuation.data};
    list.count = page->options.count_only ? page->list.count : 0;
    list.revision = page->list.revision;
    list.current_revision = call->revision > 0 ? read->current_revision : 0;
    list.total = page->list.total;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_LIST;
    response.list = &list;
    call_answer(call, &response);
    buffer_deinit(&continuation);
}

static void release_list(struct read *read) {
    struct list_read *page = read->data;

    kv_list_deinit(&page->list);
}

static const struct reader list_reader = {
    .size = sizeof(struct list_read),
    .prepare = prepare_list,
    .authorize = authorize_list,
    .step = step_list,
    .answer = answer_list,
    .release = release_list,
};

static void execute_list(struct call *call) {
    const Raftkv__V1__ListRequest *list = call->request->list;
    struct kv_list_options options = kv_list_options_of(list);
    struct failure failure;

    if (list->continuation.len > 0 && call->service->identity->cluster_id == 0) {
        call_fail_with(call, ERROR_UNAVAILABLE,
                       "%s is not in a cluster yet, so it cannot continue a list. Send the request "
                       "to a member.",
                       call->service->identity->name);
        return;
    }
    if (list->continuation.len > 0 &&
        continuation_read(call->service->identity->cluster_id,
                          !service_members_speak(call->service, PROTOCOL_V2),
                          bytes_of(list->continuation), &options, &failure) != 0) {
        call_fail(call, &failure);
        return;
    }
    read_start_at(call, list->stale, list->min_revision, list->revision);
}

/* ---- handlers ---- */

static int validate_get_request(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_get(request->get, failure);
}

static int validate_list_request(const Raftkv__V1__Request *request, struct failure *failure) {
    return validate_list(request->list, failure);
}

const struct request_handler read_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_GET,
        .needs = NEEDS_KEYS,
        .validate = validate_get_request,
        .keys = keys_of_get,
        .execute = execute_get,
        .reads_state = true,
        .reader = &get_reader,
    },
    {
        .body = RAFTKV__V1__REQUEST__BODY_LIST,
        .needs = NEEDS_KEYS,
        .validate = validate_list_request,
        .execute = execute_list,
        .reads_state = true,
        .reader = &list_reader,
    },
    {0},
};
