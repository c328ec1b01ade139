#include "answers.h"

#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "model.h"
#include "proto/transactions.h"
#include "world.h"

/* What an operation sees: the state before it, and what it has written itself. */
struct view {
    uint64_t number; /* of the operation */
    uint64_t before, revision;
    /* Sets of keys, one bit for each key. `read` is defined as in struct answer. */
    uint64_t written, read;
};

static const struct version *look(struct view *view, unsigned key, bool told) {
    uint64_t bit = (uint64_t)1 << key;

    if (view->written & bit)
        return model_at(key, view->revision);
    if (told)
        view->read |= bit;
    return model_at(key, view->before);
}

/* Returns whether the key existed, for a write whose response reports only that. Such a response
 * reveals the whole state of a missing key, so a missing key counts as read. */
static bool existed(struct view *view, unsigned key) {
    bool exists = look(view, key, false)->exists;

    if (!exists)
        look(view, key, true);
    return exists;
}

static void check_item(struct view *view, unsigned key, const Raftkv__V1__KeyValue *item,
                       bool keys_only) {
    const struct version *version = look(view, key, true);
    size_t size = keys_only ? 0 : version->value.len;

    must(version->exists == (item != NULL),
         "the answer to #%" PRIu64 " at revision %" PRIu64 " says that k%02u is %s", view->number,
         view->revision, key, item ? "there" : "missing");
    if (!item)
        return;
    must(model_key_of(&item->key) == key && item->modify_revision == version->revision &&
             item->create_revision == version->create_revision &&
             item->version == version->version && item->lease == version->lease &&
             item->value.len == size &&
             (size == 0 || memcmp(item->value.data, version->value.data, size) == 0),
         "the answer to #%" PRIu64 " at revision %" PRIu64 " has another k%02u", view->number,
         view->revision, key);
}

/* ---- writes ---- */

static void check_put(struct view *view, const Raftkv__V1__PutRequest *put,
                      const Raftkv__V1__PutResponse *answer) {
    unsigned key = model_key_of(&put->key);
    const struct version *now = model_at(key, view->revision);
    ProtobufCBinaryData value = put->ignore_value ? look(view, key, false)->value : put->value;

    must(answer->revision == view->revision && answer->created == !existed(view, key),
         "the answer to #%" PRIu64 " says that k%02u %s before revision %" PRIu64, view->number,
         key, answer->created ? "did not exist" : "existed", answer->revision);
    if (put->previous)
        check_item(view, key, answer->previous, false);
    must(now->revision == view->revision && now->value.len == value.len &&
             memcmp(now->value.data, value.data, value.len) == 0,
         "revision %" PRIu64 " did not put k%02u, as the answer to #%" PRIu64 " says",
         view->revision, key, view->number);
    view->written |= (uint64_t)1 << key;
}

/* Whether the response has the right number of deleted keys. With `at_least`, the deadline came
 * before the node had counted all of them. */
static bool is_counted(const Raftkv__V1__DeleteResponse *answer, uint64_t count) {
    return answer->at_least ? answer->deleted <= count : answer->deleted == count;
}

static void check_delete(struct view *view, const Raftkv__V1__DeleteRequest *delete,
                         const Raftkv__V1__DeleteResponse *answer) {
    uint64_t keys = model_keys_of_delete(delete), count = 0;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++) {
        /* The number of keys deleted from a range does not reveal which keys existed. */
        bool told = !delete->range || delete->previous;

        if (!(keys >> key & 1) || !(told ? existed(view, key) : look(view, key, false)->exists))
            continue;
        if (delete->previous && count < answer->n_previous)
            check_item(view, key, answer->previous[count], false);
        must(!model_at(key, view->revision)->exists,
             "revision %" PRIu64 " did not delete k%02u, as the answer to #%" PRIu64 " says",
             view->revision, key, view->number);
        count++;
    }
    must(answer->revision == view->revision && is_counted(answer, count) &&
             answer->existed == (answer->deleted > 0) &&
             answer->n_previous == (delete->previous ? count : 0),
         "the answer to #%" PRIu64 " says that revision %" PRIu64 " deleted %" PRIu64
         " keys, not %" PRIu64,
         view->number, answer->revision, answer->deleted, count);
    view->written |= keys;
}

/* ---- reads ---- */

/* A read of the past says nothing about the present, so it gets a view of its own. */
static struct view *view_at(struct view *view, uint64_t revision, struct view *past) {
    must(revision <= view->before, "#%" PRIu64 " has read a future revision", view->number);
    *past = (struct view){.number = view->number, .before = revision, .revision = revision};
    return revision > 0 ? past : view;
}

static void check_get(struct view *view, const Raftkv__V1__GetRequest *get,
                      const Raftkv__V1__GetResponse *answer) {
    struct view past;

    view = view_at(view, get->revision, &past);
    must(answer->revision == view->revision, "the answer to #%" PRIu64 " has revision %" PRIu64,
         view->number, answer->revision);
    check_item(view, model_key_of(&get->key), answer->item, false);
}

uint64_t answers_first_page(const Raftkv__V1__ListRequest *list) {
    return model_keys_in(list->prefix, list->from, list->to);
}

static uint64_t item_bytes(const Raftkv__V1__ListRequest *list, const struct version *version) {
    bool holds_value = !list->keys_only || list->sort == RAFTKV__V1__SORT_TARGET__SORT_TARGET_VALUE;

    return 3 + (holds_value ? version->value.len : 0);
}

/* Whether `next` still fits into a page that already has `count` items and `bytes` bytes. */
static bool item_fits(const Raftkv__V1__ListRequest *list, size_t count, uint64_t bytes,
                      const struct version *next) {
    uint64_t more = item_bytes(list, next);

    if (count == 0)
        return true;
    if (list->limit > 0 && count == list->limit)
        return false;
    return list->count_only || list->max_bytes == 0 || bytes + more <= list->max_bytes;
}

static bool passes_filters(const Raftkv__V1__ListRequest *list, const struct version *version) {
    return version->create_revision >= list->min_create_revision &&
           version->create_revision <= (list->max_create_revision ?: UINT64_MAX) &&
           version->revision >= list->min_modify_revision &&
           version->revision <= (list->max_modify_revision ?: UINT64_MAX);
}

/* Orders all keys as the list does, with a stable insertion sort. */
static void order_keys(struct view *view, const Raftkv__V1__ListRequest *list,
                       unsigned ret[static MODEL_KEYS_MAX]) {
    const struct version *versions[MODEL_KEYS_MAX];

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++) {
        unsigned at = !list->sort && list->reverse ? MODEL_KEYS_MAX - 1 - key : key;

        versions[key] = look(view, key, false);
        for (; list->sort && at > 0; at--) {
            int order = model_order(list->sort, versions[ret[at - 1]], versions[key]);

            if (list->reverse ? order >= 0 : order <= 0)
                break;
            ret[at] = ret[at - 1];
        }
        ret[at] = key;
    }
}

static void check_total(struct view *view, uint64_t keys, const Raftkv__V1__ListResponse *answer) {
    uint64_t total = 0;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        total += keys >> key & 1 && look(view, key, false)->exists;
    must(answer->total == total,
         "the answer to #%" PRIu64 " has the total %" PRIu64 ", not %" PRIu64, view->number,
         answer->total, total);
}

/* Checks one page of a list. Returns the set of keys that the next page may contain. */
static uint64_t check_list(struct view *view, const Raftkv__V1__ListRequest *list, uint64_t page,
                           const Raftkv__V1__ListResponse *answer) {
    uint64_t rest = 0, bytes = 0, unvisited = page, after_last = 0;
    size_t count = 0, told = list->count_only ? answer->count : answer->n_items;
    unsigned order[MODEL_KEYS_MAX];
    struct view past;

    view = view_at(view, list->revision, &past);
    order_keys(view, list, order);
    if (list->with_total)
        check_total(view, list->sort ? answers_first_page(list) : page, answer);
    for (unsigned i = 0; i < MODEL_KEYS_MAX; i++) {
        unsigned key = order[i];
        const struct version *version = look(view, key, false);

        unvisited &= ~((uint64_t)1 << key);
        if (!(page >> key & 1))
            continue;
        if (!version->exists)
            look(view, key, !list->count_only);
        if (!version->exists || !passes_filters(list, version))
            continue;
        if (!item_fits(list, count, bytes, version)) {
            /* While a member may lack support for transactions, the continuation is this key
             * itself. */
            rest = answer->continuation.len == answer->next.len ? page >> key << key : after_last;
            must(answer->next.len > 0 && model_key_of(&answer->next) == key,
                 "the answer to #%" PRIu64
                 " says that its next page begins elsewhere than at k%02u",
                 view->number, key);
            break;
        }
        must(count < told, "the answer to #%" PRIu64 " at revision %" PRIu64 " lacks k%02u",
             view->number, view->revision, key);
        if (!list->count_only)
            check_item(view, key, answer->items[count], list->keys_only);
        bytes += item_bytes(list, version);
        after_last = unvisited;
        count++;
    }
    must(count == told && (answer->continuation.len > 0) == (rest != 0) &&
             (answer->next.len > 0) == (rest != 0) && answer->revision == view->revision,
         "the answer to #%" PRIu64 " at revision %" PRIu64 " lists %zu keys%s, not %zu%s",
         view->number, view->revision, told, answer->continuation.len > 0 ? " and more" : "", count,
         rest != 0 ? " and more" : "");
    return rest;
}

/* ---- conditions and transactions ---- */

/* A successful equality comparison reveals the key's version to the client, so the key counts as
 * read. */
static void learn_from_compare(struct view *view, const Raftkv__V1__Compare *compare,
                               unsigned key) {
    if (compare->relation == RAFTKV__V1__RELATION__RELATION_EQUAL &&
        (compare->target_case == RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION ||
         compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE))
        look(view, key, true);
}

static void check_condition(struct view *view, const Raftkv__V1__Compare *only_if,
                            const ProtobufCBinaryData *name) {
    unsigned key;

    if (!only_if)
        return;
    key = model_key_of(name);
    must(model_compare(only_if, key, view->before),
         "#%" PRIu64 " took effect at revision %" PRIu64 ", where its condition does not hold",
         view->number, view->revision);
    learn_from_compare(view, only_if, key);
}

static void check_transaction(struct view *view, const Raftkv__V1__TransactionRequest *transaction,
                              const Raftkv__V1__TransactionResponse *answer);

static void check_result(struct view *view, const Raftkv__V1__TransactionOperation *operation,
                         const Raftkv__V1__TransactionResult *result) {
    must((int)result->body_case == (int)operation->body_case,
         "the answer to transaction #%" PRIu64 " has a result of another kind", view->number);
    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
        check_get(view, operation->get, result->get);
        break;
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        check_list(view, operation->list, answers_first_page(operation->list), result->list);
        break;
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        check_put(view, operation->put, result->put);
        break;
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION:
        check_transaction(view, operation->transaction, result->transaction);
        break;
    default:
        check_delete(view, operation->delete_, result->delete_);
        break;
    }
}

static void check_transaction(struct view *view, const Raftkv__V1__TransactionRequest *transaction,
                              const Raftkv__V1__TransactionResponse *answer) {
    size_t failed = model_failed_compare(transaction, view->before);
    bool holds = failed == transaction->n_compares;
    size_t count = holds ? transaction->n_operations : transaction->n_otherwise;

    must(answer->succeeded == holds && answer->failed_compare == (holds ? 0 : failed),
         "at revision %" PRIu64 " the compares of transaction #%" PRIu64 " %s", view->revision,
         view->number, holds ? "hold" : "do not hold, or another one is the first");
    must(answer->n_results == count, "transaction #%" PRIu64 " has %zu results, not %zu",
         view->number, answer->n_results, count);
    for (size_t i = 0; holds && i < transaction->n_compares; i++)
        if (!transaction->compares[i]->range)
            learn_from_compare(view, transaction->compares[i],
                               model_key_of(&transaction->compares[i]->key));
    for (size_t i = 0; i < count; i++)
        check_result(view, (holds ? transaction->operations : transaction->otherwise)[i],
                     answer->results[i]);
}

/* ---- requests ---- */

static uint64_t revision_of(const Raftkv__V1__Response *response) {
    switch (response->body_case) {
    case RAFTKV__V1__RESPONSE__BODY_PUT:
        return response->put->revision;
    case RAFTKV__V1__RESPONSE__BODY_DELETE:
        return response->delete_->revision;
    case RAFTKV__V1__RESPONSE__BODY_GET:
        return response->get->current_revision ?: response->get->revision;
    case RAFTKV__V1__RESPONSE__BODY_LIST:
        return response->list->current_revision ?: response->list->revision;
    default:
        return response->transaction->revision;
    }
}

struct answer answers_check(const Raftkv__V1__Request *request, bool writes, uint64_t page,
                            const Raftkv__V1__Response *response, uint64_t *ret_rest) {
    struct view view = {.number = request->id};

    must((int)response->body_case == (int)request->body_case,
         "the answer to #%" PRIu64 " is one to another request", request->id);
    view.revision = revision_of(response);
    view.before = view.revision - writes;
    must(view.revision <= model_last() && (!writes || model_acknowledge(view.revision)),
         "the answer to #%" PRIu64 " has revision %" PRIu64 ", which is not its own", request->id,
         view.revision);
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        check_condition(&view, request->put->only_if, &request->put->key);
        check_put(&view, request->put, response->put);
        break;
    case RAFTKV__V1__REQUEST__BODY_DELETE:
        check_condition(&view, request->delete_->only_if, &request->delete_->key);
        check_delete(&view, request->delete_, response->delete_);
        break;
    case RAFTKV__V1__REQUEST__BODY_GET:
        check_get(&view, request->get, response->get);
        break;
    case RAFTKV__V1__REQUEST__BODY_LIST:
        *ret_rest = check_list(&view, request->list, page, response->list);
        break;
    default:
        check_transaction(&view, request->transaction, response->transaction);
        break;
    }
    return (struct answer){.revision = view.revision, .wrote = writes, .read = view.read};
}

struct answer answers_check_missing(const Raftkv__V1__Request *request, uint64_t revision) {
    struct view view = {.number = request->id, .before = revision, .revision = revision};

    must(revision <= model_last(), "the answer to #%" PRIu64 " has revision %" PRIu64, request->id,
         revision);
    check_item(&view, model_key_of(&request->get->key), NULL, false);
    return (struct answer){.revision = revision, .read = view.read};
}

static bool held(const Raftkv__V1__Request *request, uint64_t revision) {
    const Raftkv__V1__TransactionRequest *transaction = request->transaction;

    if (request->body_case == RAFTKV__V1__REQUEST__BODY_PUT)
        return model_compare(request->put->only_if, model_key_of(&request->put->key), revision);
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_DELETE)
        return model_compare(request->delete_->only_if, model_key_of(&request->delete_->key),
                             revision);
    return model_failed_compare(transaction, revision) == transaction->n_compares;
}

void answers_check_condition(const Raftkv__V1__Request *request, uint64_t since) {
    uint64_t revision = since;

    while (revision <= model_last() && held(request, revision))
        revision++;
    must(revision <= model_last(),
         "the condition of #%" PRIu64 " has held since revision %" PRIu64
         ", but the answer says that it did not",
         request->id, since);
}

/* Whether the operation reads at a revision from bounds[0] to bounds[1]. */
static bool reads_within(const Raftkv__V1__TransactionOperation *operation, void *data) {
    const uint64_t *bounds = data;
    uint64_t revision = 0;

    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET)
        revision = operation->get->revision;
    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST)
        revision = operation->list->revision;
    return revision >= bounds[0] && revision <= bounds[1];
}

void answers_check_unreadable(const Raftkv__V1__Request *request, uint64_t first, uint64_t last) {
    uint64_t revision = 0;
    bool found;

    if (request->body_case == RAFTKV__V1__REQUEST__BODY_GET)
        revision = request->get->revision;
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_LIST)
        revision = request->list->revision;
    found = request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION
                ? transaction_any(request->transaction, reads_within, (uint64_t[]){first, last})
                : revision >= first && revision <= last;
    if (!found && request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION) {
        struct revision_span span = transaction_compared_revisions(request->transaction);

        found = span.newest >= first && span.oldest <= last;
    }
    must(found, "#%" PRIu64 " is refused, but reads no revision from %" PRIu64 " to %" PRIu64,
         request->id, first, last);
}

/* ---- repeated writes ---- */

Raftkv__V1__Response *answers_copy(const Raftkv__V1__Response *response) {
    size_t size;
    _cleanup_free_ uint8_t *data = pack(&response->base, 0, &size);

    return raftkv__v1__response__unpack(NULL, size, data);
}

static bool are_same(const Raftkv__V1__Response *one, const Raftkv__V1__Response *other) {
    bool deletes = one->body_case == RAFTKV__V1__RESPONSE__BODY_DELETE &&
                   other->body_case == RAFTKV__V1__RESPONSE__BODY_DELETE;
    size_t size, other_size;
    _cleanup_free_ uint8_t *data = pack(&one->base, 0, &size);
    _cleanup_free_ uint8_t *other_data = pack(&other->base, 0, &other_size);

    /* One of the two responses may have counted more keys before its deadline. */
    if (deletes && (one->delete_->at_least || other->delete_->at_least))
        return one->delete_->revision == other->delete_->revision;
    return size == other_size && memcmp(data, other_data, size) == 0;
}

void answers_check_again(const Raftkv__V1__Request *request, const Raftkv__V1__Response *before,
                         const Raftkv__V1__Response *response) {
    const Raftkv__V1__Error *error = response->error;
    bool same =
        error && before->error ? error->code == before->error->code : are_same(before, response);

    must(same || (error && error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPARE_FAILED &&
                  error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_INVALID_ARGUMENT),
         "write %" PRIu64 " of session %" PRIu64 " (#%" PRIu64
         ") gets another answer when it is sent again",
         request->number, request->session, request->id);
}
