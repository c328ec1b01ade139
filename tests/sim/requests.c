#include "requests.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "history.h"
#include "kv/kv.h"
#include "proto/requests.h"
#include "world.h"

/* The usual maximum size of a value, in bytes. Larger values occur only in single puts, because a
 * whole write must fit into one log file, and some machines have small log files. */
enum { USUAL_SIZE = 300 };

/* Allocates and initializes a message that protobuf_c_message_free_unpacked() can free. */
#define NEW(type, name)                                 \
    ({                                                  \
        __typeof__(type) *_new = xmalloc(sizeof *_new); \
        raftkv__v1__##name##__init(_new);               \
        _new;                                           \
    })

static ProtobufCBinaryData text(const char *format, ...) __attribute__((format(printf, 1, 2)));
static ProtobufCBinaryData text(const char *format, ...) {
    char *made = xmalloc(16);
    va_list arguments;
    int size;

    va_start(arguments, format);
    size = vsnprintf(made, 16, format, arguments);
    va_end(arguments);
    return (ProtobufCBinaryData){(size_t)size, (uint8_t *)made};
}

static ProtobufCBinaryData name_of(unsigned key) {
    return text("k%02u", key);
}

static size_t draw_size(size_t value_max) {
    return chance_between(8, chance_one_in(50) ? value_max : USUAL_SIZE);
}

/* ---- conditions ---- */

static Raftkv__V1__Compare *draw_compare(unsigned key, uint64_t answered) {
    const struct version *known = model_at(key, answered);
    Raftkv__V1__Compare *compare = NEW(Raftkv__V1__Compare, compare);

    compare->relation = chance_one_in(3) ? (Raftkv__V1__Relation)chance_below(4)
                                         : RAFTKV__V1__RELATION__RELATION_EQUAL;
    switch (known->value.len > USUAL_SIZE ? 4 : chance_below(6)) {
    case 0:
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
        compare->exists = known->exists;
        /* The mask turns the relation into NOT_EQUAL or EQUAL. */
        compare->relation &= RAFTKV__V1__RELATION__RELATION_NOT_EQUAL;
        break;
    case 1:
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION;
        compare->create_revision = known->create_revision;
        break;
    case 2:
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_VERSION;
        compare->version = known->version;
        break;
    case 3:
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_VALUE;
        compare->value =
            (ProtobufCBinaryData){known->value.len, xmemdup(known->value.data, known->value.len)};
        break;
    case 5:
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_LEASE;
        compare->lease = known->lease;
        break;
    default:
        compare->target_case = RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION;
        compare->modify_revision = known->exists ? known->revision : 0;
        break;
    }
    return compare;
}

/* ---- single operations ---- */

static Raftkv__V1__PutRequest *new_put(uint64_t number, unsigned key, size_t size) {
    Raftkv__V1__PutRequest *put = NEW(Raftkv__V1__PutRequest, put_request);

    put->key = name_of(key);
    put->value = (ProtobufCBinaryData){size, model_value(number, size)};
    return put;
}

static Raftkv__V1__DeleteRequest *new_delete(unsigned key) {
    Raftkv__V1__DeleteRequest *delete = NEW(Raftkv__V1__DeleteRequest, delete_request);

    delete->key = name_of(key);
    return delete;
}

static Raftkv__V1__DeleteRequest *new_range_delete(unsigned from, unsigned to) {
    Raftkv__V1__DeleteRequest *delete = NEW(Raftkv__V1__DeleteRequest, delete_request);

    delete->range = NEW(Raftkv__V1__KeyRange, key_range);
    delete->range->from = name_of(from);
    delete->range->to = name_of(to);
    return delete;
}

static Raftkv__V1__GetRequest *new_get(unsigned key) {
    Raftkv__V1__GetRequest *get = NEW(Raftkv__V1__GetRequest, get_request);

    get->key = name_of(key);
    return get;
}

/* Returns 0 (no revision), except in one of `one_in` calls. Then it usually returns a recent
 * revision, which may be just ahead of the cluster. */
static uint64_t draw_revision(uint64_t answered, unsigned one_in) {
    return chance_one_in(one_in) ? answered + 2 - chance_latency(1, answered + 2) : 0;
}

static Raftkv__V1__GetRequest *draw_get(unsigned key, uint64_t answered) {
    Raftkv__V1__GetRequest *get = new_get(key);

    get->revision = draw_revision(answered, 6);
    get->allow_missing = get->revision > 0;
    return get;
}

/* Draws a list request for a range of keys, for the ten keys with one prefix, or for all keys. */
static Raftkv__V1__ListRequest *draw_list(unsigned first, uint64_t answered) {
    Raftkv__V1__ListRequest *list = NEW(Raftkv__V1__ListRequest, list_request);
    uint64_t die = chance_below(4);

    if (die == 0)
        list->prefix = text("k%u", first / 10);
    if (die == 1)
        list->from = name_of(first);
    if (die <= 1 && chance_one_in(2))
        list->to = name_of(first + 1 + (unsigned)chance_below(HISTORY_GROUP));
    list->limit = (uint32_t)chance_below(5);
    list->max_bytes = chance_one_in(3) ? chance_between(1, 1000) : 0;
    list->reverse = chance_one_in(2);
    list->keys_only = chance_one_in(3);
    list->count_only = chance_one_in(6);
    list->revision = draw_revision(answered, 5);
    list->with_total = chance_one_in(3);
    if (!list->count_only && chance_one_in(3))
        list->sort = (Raftkv__V1__SortTarget)chance_below(5);
    list->min_create_revision = draw_revision(answered, 12);
    list->max_create_revision = draw_revision(answered, 12);
    list->min_modify_revision = draw_revision(answered, 12);
    list->max_modify_revision = draw_revision(answered, 12);
    return list;
}

/* ---- transactions ---- */

static Raftkv__V1__TransactionOperation *
new_operation(Raftkv__V1__TransactionOperation__BodyCase body, void *request) {
    Raftkv__V1__TransactionOperation *operation =
        NEW(Raftkv__V1__TransactionOperation, transaction_operation);

    operation->body_case = body;
    operation->put = request;
    return operation;
}

static Raftkv__V1__TransactionOperation *draw_read(unsigned key, uint64_t answered) {
    if (chance_one_in(3))
        return new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST,
                             draw_list(key, answered));
    return new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET, draw_get(key, answered));
}

static Raftkv__V1__TransactionOperation *draw_write(uint64_t number, unsigned key) {
    Raftkv__V1__PutRequest *put;

    if (chance_one_in(3)) {
        Raftkv__V1__DeleteRequest *delete =
            chance_one_in(2) ? new_delete(key) : new_range_delete(key, key + 1);

        delete->previous = chance_one_in(2);
        return new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE, delete);
    }
    put = new_put(number, key, draw_size(USUAL_SIZE));
    put->ignore_lease = chance_one_in(8);
    put->ignore_value = chance_one_in(8);
    if (put->ignore_value)
        put->value.len = 0;
    return new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT, put);
}

static void compare_absence(Raftkv__V1__Compare *compare, uint64_t answered) {
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE)
        free(compare->value.data);
    compare->relation = RAFTKV__V1__RELATION__RELATION_EQUAL;
    compare->target_case = RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE;
    compare->absent_since = answered - chance_below(answered < 50 ? answered : 50);
}

/* A transaction without operations, with conditions on the keys of a group. */
static Raftkv__V1__TransactionRequest *draw_conditions(unsigned first, uint64_t answered) {
    Raftkv__V1__TransactionRequest *transaction =
        NEW(Raftkv__V1__TransactionRequest, transaction_request);

    transaction->n_compares = chance_below(3);
    transaction->compares = xcalloc(3, sizeof *transaction->compares);
    for (size_t i = 0; i < transaction->n_compares; i++) {
        unsigned key = first + (unsigned)chance_below(HISTORY_GROUP);
        Raftkv__V1__Compare *compare = draw_compare(key, answered);

        transaction->compares[i] = compare;
        if (!chance_one_in(5)) {
            compare->key = name_of(key);
            if (answered > 0 && !model_at(key, answered)->exists && chance_one_in(3))
                compare_absence(compare, answered);
            continue;
        }
        compare->range = NEW(Raftkv__V1__KeyRange, key_range);
        compare->range->from = name_of(key);
        compare->range->to = name_of(first + HISTORY_GROUP);
    }
    return transaction;
}

static Raftkv__V1__TransactionOperation *perhaps_nest(Raftkv__V1__TransactionOperation *operation,
                                                      unsigned first, uint64_t answered) {
    for (unsigned depth = 0; depth < 3 && chance_one_in(4); depth++) {
        Raftkv__V1__TransactionRequest *nested = draw_conditions(first, answered);

        if (chance_one_in(3)) {
            nested->otherwise = xmemdup(&operation, sizeof(void *));
            nested->n_otherwise = 1;
        } else {
            nested->operations = xmemdup(&operation, sizeof(void *));
            nested->n_operations = 1;
        }
        operation = new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION, nested);
    }
    return operation;
}

/*
 * Draws operations on the keys of a group, in any order. Each key is written at most once. A branch
 * that writes always has a put, so that the log shows whether it was executed.
 */
static size_t draw_operations(uint64_t number, unsigned first, uint64_t answered,
                              Raftkv__V1__TransactionOperation ***ret) {
    bool writes = !chance_one_in(4);
    unsigned put = first + (unsigned)chance_below(HISTORY_GROUP);
    size_t count = 0;

    *ret = xcalloc(2 * HISTORY_GROUP, sizeof **ret);
    for (unsigned key = first; key < first + HISTORY_GROUP; key++) {
        if (writes && key == put)
            (*ret)[count++] = new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT,
                                            new_put(number, key, draw_size(USUAL_SIZE)));
        else if (writes && chance_one_in(2))
            (*ret)[count++] = perhaps_nest(draw_write(number, key), first, answered);
        if (chance_one_in(3))
            (*ret)[count++] = perhaps_nest(draw_read(key, answered), first, answered);
    }
    for (size_t i = count; i > 1; i--) {
        size_t other = chance_below(i);
        Raftkv__V1__TransactionOperation *operation = (*ret)[other];

        (*ret)[other] = (*ret)[i - 1];
        (*ret)[i - 1] = operation;
    }
    return count;
}

static Raftkv__V1__TransactionRequest *draw_transaction(uint64_t number, unsigned key,
                                                        uint64_t answered) {
    unsigned first = key / HISTORY_GROUP * HISTORY_GROUP;
    Raftkv__V1__TransactionRequest *transaction = draw_conditions(first, answered);

    transaction->always_respond = chance_one_in(3);
    transaction->n_operations = draw_operations(number, first, answered, &transaction->operations);
    if (chance_one_in(2))
        transaction->n_otherwise =
            draw_operations(number, first, answered, &transaction->otherwise);
    if (transaction->n_compares + transaction->n_operations + transaction->n_otherwise == 0 &&
        !transaction->always_respond) {
        transaction->operations[0] = draw_read(key, answered);
        transaction->n_operations = 1;
    }
    return transaction;
}

/* ---- requests ---- */

static Raftkv__V1__Request *new_request(uint64_t number, Raftkv__V1__Request__BodyCase body,
                                        void *message) {
    Raftkv__V1__Request *request = NEW(Raftkv__V1__Request, request);

    request->id = number;
    request->body_case = body;
    request->put = message;
    return request;
}

Raftkv__V1__Request *requests_put(uint64_t number, unsigned key, size_t size) {
    return new_request(number, RAFTKV__V1__REQUEST__BODY_PUT, new_put(number, key, size));
}

Raftkv__V1__Request *requests_delete(uint64_t number, unsigned key) {
    return new_request(number, RAFTKV__V1__REQUEST__BODY_DELETE, new_delete(key));
}

Raftkv__V1__Request *requests_get(uint64_t number, unsigned key) {
    return new_request(number, RAFTKV__V1__REQUEST__BODY_GET, new_get(key));
}

static Raftkv__V1__Request *draw_put(const struct requests_options *options, uint64_t number,
                                     unsigned key, uint64_t answered) {
    Raftkv__V1__PutRequest *put = new_put(number, key, draw_size(options->value_max));

    if (chance_one_in(5))
        put->only_if = draw_compare(key, answered);
    put->previous = chance_one_in(10);
    return new_request(number, RAFTKV__V1__REQUEST__BODY_PUT, put);
}

static Raftkv__V1__Request *draw_delete(uint64_t number, unsigned key, uint64_t answered) {
    Raftkv__V1__DeleteRequest *delete;

    if (chance_one_in(4)) {
        delete = new_range_delete(key, key + 1 + (unsigned)chance_below(2 * HISTORY_GROUP));
    } else {
        delete = new_delete(key);
        if (chance_one_in(4))
            delete->only_if = draw_compare(key, answered);
    }
    delete->previous = chance_one_in(4);
    return new_request(number, RAFTKV__V1__REQUEST__BODY_DELETE, delete);
}

/* A third of the reads get a minimum revision. It may not have been written yet, so the read may
 * wait. */
static uint64_t draw_min_revision(uint64_t answered) {
    return chance_one_in(3) ? answered + chance_below(3) : 0;
}

Raftkv__V1__Request *requests_draw(const struct requests_options *options, uint64_t number,
                                   uint64_t answered) {
    unsigned key = (unsigned)chance_below(options->keys);
    uint64_t die = chance_below(100);
    Raftkv__V1__Request *request;

    if (die < 40)
        return draw_put(options, number, key, answered);
    if (die < 50)
        return draw_delete(number, key, answered);
    if (die < 60)
        return new_request(number, RAFTKV__V1__REQUEST__BODY_TRANSACTION,
                           draw_transaction(number, key, answered));
    if (die < 90) {
        request = new_request(number, RAFTKV__V1__REQUEST__BODY_GET, draw_get(key, answered));
        request->get->stale = chance_one_in(4);
        request->get->min_revision = draw_min_revision(answered);
        return request;
    }
    request = new_request(number, RAFTKV__V1__REQUEST__BODY_LIST, draw_list(key, answered));
    request->list->stale = chance_one_in(4);
    request->list->min_revision = draw_min_revision(answered);
    return request;
}

Raftkv__V1__Request *requests_list(uint64_t answered) {
    Raftkv__V1__ListRequest *list = draw_list((unsigned)chance_below(HISTORY_GROUP), answered);

    list->stale = chance_one_in(4);
    return new_request(0, RAFTKV__V1__REQUEST__BODY_LIST, list);
}

Raftkv__V1__Request *requests_next_page(uint64_t number, const Raftkv__V1__ListRequest *list,
                                        const Raftkv__V1__ListResponse *page) {
    ProtobufCBinaryData continuation = page->continuation;
    size_t size = raftkv__v1__list_request__get_packed_size(list);
    _cleanup_free_ uint8_t *data = xmalloc(size);
    Raftkv__V1__ListRequest *next;

    raftkv__v1__list_request__pack(list, data);
    next = raftkv__v1__list_request__unpack(NULL, size, data);
    if (list->sort != RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY || chance_one_in(2))
        next->revision = page->revision;
    free(next->continuation.data);
    next->continuation =
        (ProtobufCBinaryData){continuation.len, xmemdup(continuation.data, continuation.len)};
    return new_request(number, RAFTKV__V1__REQUEST__BODY_LIST, next);
}

/* ---- leases and locks ---- */

Raftkv__V1__Request *requests_grant_lease(uint64_t ttl_ms, uint64_t lease) {
    Raftkv__V1__GrantLeaseRequest *grant = NEW(Raftkv__V1__GrantLeaseRequest, grant_lease_request);

    grant->ttl_ms = ttl_ms;
    grant->lease = lease;
    return new_request(0, RAFTKV__V1__REQUEST__BODY_GRANT_LEASE, grant);
}

Raftkv__V1__Request *requests_renew_lease(uint64_t lease) {
    Raftkv__V1__RenewLeasesRequest *renew =
        NEW(Raftkv__V1__RenewLeasesRequest, renew_leases_request);

    renew->leases = xmemdup(&lease, sizeof lease);
    renew->n_leases = 1;
    return new_request(0, RAFTKV__V1__REQUEST__BODY_RENEW_LEASES, renew);
}

Raftkv__V1__Request *requests_revoke_lease(uint64_t lease) {
    Raftkv__V1__RevokeLeaseRequest *revoke =
        NEW(Raftkv__V1__RevokeLeaseRequest, revoke_lease_request);

    revoke->lease = lease;
    return new_request(0, RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE, revoke);
}

Raftkv__V1__Request *requests_lock(uint64_t number, unsigned lock, uint64_t lease) {
    Raftkv__V1__TransactionRequest *transaction =
        NEW(Raftkv__V1__TransactionRequest, transaction_request);
    Raftkv__V1__Compare *missing = NEW(Raftkv__V1__Compare, compare);
    Raftkv__V1__PutRequest *put = new_put(number, LOCK_FIRST + lock, draw_size(USUAL_SIZE));

    missing->key = name_of(LOCK_FIRST + lock);
    missing->target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
    put->lease = lease;
    transaction->compares = xmemdup(&missing, sizeof(void *));
    transaction->operations = xmalloc(sizeof(void *));
    transaction->otherwise = xmalloc(sizeof(void *));
    transaction->n_compares = transaction->n_operations = transaction->n_otherwise = 1;
    transaction->operations[0] = new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT, put);
    transaction->otherwise[0] =
        new_operation(RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET, new_get(LOCK_FIRST + lock));
    return new_request(number, RAFTKV__V1__REQUEST__BODY_TRANSACTION, transaction);
}

Raftkv__V1__Request *requests_unlock(uint64_t number, unsigned lock, uint64_t token) {
    Raftkv__V1__DeleteRequest *delete = new_delete(LOCK_FIRST + lock);

    delete->only_if = NEW(Raftkv__V1__Compare, compare);
    delete->only_if->target_case = RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION;
    delete->only_if->create_revision = token;
    return new_request(number, RAFTKV__V1__REQUEST__BODY_DELETE, delete);
}

static void add_lease(Raftkv__V1__TransactionOperation **operations, size_t count, uint64_t lease) {
    for (size_t i = 0; i < count; i++)
        if (operations[i]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT &&
            !operations[i]->put->ignore_lease)
            operations[i]->put->lease = lease;
}

void requests_add_lease(Raftkv__V1__Request *write, uint64_t lease) {
    Raftkv__V1__TransactionRequest *transaction = write->transaction;

    if (write->body_case == RAFTKV__V1__REQUEST__BODY_PUT)
        write->put->lease = lease;
    if (write->body_case != RAFTKV__V1__REQUEST__BODY_TRANSACTION)
        return;
    add_lease(transaction->operations, transaction->n_operations, lease);
    add_lease(transaction->otherwise, transaction->n_otherwise, lease);
}

/* ---- watches ---- */

static Raftkv__V1__KeyRange *draw_watched_range(unsigned first) {
    Raftkv__V1__KeyRange *range = NEW(Raftkv__V1__KeyRange, key_range);
    uint64_t die = chance_below(4);

    if (die == 0)
        range->prefix = text("k%u", first / 10);
    if (die == 1)
        range->from = name_of(first);
    if (die == 2)
        range->to = name_of(first + 1);
    return range;
}

/* Draws a watch of a range, or of some single keys. */
Raftkv__V1__Request *requests_watch(const struct requests_options *options) {
    Raftkv__V1__WatchRequest *watch = NEW(Raftkv__V1__WatchRequest, watch_request);
    unsigned first = (unsigned)chance_below(options->keys);

    if (chance_one_in(2)) {
        watch->ranges = xmalloc(sizeof *watch->ranges);
        watch->ranges[watch->n_ranges++] = draw_watched_range(first);
    } else {
        watch->keys = xcalloc(HISTORY_GROUP, sizeof *watch->keys);
        for (unsigned i = 0; i < HISTORY_GROUP; i++)
            if (i == first % HISTORY_GROUP || chance_one_in(2))
                watch->keys[watch->n_keys++] = name_of(first / HISTORY_GROUP * HISTORY_GROUP + i);
    }
    watch->keys_only = chance_one_in(3);
    watch->previous = chance_one_in(3);
    watch->without_puts = chance_one_in(8);
    watch->without_deletes = !watch->without_puts && chance_one_in(8);
    return new_request(0, RAFTKV__V1__REQUEST__BODY_WATCH, watch);
}

Raftkv__V1__Request *requests_copy(const Raftkv__V1__Request *request) {
    ProtobufCMessage *copy = NULL;
    const char *reason = "";
    size_t size;
    _cleanup_free_ uint8_t *data = pack(&request->base, 0, &size);
    int r =
        unpack(&raftkv__v1__request__descriptor, data, size, &unpack_client_limits, &copy, &reason);

    must(r == 0, "a request does not unpack: %s", reason);
    return (Raftkv__V1__Request *)copy;
}

void requests_free(Raftkv__V1__Request *request) {
    raftkv__v1__request__free_unpacked(request, NULL);
}

bool requests_writes(const Raftkv__V1__Request *request) {
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
    case RAFTKV__V1__REQUEST__BODY_DELETE:
        return true;
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        return !transaction_only_reads(request->transaction);
    default:
        return false;
    }
}

static const char *describe_list(const Raftkv__V1__ListRequest *list, char *ret, size_t size) {
    snprintf(ret, size, "list '%.*s' from '%.*s' to '%.*s', limit %u, %" PRIu64 " bytes%s%s%s%s%s",
             (int)list->prefix.len, list->prefix.data, (int)list->from.len, list->from.data,
             (int)list->to.len, list->to.data, list->limit, list->max_bytes,
             list->reverse ? ", reverse" : "", list->keys_only ? ", keys only" : "",
             list->count_only ? ", count only" : "", list->stale ? ", stale" : "",
             list->continuation.len ? ", continued" : "");
    return ret;
}

const char *requests_describe(const Raftkv__V1__Request *request) {
    static char text[256];
    const Raftkv__V1__TransactionRequest *transaction = request->transaction;
    const Raftkv__V1__DeleteRequest *delete = request->delete_;

    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        snprintf(text, sizeof text, "put k%02u, %zu bytes%s", model_key_of(&request->put->key),
                 request->put->value.len, request->put->only_if ? ", on a condition" : "");
        return text;
    case RAFTKV__V1__REQUEST__BODY_DELETE:
        snprintf(text, sizeof text, "delete keys %" PRIx64 "%s", model_keys_of_delete(delete),
                 delete->only_if ? ", on a condition" : "");
        return text;
    case RAFTKV__V1__REQUEST__BODY_GET:
        snprintf(text, sizeof text, "get k%02u%s, at least %" PRIu64,
                 model_key_of(&request->get->key), request->get->stale ? " stale" : "",
                 request->get->min_revision);
        return text;
    case RAFTKV__V1__REQUEST__BODY_LIST:
        return describe_list(request->list, text, sizeof text);
    case RAFTKV__V1__REQUEST__BODY_GRANT_LEASE:
        snprintf(text, sizeof text, "grant a lease for %" PRIu64 " ms",
                 request->grant_lease->ttl_ms);
        return text;
    case RAFTKV__V1__REQUEST__BODY_RENEW_LEASES:
        snprintf(text, sizeof text, "renew lease %" PRIu64, request->renew_leases->leases[0]);
        return text;
    case RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE:
        snprintf(text, sizeof text, "revoke lease %" PRIu64, request->revoke_lease->lease);
        return text;
    case RAFTKV__V1__REQUEST__BODY_SET_USER:
        snprintf(text, sizeof text, "set user %s", request->set_user->user->name);
        return text;
    case RAFTKV__V1__REQUEST__BODY_SET_ROLE:
        snprintf(text, sizeof text, "set role %s, %zu permissions", request->set_role->role->name,
                 request->set_role->role->n_permissions);
        return text;
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        snprintf(text, sizeof text, "transaction, %zu compares, %zu operations, otherwise %zu",
                 transaction->n_compares, transaction->n_operations, transaction->n_otherwise);
        return text;
    default:
        return request_kind(request->body_case)->name;
    }
}
