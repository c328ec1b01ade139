/*
 * A native transaction returns one page of each range, and may not count all that it deletes. The
 * rest comes from the history:
 *
 * 1. Each such delete is counted, and for gRPC the rest of each such range is measured.
 * 2. The response is sent in pieces. The rest of each range is streamed into its gap.
 */
#include "api/etcd/kv/txn_reply.h"

#include "api/etcd/kv/ranges.h"
#include "api/etcd/kv/requests.h"
#include "api/etcd/kv/responses.h"
#include "api/etcd/kv/txn_pieces.h"
#include "proto/encode.h"

/* An operation that has run, other than a nested transaction. */
struct step {
    const Etcd__RequestOp *request;
    Raftkv__V1__TransactionResult *result;
    Etcd__ResponseOp *response;
    uint64_t revision;   /* at which its rest is read; 0: it has none */
    struct txn_gap *gap; /* of a range that has a rest */
};

struct completion {
    struct step steps[TRANSACTION_PARTS_MAX];
    size_t count, current;
    const Etcd__TxnResponse *response;
    struct txn_gap gaps[TRANSACTION_PARTS_MAX + 1];
    size_t gap_count;
    const struct txn_piece *unsent;
};

static struct step *current_step(const struct etcd_call *call) {
    struct completion *completion = call->data;

    return &completion->steps[completion->current];
}

/* ---- what is missing ---- */

static bool is_list(const struct step *step) {
    return step->request->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE &&
           step->result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST;
}

static bool is_partial(const struct step *step) {
    if (is_list(step))
        return etcd_list_is_partial(step->request->request_range, step->result->list);
    return step->result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE &&
           step->result->delete_->at_least;
}

/* Returns whether any step is partial. Adds the steps to `completion`, unless that is NULL. */
static bool find_steps(const Etcd__TxnRequest *txn,
                       const Raftkv__V1__TransactionResponse *transaction,
                       const Etcd__TxnResponse *response, struct completion *completion) {
    Etcd__RequestOp **branch = transaction->succeeded ? txn->success : txn->failure;
    size_t count = transaction->succeeded ? txn->n_success : txn->n_failure;
    bool partial = false;

    for (size_t i = 0; i < MIN(count, transaction->n_results); i++) {
        const struct step step = {.request = branch[i],
                                  .result = transaction->results[i],
                                  .response = response->responses[i]};

        if (step.result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_TRANSACTION) {
            partial |= find_steps(step.request->request_txn, step.result->transaction,
                                  step.response->response_txn, completion);
            continue;
        }
        partial |= is_partial(&step);
        if (completion)
            completion->steps[completion->count++] = step;
    }
    return partial;
}

/* The revision that shows a range as its step saw it; 0 if there is none. */
static uint64_t revision_seen(const struct completion *completion, const struct step *reading,
                              uint64_t revision) {
    const Etcd__RangeRequest *range = reading->request->request_range;
    bool before = false, after = false;

    if (range->revision > 0)
        return (uint64_t)range->revision;
    for (const struct step *step = completion->steps; step < completion->steps + completion->count;
         step++)
        if (etcd_result_has_changes(step->result) && etcd_write_overlaps(step->request, range))
            *(step < reading ? &before : &after) = true;
    return before && after ? 0 : revision - after;
}

/* A deferred range has only its first key, without the value. Returns whether it had one. */
static bool drop_first_key(struct step *step) {
    bool had_key = step->response->response_range->n_kvs > 0;

    step->response->response_range->n_kvs = 0;
    step->result->list->continuation.len = 0;
    return had_key;
}

/* Returns false if the history does not show a range as its step saw it. */
static bool find_rests(struct etcd_call *call, uint64_t revision, bool deferred) {
    struct completion *completion = call->data;

    for (struct step *step = completion->steps; step < completion->steps + completion->count;
         step++) {
        bool is_deferred = deferred && is_list(step) &&
                           etcd_range_is_deferrable(call->request, step->request->request_range);

        if (!(is_deferred ? drop_first_key(step) : is_partial(step)))
            continue;
        if (!is_list(step)) {
            step->revision = revision - 1;
            continue;
        }
        step->revision = revision_seen(completion, step, revision);
        if (step->revision == 0)
            return false;
        step->response->response_range->more = false;
        step->gap = &completion->gaps[completion->gap_count++];
        step->gap->operation = step->response;
    }
    return true;
}

/* Streams the items that the current step lacks. For measuring, the first page has only one. */
static void read_rest(struct etcd_call *call, struct etcd_list_stream stream, etcd_done done) {
    ARENA_ON_STACK(arena, 512);
    const struct step *step = current_step(call);
    const Etcd__RangeRequest *range = step->request->request_range;
    Raftkv__V1__ListRequest *list = etcd_native_list(&arena, range);

    stream.limit = etcd_range_limit(range) - step->response->response_range->n_kvs;
    list->limit = stream.item_size ? 1 : (uint32_t)MIN(stream.limit, LIST_ITEMS_MAX);
    list->continuation = step->result->list->continuation;
    list->revision = step->revision;
    list->stale = true;
    list->with_total = false;
    etcd_list(call, list, &stream, done);
}

/* ---- sending ---- */

static void send_to_next_gap(struct etcd_call *call);

static bool on_page(struct etcd_call *call, const Raftkv__V1__ListResponse *page,
                    const struct kv_extent *extent) {
    ARENA_ON_STACK(arena, 1024);
    Etcd__RangeResponse *piece = etcd_list_response(&arena, page);

    (void)extent;
    piece->more = false;
    rpc_send_piece(call->rpc, &piece->base, false);
    return rpc_has_capacity(call->rpc);
}

static void on_last_page(struct etcd_call *call, const Raftkv__V1__Response *response) {
    ARENA_ON_STACK(arena, 1024);
    const Etcd__RangeResponse *piece = etcd_list_response(&arena, response->list);
    struct completion *completion = call->data;

    rpc_send_piece(call->rpc, &piece->base, false);
    completion->current++;
    send_to_next_gap(call);
}

static void fill_gap(struct etcd_call *call) {
    call->writable = rpc_has_capacity(call->rpc) ? NULL : fill_gap;
    if (!call->writable)
        read_rest(call, (struct etcd_list_stream){.page = on_page}, on_last_page);
}

static void send_to_next_gap(struct etcd_call *call) {
    struct completion *completion = call->data;

    completion->unsent = txn_pieces_send(call->rpc, completion->unsent);
    if (!completion->unsent) {
        etcd_finish(call);
        return;
    }
    while (!current_step(call)->gap)
        completion->current++;
    fill_gap(call);
}

static void start_sending(struct etcd_call *call) {
    struct completion *completion = call->data;

    completion->current = 0;
    if (completion->gap_count == 0)
        etcd_reply(call, &completion->response->base);
    else if (etcd_begin_pieces(call, txn_pieces_split(rpc_arena(call->rpc), completion->response,
                                                      completion->gaps, &completion->unsent)))
        send_to_next_gap(call);
}

/* ---- counting and measuring ---- */

static void measure_next(struct etcd_call *call);

static void finish_measuring(struct etcd_call *call) {
    struct completion *completion = call->data;

    completion->current++;
    measure_next(call);
}

static void on_counted(struct etcd_call *call, const Raftkv__V1__Response *response) {
    current_step(call)->response->response_delete_range->deleted = (int64_t)response->list->total;
    finish_measuring(call);
}

static bool on_extent(struct etcd_call *call, const Raftkv__V1__ListResponse *page,
                      const struct kv_extent *extent) {
    (void)page;
    current_step(call)->gap->size = etcd_extent_size(extent);
    etcd_cancel(call);
    finish_measuring(call);
    return false;
}

static void on_only_page(struct etcd_call *call, const Raftkv__V1__Response *response) {
    ARENA_ON_STACK(arena, 512);

    current_step(call)->gap->size = encoded_size(&etcd_list_response(&arena, response->list)->base);
    finish_measuring(call);
}

static void measure_next(struct etcd_call *call) {
    const struct etcd_list_stream sizes = {.item_size = etcd_item_size, .page = on_extent};
    struct completion *completion = call->data;

    for (; completion->current < completion->count; completion->current++) {
        const struct step *step = current_step(call);

        if (step->revision == 0 || (step->gap && rpc_is_json(call->rpc)))
            continue;
        if (step->gap)
            read_rest(call, sizes, on_only_page);
        else
            etcd_count_deleted(call, step->request->request_delete_range, step->revision + 1,
                               on_counted);
        return;
    }
    start_sending(call);
}

/* ---- starting ---- */

static Etcd__TxnResponse *convert(struct etcd_call *call, struct arena *arena,
                                  const Raftkv__V1__TransactionResponse *transaction) {
    Etcd__TxnResponse *response = etcd_txn_response(arena, transaction);

    response->header = etcd_header(call, transaction->revision);
    return response;
}

static void complete(struct etcd_call *call, const Raftkv__V1__TransactionResponse *transaction,
                     bool deferred) {
    struct completion *completion = etcd_alloc(call, sizeof *completion);

    transaction = message_copy_into(rpc_arena(call->rpc), &transaction->base);
    completion->response = convert(call, rpc_arena(call->rpc), transaction);
    call->data = completion;
    call->reads_held = true;
    find_steps(call->request, transaction, completion->response, completion);
    if (find_rests(call, transaction->revision, deferred))
        measure_next(call);
    else
        etcd_fail(call, RPC_RESOURCE_EXHAUSTED,
                  "A large range was read between two writes to it. Read it before or after them.");
}

void etcd_reply_txn(struct etcd_call *call, const Raftkv__V1__TransactionResponse *transaction,
                    bool deferred) {
    ARENA_ON_STACK(arena, 1024);
    const Etcd__TxnResponse *response = convert(call, &arena, transaction);

    if (!deferred && !find_steps(call->request, transaction, response, NULL)) {
        etcd_reply(call, &response->base);
        return;
    }
    for (size_t i = 0; i < transaction->n_results; i++)
        call->has_written |= etcd_result_has_changes(transaction->results[i]);
    if (etcd_reserve(call, etcd_copy_size(&transaction->base, LIST_ITEMS_MAX)))
        complete(call, transaction, deferred);
    else
        etcd_fail_assembly(call);
}
