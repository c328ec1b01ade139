#include "api/etcd/kv/txn_reply.h"

#include "api/etcd/kv/requests.h"
#include "api/etcd/kv/responses.h"

/* An operation that has run, other than a nested transaction. */
struct step {
    const Etcd__RequestOp *request;
    Raftkv__V1__TransactionResult *result;
    bool unread; /* a deferred range that needs its first page */
};

struct completion {
    Raftkv__V1__TransactionResponse *transaction; /* a copy */
    struct step steps[TRANSACTION_PARTS_MAX];
    size_t count, current;
};

static void reply(struct etcd_call *call, const Raftkv__V1__TransactionResponse *transaction) {
    ARENA_ON_STACK(arena, 1024);
    Etcd__TxnResponse *response = etcd_txn_response(&arena, transaction);

    response->header = etcd_header(call, transaction->revision);
    etcd_reply(call, &response->base);
}

static bool is_list(struct step step) {
    return step.request->request_case == ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE &&
           step.result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST;
}

static bool is_partial(struct step step) {
    if (is_list(step))
        return step.unread || etcd_list_is_partial(step.request->request_range, step.result->list);
    return step.result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_DELETE &&
           step.result->delete_->at_least;
}

/* Returns whether any step is partial. Adds the steps to `completion`, unless that is NULL. */
static bool find_steps(const Etcd__TxnRequest *txn,
                       const Raftkv__V1__TransactionResponse *transaction,
                       struct completion *completion) {
    Etcd__RequestOp **branch = transaction->succeeded ? txn->success : txn->failure;
    size_t count = transaction->succeeded ? txn->n_success : txn->n_failure;
    bool partial = false;

    for (size_t i = 0; i < MIN(count, transaction->n_results); i++) {
        struct step step = {.request = branch[i], .result = transaction->results[i]};

        if (step.result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_TRANSACTION) {
            partial |= find_steps(step.request->request_txn, step.result->transaction, completion);
            continue;
        }
        partial |= is_partial(step);
        if (completion)
            completion->steps[completion->count++] = step;
    }
    return partial;
}

static bool changes_range(struct step step, const Etcd__RangeRequest *range) {
    return etcd_result_has_changes(step.result) && etcd_write_overlaps(step.request, range);
}

/* The revision that shows the current step's range as the step saw it; 0 if there is none. */
static uint64_t revision_seen(const struct completion *completion) {
    const Etcd__RangeRequest *range = completion->steps[completion->current].request->request_range;
    bool before = false, after = false;

    if (range->revision > 0)
        return (uint64_t)range->revision;
    for (size_t i = 0; i < completion->count; i++)
        if (changes_range(completion->steps[i], range))
            *(i < completion->current ? &before : &after) = true;
    return before && after ? 0 : completion->transaction->revision - after;
}

static bool append_page(struct etcd_call *call, Raftkv__V1__ListResponse *list,
                        const Raftkv__V1__ListResponse *page) {
    size_t count = list->n_items + page->n_items;
    struct arena *arena = rpc_arena(call->rpc);

    if (!etcd_reserve(call, etcd_copy_size(&page->base, page->n_items) + count * sizeof(void *)))
        return false;
    list->items = memcpy(etcd_pointers(arena, count), list->items, list->n_items * sizeof(void *));
    for (size_t i = 0; i < page->n_items; i++)
        list->items[list->n_items++] = message_copy_into(arena, &page->items[i]->base);
    list->continuation = bytes_copy_into(arena, page->continuation);
    return true;
}

static void advance(struct etcd_call *call);

static void on_page(struct etcd_call *call, const Raftkv__V1__Response *response) {
    struct completion *completion = call->data;
    struct step step = completion->steps[completion->current];

    completion->steps[completion->current].unread = false;
    if (!is_list(step)) {
        step.result->delete_->deleted = response->list->total;
        step.result->delete_->at_least = false;
    } else if (!append_page(call, step.result->list, response->list)) {
        etcd_fail_assembly(call);
        return;
    }
    advance(call);
}

static Raftkv__V1__ListRequest *next_page(struct arena *arena,
                                          const struct completion *completion) {
    struct step step = completion->steps[completion->current];
    Raftkv__V1__ListRequest *list;
    uint64_t wanted;

    if (!is_list(step)) {
        list = etcd_native_deleted(arena, step.request->request_delete_range,
                                   completion->transaction->revision);
        list->count_only = true;
        return list;
    }
    wanted = etcd_range_limit(step.request->request_range) - step.result->list->n_items;
    list = etcd_native_list(arena, step.request->request_range);
    list->limit = (uint32_t)MIN(wanted, LIST_ITEMS_MAX);
    list->continuation = step.result->list->continuation;
    list->revision = revision_seen(completion);
    list->stale = true;
    list->with_total = false;
    return list;
}

static void advance(struct etcd_call *call) {
    ARENA_ON_STACK(arena, 512);
    struct completion *completion = call->data;
    Raftkv__V1__ListRequest *list;

    while (completion->current < completion->count &&
           !is_partial(completion->steps[completion->current]))
        completion->current++;
    if (completion->current == completion->count) {
        reply(call, completion->transaction);
        return;
    }
    list = next_page(&arena, completion);
    if (list->revision == 0) {
        etcd_fail(call, RPC_RESOURCE_EXHAUSTED,
                  "A large range was read between two writes to it. Read it before or after them.");
        return;
    }
    call->reads_held = true;
    etcd_hold_revision(call, list->revision);
    etcd_submit(call, NATIVE(LIST, list, list, .timeout_ms = ETCD_LONG_TIMEOUT_MS), on_page);
}

/* Drops the first keys of deferred ranges, which have no values. */
static void restart_deferred(const Etcd__TxnRequest *txn, struct completion *completion) {
    for (struct step *step = completion->steps; step < completion->steps + completion->count;
         step++) {
        if (!is_list(*step) || !etcd_range_is_deferrable(txn, step->request->request_range))
            continue;
        step->unread = step->result->list->n_items > 0;
        step->result->list->n_items = 0;
        step->result->list->continuation.len = 0;
    }
}

void etcd_reply_txn(struct etcd_call *call, const Raftkv__V1__TransactionResponse *transaction,
                    bool deferred) {
    struct completion *completion;

    if (!deferred && !find_steps(call->request, transaction, NULL)) {
        reply(call, transaction);
        return;
    }
    for (size_t i = 0; i < transaction->n_results; i++)
        call->has_written |= etcd_result_has_changes(transaction->results[i]);
    if (!etcd_reserve(call, etcd_copy_size(&transaction->base, LIST_ITEMS_MAX))) {
        etcd_fail_assembly(call);
        return;
    }
    call->data = completion = etcd_alloc(call, sizeof *completion);
    completion->transaction = message_copy_into(rpc_arena(call->rpc), &transaction->base);
    find_steps(call->request, completion->transaction, completion);
    if (deferred)
        restart_deferred(call->request, completion);
    advance(call);
}
