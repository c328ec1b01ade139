#include "raftkvctl/bulk/mode_deletes.h"

#include <sys/param.h>
#include <unistd.h>

#include "proto/transactions.h"
#include "raftkvctl/compare/file_modes.h"

typedef Raftkv__V1__TransactionOperation Operation;
typedef Raftkv__V1__TransactionRequest Transaction;

enum { RANGES_OF_DELETE_MAX = 3 };

/* The modes of the keys that one operation deletes. */
struct mode_delete {
    struct file_modes_range range;
    bool is_of_key, is_otherwise;
    bool is_of_others; /* these modes would be deleted without their keys */
    bool is_needless;  /* the range has no mode */
    Raftkv__V1__ListRequest list;
    Raftkv__V1__DeleteRequest delete;
    Operation lookup, write;
};

static void add(struct mode_deletes *deletes, struct mode_delete mode, struct file_keys keys) {
    if (file_modes_range_set(&mode.range, keys))
        deletes->list[deletes->count++] = mode;
    else
        file_modes_range_deinit(&mode.range);
}

/* A range such as the prefix "." contains all modes, also those of the keys before and after it. */
static void note_others(struct mode_deletes *deletes, struct file_keys keys) {
    const struct mode_delete others = {.is_of_others = true};
    const struct bytes root = text_bytes(FILE_MODES_ROOT);
    _cleanup_(buffer_deinit) struct buffer after_prefix = BUFFER_NULL;
    struct bytes first = keys.first, end = keys.end;

    if (keys.prefix.size >= root.size || compare_with_prefix(root, keys.prefix) != 0 ||
        bytes_compare(first, root) >= 0 || (end.size > 0 && compare_with_prefix(end, root) <= 0))
        return;
    if (bytes_compare(keys.prefix, first) > 0)
        first = keys.prefix;
    if (keys.prefix.size > 0) {
        buffer_set(&after_prefix, keys.prefix);
        after_prefix.data[after_prefix.size - 1]++;
        if (end.size == 0 || bytes_compare(buffer_bytes(&after_prefix), end) < 0)
            end = buffer_bytes(&after_prefix);
    }
    if (first.size > 0)
        add(deletes, others, (struct file_keys){.end = first});
    if (end.size > 0)
        add(deletes, others, (struct file_keys){.first = end});
}

static bool may_delete_others(const struct mode_deletes *deletes) {
    for (size_t i = 0; i < deletes->count; i++)
        if (deletes->list[i].is_of_others && !deletes->list[i].is_needless)
            return true;
    return false;
}

static void note_deletes(struct mode_deletes *deletes, const Transaction *transaction,
                         bool is_otherwise) {
    const struct branch branch = transaction_branch(transaction, !is_otherwise);

    for (size_t i = 0; i < branch.count; i++) {
        const Raftkv__V1__DeleteRequest *delete = branch.operations[i]->delete_;
        struct mode_delete mode = {.is_otherwise = is_otherwise};
        struct file_keys keys;

        if (branch.operations[i]->body_case != RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE)
            continue;
        mode.is_of_key = !delete->range;
        if (mode.is_of_key && !file_may_have_mode(bytes_in(delete->key)))
            continue;
        keys = mode.is_of_key ? file_keys_between(bytes_in(delete->key), bytes_in(delete->key))
                              : (struct file_keys){.prefix = bytes_in(delete->range->prefix),
                                                   .first = bytes_in(delete->range->from),
                                                   .end = bytes_in(delete->range->to)};
        add(deletes, mode, keys);
        if (!mode.is_of_key)
            note_others(deletes, keys);
    }
}

static Operation *lookup_of(struct mode_delete *mode) {
    mode->list = file_modes_range_list(&mode->range);
    mode->list.keys_only = true;
    mode->list.limit = 1;
    raftkv__v1__transaction_operation__init(&mode->lookup);
    mode->lookup.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST;
    mode->lookup.list = &mode->list;
    return &mode->lookup;
}

static Operation *write_of(struct mode_delete *mode) {
    raftkv__v1__delete_request__init(&mode->delete);
    if (mode->is_of_key)
        mode->delete.key = mode->range.message.from;
    else
        mode->delete.range = &mode->range.message;
    raftkv__v1__transaction_operation__init(&mode->write);
    mode->write.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
    mode->write.delete_ = &mode->delete;
    return &mode->write;
}

/* Finds the ranges that have no mode. For a user who may only write, none counts as empty. The same
 * holds for an ordinary account on D-Bus, where polkit could ask for a password just for this
 * read, unless the delete would otherwise be refused. */
static int find_needless(struct mode_deletes *deletes, struct invocation *invocation) {
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_free_ Operation **lookups = NULL;
    Transaction transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    struct failure failure = {0};
    int r, status;

    if (deletes->count == 0 ||
        (invocation->route->bus && geteuid() != 0 && !may_delete_others(deletes)))
        return 0;
    transaction.operations = lookups = xcalloc(deletes->count, sizeof *lookups);
    transaction.n_operations = deletes->count;
    transaction.long_lists = deletes->count > OPERATIONS_OF_TRANSACTION_MAX;
    for (size_t i = 0; i < deletes->count; i++)
        lookups[i] = lookup_of(&deletes->list[i]);
    r = invocation_try(invocation, REQUEST_OF(TRANSACTION, transaction, &transaction), &response,
                       &failure);
    if (r == 0 && response_code(response) == ERROR_PERMISSION_DENIED)
        return 0;
    status = fail_call(invocation, r, response, &failure);
    if (status != 0)
        return status;
    for (size_t i = 0; i < MIN(deletes->count, response->transaction->n_results); i++) {
        const Raftkv__V1__TransactionResult *result = response->transaction->results[i];

        deletes->list[i].is_needless =
            result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST &&
            result->list->n_items == 0 && result->list->continuation.len == 0;
    }
    return 0;
}

/* Returns a malloc'd copy of the branch, with the deletes of its modes. */
static struct branch extend(struct mode_deletes *deletes, const Transaction *transaction,
                            bool is_otherwise) {
    const struct branch own = transaction_branch(transaction, !is_otherwise);
    struct branch all = {xcalloc(own.count + deletes->count + 1, sizeof *own.operations), 0};

    for (size_t i = 0; i < own.count; i++)
        all.operations[all.count++] = own.operations[i];
    for (struct mode_delete *mode = deletes->list; mode < deletes->list + deletes->count; mode++)
        if (mode->is_otherwise == is_otherwise && !mode->is_needless)
            all.operations[all.count++] = write_of(mode);
    deletes->transaction.long_lists |=
        own.count <= OPERATIONS_OF_TRANSACTION_MAX && all.count > OPERATIONS_OF_TRANSACTION_MAX;
    return all;
}

int mode_deletes_add(struct mode_deletes *deletes, struct invocation *invocation,
                     const Transaction *transaction, const char *kind) {
    struct branch operations, otherwise;
    int status;

    deletes->list =
        xcalloc(RANGES_OF_DELETE_MAX * (transaction->n_operations + transaction->n_otherwise) + 1,
                sizeof *deletes->list);
    note_deletes(deletes, transaction, false);
    note_deletes(deletes, transaction, true);
    status = find_needless(deletes, invocation);
    if (status != 0) {
        _cleanup_free_ char *cause = invocation->failure.message;

        invocation->failure.message =
            xasprintf("%s That was the look-up of the keys' modes. The %s request was not sent.",
                      cause, kind);
        return status;
    }
    if (may_delete_others(deletes))
        return fail_code(invocation, ERROR_INVALID_ARGUMENT,
                         "The range contains " FILE_MODES_ROOT ", so private files outside the "
                         "range could become readable for all. Nothing was changed. Delete the "
                         "keys before \"" FILE_MODES_ROOT "\" and those from \".file-modes0\" "
                         "separately.");
    deletes->transaction = *transaction;
    operations = extend(deletes, transaction, false);
    otherwise = extend(deletes, transaction, true);
    deletes->transaction.operations = operations.operations;
    deletes->transaction.n_operations = operations.count;
    deletes->transaction.otherwise = otherwise.operations;
    deletes->transaction.n_otherwise = otherwise.count;
    return 0;
}

void mode_deletes_deinit(struct mode_deletes *deletes) {
    for (size_t i = 0; i < deletes->count; i++)
        file_modes_range_deinit(&deletes->list[i].range);
    free(deletes->list);
    free(deletes->transaction.operations);
    free(deletes->transaction.otherwise);
}
