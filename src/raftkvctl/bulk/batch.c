/*
 * A batch is sent as one transaction. A conflict on one key must not fail the others, so each
 * conditional write is a nested transaction of its own. A batch can have more writes than a
 * transaction may have operations, so there are three levels: the batch, groups of writes, and
 * single writes.
 *
 * Each conditional write requires that its key is still as the preview saw it, so a batch can
 * safely be sent twice.
 */
#include "raftkvctl/bulk/batch.h"

#include <sys/param.h>

#include "base/limits.h"
#include "base/without_const.h"
#include "proto/bytes.h"
#include "raftkvctl/bulk/known_leases.h"
#include "raftkvctl/compare/file_modes.h"

typedef Raftkv__V1__Compare Compare;
typedef Raftkv__V1__TransactionOperation Operation;
typedef Raftkv__V1__TransactionRequest Transaction;

enum {
    GROUP_ITEMS = OPERATIONS_OF_TRANSACTION_MAX,
    GROUPS_MAX = (BATCH_ITEMS_MAX + GROUP_ITEMS - 1) / GROUP_ITEMS,
    COMPARES_MAX = 3,
    ITEM_OVERHEAD = 80, /* the bytes that an encoded item needs beyond its key and value */
    CONDITIONAL_BYTES_MAX = ENTRY_SIZE_MAX - 512,
    PLAIN_BYTES_MAX = 1024 * 1024,
};

_Static_assert(GROUPS_MAX + BATCH_ITEMS_MAX * (1 + COMPARES_MAX) + 2 <= TRANSACTION_PARTS_MAX,
               "a batch fits into a transaction");
_Static_assert((int)BATCH_ITEMS_MAX <= KNOWN_LEASES_MAX, "its leases can be looked up together");

/* ---- items ---- */

struct batch *batch_new(struct invocation *invocation, bool conditional) {
    struct batch *batch = xcalloc(1, sizeof *batch);

    /* Sending a batch twice is harmless: the second attempt either writes the same values again, or
     * fails its conditions. */
    batch->writes = (struct writes){.invocation = invocation, .repeatable = true};
    batch->conditional = conditional;
    return batch;
}

void batch_reset(struct batch *batch) {
    for (size_t i = 0; i < batch->count; i++) {
        free(without_const(batch->items[i].key.data));
        free(without_const(batch->items[i].value.data));
        free(without_const(batch->items[i].mode_key.data));
    }
    batch->count = batch->bytes = 0;
}

struct batch *batch_free(struct batch *batch) {
    if (!batch)
        return NULL;
    writes_end(&batch->writes);
    batch_reset(batch);
    free(batch);
    return NULL;
}

void batch_item_set_mode(struct batch_item *item, unsigned mode) {
    item->sets_mode = file_may_have_mode(item->key);
    item->mode = mode;
}

size_t batch_item_size(const struct batch_item *item) {
    size_t mode_size = item->sets_mode ? item->key.size + ITEM_OVERHEAD : 0;

    return COMPARES_MAX * item->key.size + item->value.size + ITEM_OVERHEAD + mode_size;
}

bool batch_holds(uint64_t count, uint64_t size) {
    return count <= 1 || (count <= BATCH_ITEMS_MAX && size <= CONDITIONAL_BYTES_MAX);
}

static size_t size_in(const struct batch *batch, const struct batch_item *item) {
    return batch->conditional ? batch_item_size(item) : item->key.size + item->value.size;
}

bool batch_has_key(const struct batch *batch, struct bytes key) {
    for (size_t i = 0; i < batch->count; i++)
        if (batch->items[i].key.size == key.size && bytes_compare(batch->items[i].key, key) == 0)
            return true;
    return false;
}

bool batch_can_take(const struct batch *batch, const struct batch_item *item) {
    size_t size = batch->bytes + size_in(batch, item);

    if (batch->conditional ? !batch_holds(batch->count + 1, size)
                           : batch->count == GROUP_ITEMS || size > PLAIN_BYTES_MAX)
        return batch->count == 0;
    for (size_t i = 0; i < batch->count; i++)
        if (bytes_compare(file_key_of(batch->items[i].key), file_key_of(item->key)) == 0)
            return false;
    return true;
}

void batch_append(struct batch *batch, const struct batch_item *item) {
    struct batch_item *copy = &batch->items[batch->count++];
    struct buffer mode_key = BUFFER_NULL;

    if (item->sets_mode)
        file_mode_key(item->key, &mode_key);
    *copy = *item;
    copy->mode_key = buffer_bytes(&mode_key);
    copy->key.data = xmemdup(item->key.data, item->key.size);
    copy->value.data = xmemdup(item->value.data, item->value.size);
    copy->outcome = BATCH_WRITTEN;
    batch->bytes += size_in(batch, item);
}

/* ---- requests ---- */

/* A nested transaction. */
struct nested {
    Operation operation;
    Transaction transaction;
};

/* The protobuf messages that make up one item's part of the transaction. */
struct part {
    struct batch_item *item;
    struct nested nested;
    Compare compares[COMPARES_MAX], *compare_list[COMPARES_MAX];
    struct batch_operation write, mode_write;
    Operation *write_list[2];
};

struct message {
    Request request;
    Transaction transaction;
    struct nested groups[GROUPS_MAX];
    Operation *group_list[GROUPS_MAX + 1], *part_list[BATCH_ITEMS_MAX];
    struct part parts[BATCH_ITEMS_MAX], guard;
    size_t count;
};

static ProtobufCBinaryData field_of(struct bytes bytes) {
    return bytes_field(bytes.data, bytes.size);
}

static Operation *nest(struct nested *nested, Operation **operations, size_t count) {
    raftkv__v1__transaction_request__init(&nested->transaction);
    nested->transaction.operations = operations;
    nested->transaction.n_operations = count;
    raftkv__v1__transaction_operation__init(&nested->operation);
    nested->operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION;
    nested->operation.transaction = &nested->transaction;
    return &nested->operation;
}

static struct part *add_part(struct message *message, struct batch_item *item, bool writes) {
    struct part *part = &message->parts[message->count];

    part->item = item;
    message->part_list[message->count++] = nest(&part->nested, part->write_list, writes);
    part->nested.transaction.compares = part->compare_list;
    return part;
}

static Compare *add_compare(struct part *part, Raftkv__V1__Compare__TargetCase target) {
    size_t i = part->nested.transaction.n_compares++;
    Compare *compare = part->compare_list[i] = &part->compares[i];

    raftkv__v1__compare__init(compare);
    compare->key = field_of(part->item->key);
    compare->target_case = target;
    return compare;
}

Operation *batch_operation_set(struct batch_operation *write, const struct batch_item *item) {
    raftkv__v1__transaction_operation__init(&write->operation);
    raftkv__v1__put_request__init(&write->put);
    raftkv__v1__delete_request__init(&write->delete);
    write->put.key = write->delete.key = field_of(item->key);
    write->put.value = field_of(item->value);
    write->put.lease = item->lease;
    if (item->deletes) {
        write->operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
        write->operation.delete_ = &write->delete;
    } else {
        write->operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
        write->operation.put = &write->put;
    }
    return &write->operation;
}

/* Returns the write of the item's mode as an item of its own. */
static struct batch_item mode_item_of(const struct batch_item *item) {
    return (struct batch_item){.key = item->mode_key,
                               .value = text_bytes(file_mode_text(item->mode)),
                               .deletes = item->mode == 0};
}

Operation *batch_operation_set_mode(struct batch_operation *write, const struct batch_item *item) {
    const struct batch_item mode = mode_item_of(item);

    return batch_operation_set(write, &mode);
}

static Request *finish(struct message *message, bool in_groups) {
    Transaction *transaction = &message->transaction;

    raftkv__v1__transaction_request__init(transaction);
    transaction->operations = in_groups ? message->group_list : message->part_list;
    transaction->n_operations = in_groups ? 0 : message->count;
    for (size_t i = 0; in_groups && i < message->count; i += GROUP_ITEMS)
        message->group_list[transaction->n_operations++] =
            nest(&message->groups[i / GROUP_ITEMS], &message->part_list[i],
                 MIN(message->count - i, (size_t)GROUP_ITEMS));
    message->request = *REQUEST_OF(TRANSACTION, transaction, transaction);
    return &message->request;
}

static const Raftkv__V1__TransactionResponse *
nested_result(const Raftkv__V1__TransactionResponse *response, size_t i) {
    if (!response || i >= response->n_results ||
        response->results[i]->body_case != RAFTKV__V1__TRANSACTION_RESULT__BODY_TRANSACTION)
        return NULL;
    return response->results[i]->transaction;
}

static const Raftkv__V1__TransactionResponse *result_of_part(const Response *response, size_t i) {
    return nested_result(nested_result(response->transaction, i / GROUP_ITEMS), i % GROUP_ITEMS);
}

static int check_results(const struct batch *batch, const Response *response, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!result_of_part(response, i))
            return fail_code(batch->writes.invocation, ERROR_INTERNAL,
                             "The node's response lacks a result.");
    return 0;
}

/* ---- writing ---- */

/* After the node has refused a batch, marks the items whose lease has ended or belongs to another
 * user, so that the next attempt skips them. Checking the leases before the first attempt would
 * skip too many items, because a node with etcd's access rules accepts another user's lease. */
static int drop_unusable_leases(struct batch *batch, bool *ret_any) {
    struct known_leases known = {0};
    int status;

    for (struct batch_item *item = batch->items; item < batch->items + batch->count; item++)
        if (item->outcome == BATCH_WRITTEN)
            known_leases_add(&known, item->lease);
    status = known_leases_look_up(&known, batch->writes.invocation);
    if (status != 0)
        return status;
    for (struct batch_item *item = batch->items; item < batch->items + batch->count; item++) {
        const struct lease_identity *lease;

        if (item->lease == 0 || item->outcome != BATCH_WRITTEN)
            continue;
        lease = known_leases_find(&known, item->lease);
        if (!lease || lease->of_other_user) {
            item->outcome = BATCH_LEASE_GONE;
            *ret_any = true;
        }
    }
    return 0;
}

/* Adds the batch's unwritten items to the request. Returns whether any of them has an
 * `absent_since` condition, which the node can check only with its history. */
static bool add_writes(struct batch *batch, struct message *message) {
    bool needs_history = false;

    for (struct batch_item *item = batch->items; item < batch->items + batch->count; item++) {
        struct part *part;

        if (item->outcome != BATCH_WRITTEN)
            continue;
        part = add_part(message, item, true);
        part->write_list[0] = batch_operation_set(&part->write, item);
        if (item->sets_mode)
            part->write_list[part->nested.transaction.n_operations++] =
                batch_operation_set_mode(&part->mode_write, item);
        if (!batch->conditional) {
            /* A single write without a condition needs no nested transaction. */
            if (!item->sets_mode)
                message->part_list[message->count - 1] = &part->write.operation;
        } else if (item->expected == 0 && batch->absent_since > 0) {
            add_compare(part, RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE)->absent_since =
                batch->absent_since;
            needs_history = true;
        } else {
            add_compare(part, RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION)->modify_revision =
                item->expected;
        }
    }
    return needs_history;
}

/* Adds two things to the transaction that finish() has built: the condition that the key
 * batch->guard still has its value, and a put that rewrites that key. */
static void add_guard(struct batch *batch, struct message *message) {
    Transaction *transaction = &message->transaction;
    struct part *guard = &message->guard;

    guard->item = &batch->guard;
    add_compare(guard, RAFTKV__V1__COMPARE__TARGET_VALUE)->value = field_of(batch->guard.value);
    transaction->compares = guard->compare_list;
    transaction->n_compares = 1;
    transaction->long_lists = true;
    if (!batch_has_key(batch, batch->guard.key))
        transaction->operations[transaction->n_operations++] =
            batch_operation_set(&guard->write, &batch->guard);
}

/* A condition that needs the key history has failed with the error `code`. Returns an explanation
 * for the user, or NULL if the error has nothing to do with the history. */
static const char *history_obstacle(enum error_code code) {
    switch (code) {
    case ERROR_COMPACTED:
        return "The history has been compacted";
    case ERROR_UNAVAILABLE:
        return "A member is unavailable";
    default:
        return NULL;
    }
}

int batch_send(struct batch *batch, Request *request, Response **ret, struct failure *failure) {
    int r = writes_try(&batch->writes, request, ret, failure);

    batch->outcome_unknown =
        r != 0 ? failure->outcome_unknown : (*ret)->error && (*ret)->error->outcome_unknown;
    return r;
}

static int try_write(struct batch *batch, bool *ret_again) {
    struct invocation *invocation = batch->writes.invocation;
    _cleanup_free_ struct message *message = xcalloc(1, sizeof *message);
    _cleanup_(response_free) Response *response = NULL;
    bool needs_history = add_writes(batch, message);
    struct failure failure = {0};
    enum error_code refusal;
    int r, status = 0;

    if (message->count == 0)
        return 0;
    finish(message, batch->conditional);
    if (batch->guard.key.size > 0)
        add_guard(batch, message);
    r = batch_send(batch, &message->request, &response, &failure);
    refusal = r != 0 || batch->outcome_unknown ? ERROR_OK : response_code(response);
    if (refusal == ERROR_COMPARE_FAILED)
        return fail_code(invocation, refusal,
                         "Another push, revert or delete has taken over the keys below %s.",
                         invocation->arguments->prefix);
    if (needs_history && history_obstacle(refusal)) {
        warning("%s, so keys that were created and deleted again after the "
                "preview are not noticed.",
                history_obstacle(refusal));
        batch->absent_since = 0;
        *ret_again = true;
    }
    if (refusal == ERROR_NO_SPACE && batch->tolerates_no_space) {
        for (size_t i = 0; i < message->count; i++)
            message->parts[i].item->outcome = BATCH_NO_SPACE;
        return 0;
    }
    if (refusal == ERROR_NOT_FOUND)
        status = drop_unusable_leases(batch, ret_again);
    if (status != 0 || *ret_again)
        return status;
    status = fail_call(invocation, r, response, &failure);
    if (status == 0 && batch->conditional)
        status = check_results(batch, response, message->count);
    if (status != 0)
        return status;
    batch->revision = response->transaction->revision;
    if (batch->conditional && batch->writes.was_repeated)
        warning("A batch with an unknown outcome was sent again, so the counts may be inexact: its "
                "first attempt may have written keys that are reported as kept or skipped.");
    for (size_t i = 0; batch->conditional && i < message->count; i++)
        if (!result_of_part(response, i)->succeeded)
            message->parts[i].item->outcome = BATCH_CONFLICT;
    return 0;
}

int batch_write(struct batch *batch) {
    for (;;) {
        bool again = false;
        int status = try_write(batch, &again);

        if (status != 0 || !again)
            return status;
    }
}

/* ---- comparing ---- */

/* Sends the values to the node for comparison. Fetching the current values instead could exceed the
 * size limit of a response. */
static int compare_items(struct batch *batch, struct batch_item *items, size_t count) {
    _cleanup_free_ struct message *message = xcalloc(1, sizeof *message);
    _cleanup_(response_free) Response *response = NULL;
    int status;

    if (count == 0)
        return 0;
    for (struct batch_item *item = items; item < items + count; item++) {
        struct part *part = add_part(message, item, false);

        add_compare(part, RAFTKV__V1__COMPARE__TARGET_EXISTS)->exists = !item->deletes;
        if (item->deletes)
            continue;
        add_compare(part, RAFTKV__V1__COMPARE__TARGET_VALUE)->value = field_of(item->value);
        /* Compare the lease too, if the request has room for it. Each comparison carries a copy of
         * the key, so a third one may not fit if the key and the value are very large. */
        if (batch_item_size(item) <= CONDITIONAL_BYTES_MAX)
            add_compare(part, RAFTKV__V1__COMPARE__TARGET_LEASE)->lease = item->lease;
    }
    invocation_restart_timeout(batch->writes.invocation);
    status = invocation_call(batch->writes.invocation, finish(message, true), &response);
    if (status == 0)
        status = check_results(batch, response, count);
    for (size_t i = 0; status == 0 && i < count; i++) {
        const Raftkv__V1__TransactionResponse *result = result_of_part(response, i);
        bool is_missing = result->failed_compare == 0 && !items[i].deletes;

        items[i].state = result->succeeded ? BATCH_SAME
                         : is_missing      ? BATCH_MISSING
                                           : BATCH_DIFFERENT;
    }
    return status;
}

static bool needs_mode_compared(const struct batch_item *item) {
    return item->sets_mode && item->state == BATCH_SAME;
}

/* The modes take a request of their own, because the first one may have no room for them. */
int batch_compare(struct batch *batch) {
    _cleanup_free_ struct batch_item *modes = xcalloc(BATCH_ITEMS_MAX, sizeof *modes);
    size_t count = 0;
    int status = compare_items(batch, batch->items, batch->count);

    if (status != 0)
        return status;
    for (size_t i = 0; i < batch->count; i++)
        if (needs_mode_compared(&batch->items[i]))
            modes[count++] = mode_item_of(&batch->items[i]);
    status = compare_items(batch, modes, count);
    for (size_t i = 0, next = 0; status == 0 && i < batch->count; i++)
        if (needs_mode_compared(&batch->items[i]) && modes[next++].state != BATCH_SAME)
            batch->items[i].state = BATCH_DIFFERENT;
    return status;
}
