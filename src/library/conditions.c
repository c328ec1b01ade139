/* Conditions of requests, and the operations of transactions. */
#include "library/ordered.h"
#include "library/request.h"

#define BODY(name) RAFTKV__V1__REQUEST__BODY_##name

/* ---- conditions ---- */

/* Sets the single condition of a put or delete. The condition is sent without a key, because it
 * applies to the request's own key. */
static void set_condition(struct raftkv_request *request, struct raftkv_bytes key,
                          Raftkv__V1__Compare *condition) {
    bool is_put = request->message.body_case == BODY(PUT);
    Raftkv__V1__Compare **place =
        is_put ? &request->body.put.only_if : &request->body.delete.only_if;
    ProtobufCBinaryData own = is_put ? request->body.put.key : request->body.delete.key;

    if (*place)
        request_refuse(request,
                       "A put or delete takes only one condition; use a transaction for more.");
    else if (keys_compare(bytes_of_field(own), key) != 0)
        request_refuse(request, "The condition of a put or delete must be on its own key; use a "
                                "transaction for other keys.");
    *place = condition;
}

static Raftkv__V1__Compare *add_condition(struct raftkv_request *request, const char *setter,
                                          struct raftkv_bytes key) {
    Raftkv__V1__TransactionRequest *transaction = &request->body.transaction;
    Raftkv__V1__Compare *condition = request_alloc(request, sizeof *condition);

    raftkv__v1__compare__init(condition);
    switch (request->message.body_case) {
    case BODY(PUT):
    case BODY(DELETE):
        set_condition(request, key, condition);
        break;
    case BODY(TRANSACTION):
        condition->key = request_copy(request, key);
        transaction->compares =
            request_grow(request, transaction->compares, transaction->n_compares);
        transaction->compares[transaction->n_compares++] = condition;
        break;
    default:
        request_refuse_setter(request, setter, "a put, a delete or a transaction");
    }
    return condition;
}

void raftkv_request_if_exists(struct raftkv_request *request, struct raftkv_bytes key, int exists) {
    Raftkv__V1__Compare *condition = add_condition(request, "if_exists", key);

    condition->target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
    condition->exists = exists != 0;
}

void raftkv_request_if_value(struct raftkv_request *request, struct raftkv_bytes key,
                             enum raftkv_relation relation, struct raftkv_bytes value) {
    Raftkv__V1__Compare *condition = add_condition(request, "if_value", key);

    condition->relation = (Raftkv__V1__Relation)relation;
    condition->target_case = RAFTKV__V1__COMPARE__TARGET_VALUE;
    condition->value = request_copy(request, value);
}

void raftkv_request_if_number(struct raftkv_request *request, struct raftkv_bytes key,
                              enum raftkv_number number, enum raftkv_relation relation,
                              uint64_t value) {
    Raftkv__V1__Compare *condition = add_condition(request, "if_number", key);

    condition->relation = (Raftkv__V1__Relation)relation;
    switch (number) {
    case RAFTKV_CREATE_REVISION:
        condition->target_case = RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION;
        break;
    case RAFTKV_MODIFY_REVISION:
        condition->target_case = RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION;
        break;
    case RAFTKV_KEY_VERSION:
        condition->target_case = RAFTKV__V1__COMPARE__TARGET_VERSION;
        break;
    default:
        request_refuse_setter(request, "if_number", "the values of enum raftkv_number");
        return;
    }
    condition->version = value; /* the numeric targets share a union */
}

/* ---- operations ---- */

/* Converts a request to an operation. Returns NULL if a transaction cannot contain it. */
static Raftkv__V1__TransactionOperation *convert(struct raftkv_request *request,
                                                 struct raftkv_request *operation) {
    Raftkv__V1__TransactionOperation *converted = request_alloc(request, sizeof *converted);

    raftkv__v1__transaction_operation__init(converted);
    switch (operation->message.body_case) {
    case BODY(GET):
        converted->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET;
        break;
    case BODY(LIST):
        converted->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST;
        break;
    case BODY(PUT):
        converted->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
        break;
    case BODY(DELETE):
        converted->body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
        break;
    default:
        return NULL;
    }
    converted->get = &operation->body.get; /* all kinds share a union */
    return converted;
}

static void add_operation(struct raftkv_request *request, const char *setter,
                          struct raftkv_request *operation,
                          Raftkv__V1__TransactionOperation ***list, size_t *count) {
    Raftkv__V1__TransactionOperation *converted = convert(request, operation);

    request_adopt(request, operation);
    if (request->message.body_case != BODY(TRANSACTION)) {
        request_refuse_setter(request, setter, "a transaction");
        return;
    }
    if (!converted) {
        request_refuse_setter(request, setter, "a get, a list, a put or a delete");
        return;
    }
    *list = request_grow(request, *list, *count);
    (*list)[(*count)++] = converted;
}

void raftkv_request_then(struct raftkv_request *request, struct raftkv_request *operation) {
    Raftkv__V1__TransactionRequest *transaction = &request->body.transaction;

    add_operation(request, "then", operation, &transaction->operations, &transaction->n_operations);
}

void raftkv_request_otherwise(struct raftkv_request *request, struct raftkv_request *operation) {
    Raftkv__V1__TransactionRequest *transaction = &request->body.transaction;

    add_operation(request, "otherwise", operation, &transaction->otherwise,
                  &transaction->n_otherwise);
}
