/*
 * A native transaction returns one page of each range, and may not count all that it deletes. This
 * file reads the remainder from the history. Suppose that a Txn, applied at revision 90, has read
 * and then deleted the 5000 keys under a/, and that a page has 1000:
 *
 *   Operation        Native result           Remainder
 *   Range a/         the first 1000 keys     4000 keys, at revision 89, because the delete follows
 *   DeleteRange a/   a lower bound           the exact count, at revision 89
 *
 * 1. find_remainders() chooses those revisions.
 * 2. measure_next() counts the deleted keys, and measures the 4000, because gRPC sends the length
 * of a message first.
 * 3. send_to_next_gap() sends the response up to the end of the 1000 keys, streams the 4000 into
 * that gap, and continues.
 *
 * If even the first pages were too large, kv.c has repeated the transaction with deferred ranges.
 * All keys of such a range are its remainder.
 *
 * A deferred range returns only its count and first key. A range that the Txn may write twice
 * cannot be deferred, because the history does not show the state between two writes of one
 * revision.
 */
#include "api/etcd/kv/txn_reply.h"

#include "api/etcd/kv/ranges.h"
#include "api/etcd/kv/requests.h"
#include "api/etcd/kv/responses.h"
#include "api/etcd/kv/txn_pieces.h"
#include "proto/encode.h"
#include "proto/transactions.h"

/* An operation that has run, other than a nested transaction. */
struct operation {
    const Etcd__RequestOp *request;
    Raftkv__V1__TransactionResult *result;
    Etcd__ResponseOp *response;
    uint64_t revision;   /* the revision to read its remainder at; 0: no remainder */
    struct txn_gap *gap; /* of a range that has a remainder */
};

struct completion {
    struct operation operations[TRANSACTION_PARTS_MAX];
    size_t count, current;
    const Etcd__TxnResponse *response;
    struct txn_gap gaps[TRANSACTION_PARTS_MAX + 1];
    size_t gap_count;
    const struct txn_piece *unsent;
};

static struct operation *current_operation(const struct etcd_call *call) {
    struct completion *completion = call->data;

    return &completion->operations[completion->current];
}

/* ---- what is missing ---- */

static bool is_list(const struct operation *operation) {
    return operation->request->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE &&
           operation->result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST;
}

static bool is_partial(const struct operation *operation) {
    if (is_list(operation))
        return etcd_list_is_partial(operation->request->request_range, operation->result->list);
    return operation->result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE &&
           operation->result->delete_->at_least;
}

/* Returns whether any operation is partial. Adds the operations to `completion`, unless that is
 * NULL. */
static bool find_operations(const Etcd__TxnRequest *txn,
                            const Raftkv__V1__TransactionResponse *transaction,
                            const Etcd__TxnResponse *response, struct completion *completion) {
    Etcd__RequestOp **branch = transaction->succeeded ? txn->success : txn->failure;
    size_t count = transaction->succeeded ? txn->n_success : txn->n_failure;
    bool partial = false;

    for (size_t i = 0; i < MIN(count, transaction->n_results); i++) {
        const struct operation operation = {.request = branch[i],
                                            .result = transaction->results[i],
                                            .response = response->responses[i]};

        if (operation.result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_TRANSACTION) {
            partial |=
                find_operations(operation.request->request_txn, operation.result->transaction,
                                operation.response->response_txn, completion);
            continue;
        }
        partial |= is_partial(&operation);
        if (completion)
            completion->operations[completion->count++] = operation;
    }
    return partial;
}

/* Returns a revision at which the range has the contents that the operation `reading` saw. Returns
 * 0 if there is none, because the transaction wrote to the range both before and after reading. */
static uint64_t revision_seen(const struct completion *completion, const struct operation *reading,
                              uint64_t revision) {
    const Etcd__RangeRequest *range = reading->request->request_range;
    bool written_before = false, written_after = false;

    if (range->revision > 0)
        return (uint64_t)range->revision;
    for (size_t i = 0; i < completion->count; i++) {
        const struct operation *operation = &completion->operations[i];

        if (!transaction_result_has_changes(operation->result) ||
            !etcd_write_overlaps(operation->request, range))
            continue;
        if (operation < reading)
            written_before = true;
        else
            written_after = true;
    }
    if (written_before && written_after)
        return 0;
    return written_after ? revision - 1 : revision;
}

/* Removes the first key from the result of a deferred range, which has only that key and lacks its
 * value. Returns whether the result had a key. */
static bool drop_first_key(struct operation *operation) {
    bool had_key = operation->response->response_range->n_kvs > 0;

    operation->response->response_range->n_kvs = 0;
    operation->result->list->continuation.len = 0;
    return had_key;
}

/* For each incomplete operation, chooses the revision at which to read its remainder. Returns false
 * if, for some range, no revision has the contents that the operation saw. */
static bool find_remainders(struct etcd_call *call, uint64_t revision, bool deferred) {
    struct completion *completion = call->data;

    for (size_t i = 0; i < completion->count; i++) {
        struct operation *operation = &completion->operations[i];
        bool is_deferred =
            deferred && is_list(operation) &&
            etcd_range_is_deferrable(call->request, operation->request->request_range);

        if (!(is_deferred ? drop_first_key(operation) : is_partial(operation)))
            continue;
        if (!is_list(operation)) {
            operation->revision = revision - 1;
            continue;
        }
        operation->revision = revision_seen(completion, operation, revision);
        if (operation->revision == 0)
            return false;
        operation->response->response_range->more = false;
        operation->gap = &completion->gaps[completion->gap_count++];
        operation->gap->operation = operation->response;
    }
    return true;
}

/* Streams the items that the current operation lacks. If `stream` only measures their size, the
 * first page is limited to one item. */
static void read_remainder(struct etcd_call *call, struct etcd_list_stream stream, etcd_done done) {
    ARENA_ON_STACK(arena, 512);
    const struct operation *operation = current_operation(call);
    const Etcd__RangeRequest *range = operation->request->request_range;
    Raftkv__V1__ListRequest *list = etcd_native_list(&arena, range);

    stream.limit = etcd_range_limit(range) - operation->response->response_range->n_kvs;
    list->limit = stream.item_size ? 1 : (uint32_t)MIN(stream.limit, LIST_ITEMS_MAX);
    list->continuation = operation->result->list->continuation;
    list->revision = operation->revision;
    list->stale = true;
    list->with_total = false;
    etcd_list(call, list, &stream, done);
}

/* ---- sending ---- */

static void send_to_next_gap(struct etcd_call *call);

static bool on_page(struct etcd_call *call, const Raftkv__V1__ListResponse *page,
                    const struct kv_extent *) {
    ARENA_ON_STACK(arena, 1024);
    Etcd__RangeResponse *piece = etcd_list_response(&arena, page);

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
        read_remainder(call, (struct etcd_list_stream){.page = on_page}, on_last_page);
}

static void send_to_next_gap(struct etcd_call *call) {
    struct completion *completion = call->data;

    completion->unsent = txn_pieces_send(call->rpc, completion->unsent);
    if (!completion->unsent) {
        etcd_finish(call);
        return;
    }
    while (!current_operation(call)->gap)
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
    current_operation(call)->response->response_delete_range->deleted =
        (int64_t)response->list->total;
    finish_measuring(call);
}

static bool on_extent(struct etcd_call *call, const Raftkv__V1__ListResponse *,
                      const struct kv_extent *extent) {
    current_operation(call)->gap->size = etcd_extent_size(extent);
    etcd_cancel(call);
    finish_measuring(call);
    return false;
}

static void on_only_page(struct etcd_call *call, const Raftkv__V1__Response *response) {
    ARENA_ON_STACK(arena, 512);

    current_operation(call)->gap->size =
        encoded_size(&etcd_list_response(&arena, response->list)->base);
    finish_measuring(call);
}

static void measure_next(struct etcd_call *call) {
    const struct etcd_list_stream sizes = {.item_size = etcd_item_size, .page = on_extent};
    struct completion *completion = call->data;

    for (; completion->current < completion->count; completion->current++) {
        const struct operation *operation = current_operation(call);

        if (operation->revision == 0 || (operation->gap && rpc_is_json(call->rpc)))
            continue;
        if (operation->gap)
            read_remainder(call, sizes, on_only_page);
        else
            etcd_count_deleted(call, operation->request->request_delete_range,
                               operation->revision + 1, on_counted);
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
    find_operations(call->request, transaction, completion->response, completion);
    if (find_remainders(call, transaction->revision, deferred))
        measure_next(call);
    else
        etcd_fail(call, RPC_RESOURCE_EXHAUSTED,
                  "A large range was read between two writes to it. Read it before or after them.");
}

void etcd_reply_txn(struct etcd_call *call, const Raftkv__V1__TransactionResponse *transaction,
                    bool deferred) {
    ARENA_ON_STACK(arena, 1024);
    const Etcd__TxnResponse *response = convert(call, &arena, transaction);

    if (!deferred && !find_operations(call->request, transaction, response, NULL)) {
        etcd_reply(call, &response->base);
        return;
    }
    for (size_t i = 0; i < transaction->n_results; i++)
        call->has_written |= transaction_result_has_changes(transaction->results[i]);
    if (etcd_reserve(call, etcd_copy_size(&transaction->base, LIST_ITEMS_MAX)))
        complete(call, transaction, deferred);
    else
        etcd_fail_assembly(call);
}
