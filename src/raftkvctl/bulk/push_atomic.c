/*
 * Two concurrent pushes must not mix their files. But keys with a lease and excluded keys may
 * change at any time, and must not make a push fail. So a push checks only the other keys of its
 * prefix, called the managed keys:
 *
 * 1. The push lists the keys again, and fails if a managed key has changed since it made its plan.
 * 2. Its transaction requires that, since step 1, no key was created and no managed key has
 *    changed. If that is not so, the push returns to step 1, which finds out whether the change
 *    matters.
 *
 * If there are too many keys for a condition on each, the conditions cover ranges of keys. Such a
 * condition cannot notice a deleted key. So a push that only deletes keys also rewrites one
 * remaining key, which a competing push does notice.
 */
#include "raftkvctl/bulk/push_atomic.h"

#include <sys/param.h>

#include "base/check.h"
#include "base/limits.h"
#include "raftkvctl/compare/selection.h"

typedef Raftkv__V1__Compare Compare;
typedef Raftkv__V1__KeyValue KeyValue;

enum {
    SPANS_MAX = 1000,
    CONDITION_OVERHEAD = 32, /* the bytes that an encoded condition needs beyond its keys */
    WRITES_MAX = 2 * BATCH_ITEMS_MAX + 1, /* the keys, their modes, and `kept` */
    CONDITIONS_MAX = BATCH_ITEMS_MAX + SPANS_MAX + 1,
};

_Static_assert(WRITES_MAX + BATCH_ITEMS_MAX + 2 <= TRANSACTION_PARTS_MAX,
               "a push is one transaction, which has room for a span");

/* One key, or a range of adjacent keys, that a condition of the transaction checks for changes. */
struct span {
    struct buffer first, end;
    uint64_t modify_revision; /* the modify revision of the key `first` */
    Raftkv__V1__KeyRange range;
};

struct spans {
    struct span list[SPANS_MAX];
    size_t count, count_max, bytes;
};

struct push_attempt {
    struct batch *batch;
    uint64_t revision; /* the revision at which the keys were listed */
    uint64_t keys;     /* how many listed keys have no lease and are not excluded */
    /* Two ways to cover the keys that must not change: `singles` has a span for each key, and
     * `runs` has one for each range of adjacent keys. The transaction uses `singles` if it has room
     * for that many conditions. */
    struct spans singles, runs;
    /* The first key that an earlier push has written and that this batch leaves unchanged. If the
     * prefix is large and the batch only deletes keys, this key is rewritten with its current
     * value. A competing push would miss the deletes, but notices that write. */
    struct buffer kept;

    Raftkv__V1__TransactionRequest transaction;
    Raftkv__V1__KeyRange whole;
    Compare conditions[CONDITIONS_MAX], *condition_list[CONDITIONS_MAX];
    struct batch_operation writes[WRITES_MAX];
    Raftkv__V1__TransactionOperation *write_list[WRITES_MAX];
};

static void attempt_free(struct push_attempt **attempt) {
    for (size_t i = 0; i < SPANS_MAX; i++) {
        buffer_deinit(&(*attempt)->singles.list[i].first);
        buffer_deinit(&(*attempt)->runs.list[i].first);
        buffer_deinit(&(*attempt)->runs.list[i].end);
    }
    buffer_deinit(&(*attempt)->kept);
    free(*attempt);
}

static int refuse_changed(struct invocation *invocation) {
    return fail_code(invocation, ERROR_COMPARE_FAILED,
                     "Keys below %s were changed after the preview, perhaps by another push. Run "
                     "the command again.",
                     invocation->arguments->prefix);
}

/* ---- the list ---- */

/* Starts a new span at the item's key. Each span becomes a condition of the transaction, so nothing
 * is added if the transaction is full. `copies` is the number of keys in that condition: 1 for a
 * single key, and 2 for a range. */
static void add_span(struct spans *spans, const struct batch *batch, const KeyValue *item,
                     size_t copies) {
    size_t bytes = spans->bytes + copies * item->key.len + CONDITION_OVERHEAD;

    if (spans->count == spans->count_max ||
        (spans->count > 0 && batch->bytes + bytes + KEY_SIZE_MAX > ENTRY_SIZE_MAX))
        return;
    spans->bytes = bytes;
    spans->list[spans->count].modify_revision = item->modify_revision;
    buffer_set(&spans->list[spans->count++].first, bytes_in(item->key));
}

/* Sets `successor` to the key that directly follows `key` in sort order. Only the highest possible
 * key, which consists of 0xff bytes, has no successor. `key` cannot be that key, because it
 * contains a slash. */
static void set_successor(struct buffer *successor, struct bytes key) {
    buffer_set(successor, key);
    if (key.size < KEY_SIZE_MAX) {
        buffer_append(successor, "", 1);
        return;
    }
    while (++successor->data[successor->size - 1] == 0)
        successor->size--;
}

/* Returns how many spans fit into a transaction beside the batch's own writes and conditions. */
static size_t room_for_spans(const struct batch *batch) {
    size_t parts = 2; /* the condition on new keys, and the write of `kept` */

    for (size_t i = 0; i < batch->count; i++)
        parts += batch->items[i].sets_mode ? 3 : 2;
    return MIN((size_t)SPANS_MAX, TRANSACTION_PARTS_MAX - parts);
}

static void add_own_key(struct push_attempt *attempt, const KeyValue *item, bool starts_run) {
    const struct batch *batch = attempt->batch;
    struct buffer *end;

    add_span(&attempt->singles, batch, item, 1);
    if (starts_run)
        add_span(&attempt->runs, batch, item, 2);
    check(attempt->runs.count > 0); /* add_span() never refuses the first span */
    end = &attempt->runs.list[attempt->runs.count - 1].end;
    set_successor(end, bytes_in(item->key));
    if (attempt->kept.size == 0 && !batch_has_key(batch, bytes_in(item->key)))
        buffer_set(&attempt->kept, bytes_in(item->key));
    attempt->keys++;
}

static int list_again(struct push_attempt *attempt, const struct write_plan *plan) {
    _cleanup_(key_stream_close) struct key_stream stream = {0};
    int status = key_stream_open_names(&stream, plan->invocation);
    bool in_run = false;

    for (; status == 0 && stream.item; status = key_stream_advance(&stream)) {
        const KeyValue *item = stream.item;
        bool is_own = item->lease == 0 &&
                      selection_contains(plan->invocation->arguments, bytes_in(item->key));

        if (is_own && item->modify_revision > plan->preview_revision)
            return refuse_changed(plan->invocation);
        if (is_own)
            add_own_key(attempt, item, !in_run);
        in_run = is_own;
    }
    attempt->revision = stream.revision;
    if (status == 0 && attempt->keys != plan->keys_without_lease)
        return refuse_changed(plan->invocation);
    return status;
}

/* ---- the transaction ---- */

static Compare *add_condition(struct push_attempt *attempt, struct bytes key, uint64_t revision) {
    size_t i = attempt->transaction.n_compares++;
    Compare *condition = attempt->condition_list[i] = &attempt->conditions[i];

    raftkv__v1__compare__init(condition);
    condition->key = bytes_field(key.data, key.size);
    condition->target_case = RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION;
    condition->modify_revision = revision;
    return condition;
}

/* Adds a condition to the transaction: no key of `range` has been written since the push listed the
 * keys. This resets `range`, so the caller sets its bounds afterwards. */
static Compare *add_range_condition(struct push_attempt *attempt, Raftkv__V1__KeyRange *range) {
    Compare *condition = add_condition(attempt, (struct bytes){0}, attempt->revision + 1);

    raftkv__v1__key_range__init(range);
    condition->range = range;
    condition->relation = RAFTKV__V1__RELATION__RELATION_LESS;
    return condition;
}

static struct batch_operation *add_write(struct push_attempt *attempt,
                                         const struct batch_item *item) {
    size_t i = attempt->transaction.n_operations++;

    attempt->write_list[i] = batch_operation_set(&attempt->writes[i], item);
    return &attempt->writes[i];
}

static void add_mode_write(struct push_attempt *attempt, const struct batch_item *item) {
    size_t i = attempt->transaction.n_operations++;

    attempt->write_list[i] = batch_operation_set_mode(&attempt->writes[i], item);
}

static void build_transaction(struct push_attempt *attempt, const struct write_plan *plan) {
    const struct batch *batch = attempt->batch;
    bool is_large = attempt->singles.count < attempt->keys, only_deletes = true;
    struct spans *spans = is_large ? &attempt->runs : &attempt->singles;

    raftkv__v1__transaction_request__init(&attempt->transaction);
    attempt->transaction.compares = attempt->condition_list;
    attempt->transaction.operations = attempt->write_list;
    attempt->transaction.always_respond = attempt->transaction.long_lists = true;
    for (size_t i = 0; i < batch->count; i++) {
        add_condition(attempt, batch->items[i].key, batch->items[i].expected);
        add_write(attempt, &batch->items[i]);
        if (batch->items[i].sets_mode)
            add_mode_write(attempt, &batch->items[i]);
        only_deletes &= batch->items[i].deletes;
    }
    add_range_condition(attempt, &attempt->whole)->target_case =
        RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION;
    attempt->whole.prefix = bytes_field_of(plan->invocation->arguments->prefix);
    for (struct span *span = spans->list; span < spans->list + spans->count; span++) {
        if (!is_large) {
            add_condition(attempt, buffer_bytes(&span->first), span->modify_revision);
            continue;
        }
        add_range_condition(attempt, &span->range);
        span->range.from = bytes_field(span->first.data, span->first.size);
        span->range.to = bytes_field(span->end.data, span->end.size);
    }
    if (is_large && only_deletes && attempt->kept.size > 0) {
        const struct batch_item same = {.key = buffer_bytes(&attempt->kept)};

        add_write(attempt, &same)->put.ignore_value = true;
    }
}

static int try_push(struct batch *batch, const struct write_plan *plan, bool *ret_written) {
    _cleanup_(attempt_free) struct push_attempt *attempt = xcalloc(1, sizeof *attempt);
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r, status;

    attempt->batch = batch;
    attempt->singles.count_max = attempt->runs.count_max = room_for_spans(batch);
    status = list_again(attempt, plan);
    if (status != 0)
        return status;
    build_transaction(attempt, plan);
    r = batch_send(batch, REQUEST_OF(TRANSACTION, transaction, &attempt->transaction), &response,
                   &failure);
    status = fail_call(plan->invocation, r, response, &failure);
    if (status != 0)
        return status;
    if (!response->transaction->succeeded && response->transaction->failed_compare < batch->count)
        return refuse_changed(plan->invocation);
    batch->revision = response->transaction->revision;
    *ret_written = response->transaction->succeeded;
    return 0;
}

int push_write_atomically(struct batch *batch, const struct write_plan *plan) {
    uint64_t deadline = transport_now() + plan->invocation->arguments->timeout_ms;

    if (batch->count == 0)
        return 0;
    /* Never resend this transaction without a session. If the first attempt took effect, the second
     * would mistake those writes for a competing push. */
    batch->writes.repeatable = false;
    do {
        bool written = false;
        int status = try_push(batch, plan, &written);

        if (status != 0 || written)
            return status;
    } while (transport_left(deadline) > 0);
    return fail_code(plan->invocation, ERROR_BUSY,
                     "Other keys below %s are created too often for a push to succeed. Give them a "
                     "prefix of their own.",
                     plan->invocation->arguments->prefix);
}
