/*
 * Random transactions, lists and deletes of ranges, compared with a model: a sorted table of all
 * possible keys. RAFTKV_KV_SEED=N runs one seed.
 */
#include "proto/bytes.h"
#include "tests/support/store/kv_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "kv/write/delete_range.h"
#include "kv/kv.h"
#include "kv/write/write.h"

enum { KEYS = 30, SEEDS = 40, STEPS = 60, OPERATIONS = 5, VALUE_SIZE = 4, DELETES = 6 };

struct record {
    bool exists;
    uint64_t create_revision, modify_revision, version;
    uint8_t value[VALUE_SIZE];
};

/* A range delete whose keys are not all removed yet. */
struct delete {
    uint64_t revision, keys;
};

struct world {
    struct kv_fixture kv, follower;
    char keys[KEYS][5];
    struct record records[KEYS];
    struct delete deletes[DELETES];
};

static int compare_texts(const void *a, const void *b) {
    return strcmp(a, b);
}

/* The keys are all words of one to four letters that consist of "a" and "b". */
static void make_keys(struct world *world) {
    size_t count = 0;

    for (unsigned length = 1; length <= 4; length++)
        for (unsigned bits = 0; bits < 1u << length; bits++, count++)
            for (unsigned i = 0; i < length; i++)
                world->keys[count][i] = bits >> i & 1 ? 'b' : 'a';
    assert_int_equal(count, KEYS);
    qsort(world->keys, KEYS, sizeof world->keys[0], compare_texts);
}

static int setup(void **state) {
    struct world *world = xcalloc(1, sizeof *world);

    kv_fixture_init(&world->kv);
    kv_fixture_init(&world->follower);
    make_keys(world);
    *state = world;
    return 0;
}

static int teardown(void **state) {
    struct world *world = *state;

    kv_fixture_deinit(&world->kv);
    kv_fixture_deinit(&world->follower);
    free(world);
    return 0;
}

/* Returns the delete of `revision`, or a free slot if `revision` is 0. Returns NULL if there is
 * none. */
static struct delete *find_delete(struct world *world, uint64_t revision) {
    for (size_t i = 0; i < DELETES; i++)
        if (world->deletes[i].revision == revision)
            return &world->deletes[i];
    return NULL;
}

static const char *any_key(struct world *world) {
    return world->keys[kv_fixture_random(&world->kv, KEYS)];
}

/* ---- the model ---- */

static struct record *find(struct world *world, ProtobufCBinaryData key) {
    for (size_t i = 0; i < KEYS; i++)
        if (strlen(world->keys[i]) == key.len && memcmp(world->keys[i], key.data, key.len) == 0)
            return &world->records[i];
    fail_msg("no such key can be");
    return NULL;
}

static bool model_holds(struct world *world, const Raftkv__V1__Compare *compare) {
    const struct record *record = find(world, compare->key);
    int64_t order;

    switch (compare->target_case) {
    case RAFTKV__V1__COMPARE__TARGET_EXISTS:
        return (record->exists == (bool)compare->exists) ==
               (compare->relation == RAFTKV__V1__RELATION__RELATION_EQUAL);
    case RAFTKV__V1__COMPARE__TARGET_VALUE:
        if (!record->exists)
            return false;
        order = memcmp(record->value, compare->value.data, VALUE_SIZE);
        break;
    case RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION:
        order = (int64_t)(record->create_revision - compare->create_revision);
        break;
    case RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION:
        order = (int64_t)(record->modify_revision - compare->modify_revision);
        break;
    default:
        order = (int64_t)(record->version - compare->version);
        break;
    }
    switch (compare->relation) {
    case RAFTKV__V1__RELATION__RELATION_EQUAL:
        return order == 0;
    case RAFTKV__V1__RELATION__RELATION_NOT_EQUAL:
        return order != 0;
    case RAFTKV__V1__RELATION__RELATION_LESS:
        return order < 0;
    default:
        return order > 0;
    }
}

/* Whether the key is in the range. This follows the description in the schema, and uses none of the
 * functions under test. */
static bool is_in(const char *key, ProtobufCBinaryData prefix, ProtobufCBinaryData from,
                  ProtobufCBinaryData to) {
    return strncmp(key, (char *)prefix.data, prefix.len) == 0 &&
           (from.len == 0 || strcmp(key, (char *)from.data) >= 0) &&
           (to.len == 0 || strcmp(key, (char *)to.data) < 0);
}

static void assert_item(const Raftkv__V1__KeyValue *item, const char *key,
                        const struct record *record, bool with_value) {
    assert_int_equal(item->key.len, strlen(key));
    assert_memory_equal(item->key.data, key, item->key.len);
    assert_int_equal(item->create_revision, record->create_revision);
    assert_int_equal(item->modify_revision, record->modify_revision);
    assert_int_equal(item->version, record->version);
    assert_int_equal(item->value.len, with_value ? VALUE_SIZE : 0);
    if (with_value)
        assert_memory_equal(item->value.data, record->value, VALUE_SIZE);
}

static void check_list(struct world *world, const Raftkv__V1__ListRequest *request,
                       const Raftkv__V1__ListResponse *response) {
    size_t limit = request->limit ? request->limit : KEYS, found = 0;

    for (size_t i = 0; i < KEYS; i++) {
        size_t at = request->reverse ? KEYS - 1 - i : i;

        if (!world->records[at].exists ||
            !is_in(world->keys[at], request->prefix, request->from, request->to))
            continue;
        if (found == limit) {
            assert_true(response->continuation.len > 0);
            assert_int_equal(response->next.len, strlen(world->keys[at]));
            assert_memory_equal(response->next.data, world->keys[at], response->next.len);
            return;
        }
        if (!request->count_only)
            assert_item(response->items[found], world->keys[at], &world->records[at],
                        !request->keys_only);
        found++;
    }
    assert_int_equal(found, request->count_only ? response->count : response->n_items);
    assert_int_equal(response->continuation.len, 0);
}

static void check_put(struct world *world, const Raftkv__V1__PutRequest *request,
                      const Raftkv__V1__PutResponse *response) {
    struct record *record = find(world, request->key);

    assert_int_equal(response->created, !record->exists);
    assert_int_equal(response->previous != NULL, request->previous && record->exists);
    if (response->previous)
        assert_item(response->previous, (char *)request->key.data, record, true);
    record->create_revision = record->exists ? record->create_revision : world->kv.next;
    record->version = record->exists ? record->version + 1 : 1;
    record->modify_revision = world->kv.next;
    record->exists = true;
    memcpy(record->value, request->value.data, VALUE_SIZE);
}

static void check_delete(struct world *world, const Raftkv__V1__DeleteRequest *request,
                         const Raftkv__V1__DeleteResponse *response) {
    const Raftkv__V1__KeyRange *range = request->range;
    size_t found = 0;

    for (size_t i = 0; i < KEYS; i++) {
        if (!world->records[i].exists ||
            !(range ? is_in(world->keys[i], range->prefix, range->from, range->to)
                    : find(world, request->key) == &world->records[i]))
            continue;
        if (request->previous)
            assert_item(response->previous[found], world->keys[i], &world->records[i], true);
        world->records[i] = (struct record){0};
        found++;
    }
    assert_int_equal(response->deleted, found);
    assert_int_equal(response->existed, found > 0);
    assert_int_equal(response->n_previous, request->previous ? found : 0);
}

static void check_get(struct world *world, const Raftkv__V1__GetRequest *request,
                      const Raftkv__V1__GetResponse *response) {
    const struct record *record = find(world, request->key);

    assert_int_equal(response->item != NULL, record->exists);
    if (response->item)
        assert_item(response->item, (char *)request->key.data, record, true);
}

static void check_transaction(struct world *world, const Raftkv__V1__TransactionRequest *request,
                              const Raftkv__V1__TransactionResponse *response) {
    Raftkv__V1__TransactionOperation **operations = request->operations;
    size_t failed = 0, count = request->n_operations;

    while (failed < request->n_compares && model_holds(world, request->compares[failed]))
        failed++;
    assert_int_equal(response->succeeded, failed == request->n_compares);
    if (!response->succeeded) {
        assert_int_equal(response->failed_compare, failed);
        operations = request->otherwise;
        count = request->n_otherwise;
    }
    assert_int_equal(response->n_results, count);
    for (size_t i = 0; i < count; i++) {
        const Raftkv__V1__TransactionResult *result = response->results[i];

        assert_int_equal(result->body_case, operations[i]->body_case);
        if (result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_GET)
            check_get(world, operations[i]->get, result->get);
        else if (result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_LIST)
            check_list(world, operations[i]->list, result->list);
        else if (result->body_case == RAFTKV__V1__TRANSACTION_RESULT__BODY_PUT)
            check_put(world, operations[i]->put, result->put);
        else
            check_delete(world, operations[i]->delete_, result->delete_);
    }
}

/* ---- requests ---- */

/* One operation, with the memory that it takes. */
struct made {
    Raftkv__V1__TransactionOperation operation;
    Raftkv__V1__GetRequest get;
    Raftkv__V1__ListRequest list;
    Raftkv__V1__PutRequest put;
    Raftkv__V1__DeleteRequest delete;
    Raftkv__V1__KeyRange range;
    uint8_t value[VALUE_SIZE];
};

static ProtobufCBinaryData maybe_key(struct world *world) {
    return kv_fixture_random(&world->kv, 2) ? bytes_field_of(any_key(world)) : bytes_field_of("");
}

static void make_operation(struct world *world, struct made *made) {
    raftkv__v1__transaction_operation__init(&made->operation);
    made->operation.body_case = 1 + kv_fixture_random(&world->kv, 4);
    switch (made->operation.body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
        raftkv__v1__get_request__init(&made->get);
        made->get.key = bytes_field_of(any_key(world));
        made->operation.get = &made->get;
        break;
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        raftkv__v1__list_request__init(&made->list);
        made->list.prefix = maybe_key(world);
        made->list.from = maybe_key(world);
        made->list.to = maybe_key(world);
        made->list.reverse = kv_fixture_random(&world->kv, 2);
        made->list.keys_only = kv_fixture_random(&world->kv, 2);
        made->list.count_only = kv_fixture_random(&world->kv, 4) == 0;
        made->list.limit = kv_fixture_random(&world->kv, 8);
        made->operation.list = &made->list;
        break;
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        raftkv__v1__put_request__init(&made->put);
        for (size_t i = 0; i < VALUE_SIZE; i++)
            made->value[i] = (uint8_t)kv_fixture_random(&world->kv, 3);
        made->put.key = bytes_field_of(any_key(world));
        made->put.value = (ProtobufCBinaryData){VALUE_SIZE, made->value};
        made->put.previous = kv_fixture_random(&world->kv, 2);
        made->operation.put = &made->put;
        break;
    default:
        raftkv__v1__delete_request__init(&made->delete);
        raftkv__v1__key_range__init(&made->range);
        made->range = (Raftkv__V1__KeyRange){made->range.base, bytes_field_of(any_key(world)),
                                             maybe_key(world), maybe_key(world)};
        if (kv_fixture_random(&world->kv, 2))
            made->delete.range = &made->range;
        else
            made->delete.key = bytes_field_of(any_key(world));
        made->delete.previous = kv_fixture_random(&world->kv, 2);
        made->operation.delete_ = &made->delete;
        break;
    }
}

static void make_compare(struct world *world, Raftkv__V1__Compare *compare) {
    static const uint8_t value[VALUE_SIZE] = {1, 1, 1, 1};
    const struct record *record;

    raftkv__v1__compare__init(compare);
    compare->key = bytes_field_of(any_key(world));
    record = find(world, compare->key);
    compare->relation = kv_fixture_random(&world->kv, 4);
    compare->target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS + kv_fixture_random(&world->kv, 5);
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_EXISTS) {
        compare->exists = kv_fixture_random(&world->kv, 2);
        compare->relation = kv_fixture_random(&world->kv, 2);
    } else if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE) {
        compare->value = bytes_field(value, VALUE_SIZE);
    } else if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_VERSION) {
        compare->version = record->version + kv_fixture_random(&world->kv, 2);
    } else if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION) {
        compare->create_revision = record->create_revision;
    } else {
        compare->modify_revision = record->modify_revision + kv_fixture_random(&world->kv, 2);
    }
}

/* Applies the entry on the leader and on the follower. The follower builds no response, but must
 * come to the same outcome. */
static void apply_on_both(struct world *world, const struct log_entry *entry,
                          struct kv_result *ret) {
    struct kv_result unawaited;
    size_t count;

    assert_int_equal(kv_apply(world->kv.state, world->kv.next, entry, 1, ret), 0);
    assert_int_equal(kv_apply_some(world->follower.state, world->kv.next, entry, 1, UINT64_MAX,
                                   false, &unawaited, &count, NULL),
                     0);
    assert_null(unawaited.transaction);
    assert_int_equal(unawaited.code, ret->code);
    assert_int_equal(unawaited.limit, ret->limit);
}

static void assert_follower_is_equal(const struct world *world) {
    uint64_t hashes[2];

    assert_int_equal(state_hash(world->kv.state, &hashes[0]), 0);
    assert_int_equal(state_hash(world->follower.state, &hashes[1]), 0);
    assert_int_equal(hashes[0], hashes[1]);
}

static void apply(struct world *world, const Raftkv__V1__TransactionRequest *request,
                  struct kv_result *ret) {
    struct log_entry entry = {.term = 1, .type = ENTRY_COMMAND};
    uint8_t *data;

    kv_encode_transaction(request, &data, &entry.size);
    entry.data = data;
    apply_on_both(world, &entry, ret);
    free(data);
}

static void execute_one(struct world *world) {
    struct made made[2][OPERATIONS];
    Raftkv__V1__TransactionOperation *pointers[2][OPERATIONS];
    Raftkv__V1__Compare compares[2], *compare_pointers[] = {&compares[0], &compares[1]};
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    struct kv_result result;

    for (size_t list = 0; list < 2; list++)
        for (size_t i = 0; i < OPERATIONS; i++) {
            make_operation(world, &made[list][i]);
            pointers[list][i] = &made[list][i].operation;
        }
    make_compare(world, &compares[0]);
    make_compare(world, &compares[1]);
    request.compares = compare_pointers;
    request.n_compares = kv_fixture_random(&world->kv, 3);
    request.operations = pointers[0];
    request.n_operations = kv_fixture_random(&world->kv, OPERATIONS + 1);
    request.otherwise = pointers[1];
    request.n_otherwise = kv_fixture_random(&world->kv, OPERATIONS + 1);
    apply(world, &request, &result);
    assert_int_equal(result.code, ERROR_OK);
    assert_int_equal(result.transaction->revision, world->kv.next);
    check_transaction(world, &request, result.transaction);
    kv_result_deinit(&result);
    world->kv.next++;
}

/* ---- deletes of ranges that take several entries ---- */

/* Applies an encoded command, which it frees. */
static void apply_command(struct world *world, uint8_t *data, size_t size, struct kv_result *ret) {
    struct log_entry entry = {.term = 1, .type = ENTRY_COMMAND, .data = data, .size = size};

    apply_on_both(world, &entry, ret);
    assert_int_equal(ret->code, ERROR_OK);
    free(data);
    world->kv.next++;
}

static void note_progress(struct world *world, const struct kv_result *result) {
    struct delete *delete = find_delete(world, result->range_delete);

    if (result->keys_left) {
        assert_true(result->deleted <= delete->keys);
        assert_int_not_equal(result->next_range_delete, 0);
        return;
    }
    assert_int_equal(result->deleted, delete->keys);
    *delete = (struct delete){0};
}

static void begin_delete(struct world *world) {
    struct kv_step step = {.keys = 1 + kv_fixture_random(&world->kv, 4),
                           .bytes = 1 + kv_fixture_random(&world->kv, 40)};
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;
    struct delete *delete = find_delete(world, 0);
    struct kv_result result;
    uint8_t *data;
    size_t size;

    range.prefix = maybe_key(world);
    range.from = maybe_key(world);
    range.to = maybe_key(world);
    *delete = (struct delete){.revision = world->kv.next};
    for (size_t i = 0; i < KEYS; i++)
        if (world->records[i].exists && is_in(world->keys[i], range.prefix, range.from, range.to)) {
            world->records[i] = (struct record){0};
            delete->keys++;
        }
    kv_encode_delete_range(&range, &step, &data, &size);
    apply_command(world, data, size, &result);
    assert_int_equal(result.range_delete, delete->revision);
    note_progress(world, &result);
}

/* Applies one step of an unfinished range delete. Returns false if all deletes are finished. */
static bool continue_delete(struct world *world) {
    struct kv_step step = {.keys = 1 + kv_fixture_random(&world->kv, 4),
                           .bytes = 1 + kv_fixture_random(&world->kv, 40)};
    struct kv_result result;
    uint64_t revision;
    uint8_t *data;
    size_t size;

    assert_int_equal(kv_next_range_delete(world->kv.state, &revision), 0);
    if (revision == 0)
        return false;
    kv_encode_continue_delete(revision, &step, &data, &size);
    apply_command(world, data, size, &result);
    assert_int_equal(result.range_delete, revision);
    note_progress(world, &result);
    return true;
}

static bool is_left(void *data, struct bytes name, struct bytes content) {
    (void)data;
    (void)content;
    fail_msg("a record of the state machine is left: %.*s", (int)name.size, name.data);
    return false;
}

static void reopen(struct world *world) {
    state_close(world->kv.state);
    world->kv.state = open_state(world->kv.directory, 0);
}

static void take_turn(struct world *world) {
    unsigned turn = kv_fixture_random(&world->kv, 12);

    if (turn < 2 && find_delete(world, 0))
        begin_delete(world);
    else if (turn < 4)
        continue_delete(world);
    else if (turn == 4 && kv_fixture_random(&world->kv, 10) == 0)
        reopen(world);
    else
        execute_one(world);
}

static void transactions_do_what_the_model_does(void **state) {
    const char *wanted = getenv("RAFTKV_KV_SEED");
    uint64_t first = wanted ? strtoull(wanted, NULL, 0) : 1, count = wanted ? 1 : SEEDS;
    struct state_stats stats;

    for (uint64_t seed = first; seed < first + count; seed++) {
        struct world *world;
        size_t existing = 0;

        setup((void **)&world);
        world->kv.random = seed;
        print_message("RAFTKV_KV_SEED=%llu\n", (unsigned long long)seed);
        for (size_t i = 0; i < STEPS; i++)
            take_turn(world);
        while (continue_delete(world))
            ;
        for (size_t i = 0; i < KEYS; i++)
            existing += world->records[i].exists;
        assert_int_equal(state_get_stats(world->kv.state, &stats), 0);
        assert_int_equal(stats.keys, existing);
        assert_int_equal(state_walk_shared(world->kv.state, (struct bytes){0}, is_left, NULL), 0);
        assert_follower_is_equal(world);
        teardown((void **)&world);
    }
    (void)state;
}

/* A transaction may write two values of 4 MiB, but its response cannot hold both. */
static void what_answers_too_much_is_undone(void **state) {
    struct world *world = *state;
    _cleanup_free_ uint8_t *value = xcalloc(1, VALUE_SIZE_MAX);
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__KeyRange all = RAFTKV__V1__KEY_RANGE__INIT;
    Raftkv__V1__TransactionOperation first = RAFTKV__V1__TRANSACTION_OPERATION__INIT,
                                     second = first, *operations[] = {&first, &second};
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    struct state_stats stats;
    struct kv_result result;

    request.operations = operations;
    first.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    first.put = &put;
    for (request.n_operations = 1; world->kv.next <= 2; world->kv.next++) {
        put.key = bytes_field_of(world->keys[world->kv.next]);
        put.value = (ProtobufCBinaryData){VALUE_SIZE_MAX, value};
        apply(world, &request, &result);
        assert_int_equal(result.code, ERROR_OK);
        kv_result_deinit(&result);
    }
    put.key = bytes_field_of("new");
    put.value.len = 1;
    delete.range = &all;
    delete.previous = true;
    second.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
    second.delete_ = &delete;
    request.n_operations = 2;
    apply(world, &request, &result);
    assert_int_equal(result.code, ERROR_TOO_LARGE);
    assert_int_equal(result.limit, KV_LIMIT_ANSWER_BYTES);
    assert_null(result.transaction);
    world->kv.next++;
    assert_int_equal(state_get_stats(world->kv.state, &stats), 0);
    assert_int_equal(stats.keys, 2);
    delete.previous = false;
    apply(world, &request, &result);
    assert_int_equal(result.code, ERROR_OK);
    assert_int_equal(result.transaction->results[1]->delete_->deleted, 3);
    kv_result_deinit(&result);
}

static void a_range_is_deleted_only_up_to_a_size(void **state) {
    struct world *world = *state;
    struct recorder recorder = {.state = world->kv.state};
    struct writer writer = {.state = world->kv.state, .recorder = &recorder, .revision = 1};
    struct kv_range range = {.from = {(const uint8_t *)"b", 1}, .to = {(const uint8_t *)"bb", 2}};
    struct allowance allowance = {0}, less;
    struct state_stats stats;
    Raftkv__V1__KeyRange keys = {.from = bytes_field_of("b"), .to = bytes_field_of("bb")};
    Raftkv__V1__DeleteResponse refused = {0}, first = {0}, second = {0};
    bool existed;

    assert_int_equal(state_begin(world->kv.state), 0);
    for (unsigned i = 0; i < KEYS; i++) {
        struct bytes key = {(const uint8_t *)world->keys[i], strlen(world->keys[i])};

        allowance.keys += range_holds(&range, key);
        allowance.bytes += range_holds(&range, key) * 2 * key.size;
        assert_int_equal(write_put(&writer, key, key, 0, &existed), 0);
    }
    for (unsigned i = 0; i < 2; i++) {
        less = (struct allowance){allowance.keys - (i == 0), allowance.bytes - (i == 1)};
        state_begin_part(world->kv.state);
        recorder_begin_part(&recorder);
        assert_int_equal(delete_range_in_transaction(&writer, &keys, &less, &refused),
                         i == 0 ? KV_LIMIT_DELETED_KEYS : KV_LIMIT_DELETED_BYTES);
        state_end_part(world->kv.state, false);
        recorder_end_part(&recorder, false);
    }
    less = allowance;
    assert_int_equal(delete_range_in_transaction(&writer, &keys, &less, &first), 0);
    assert_int_equal(first.deleted, allowance.keys);
    assert_int_equal(less.keys + less.bytes, 0);
    assert_int_equal(delete_range_in_transaction(&writer, &keys, &less, &second), 0);
    assert_int_equal(second.deleted, 0);
    assert_int_equal(state_commit(world->kv.state, 1, 1), 0);
    recorder_deinit(&recorder);
    assert_int_equal(state_get_stats(world->kv.state, &stats), 0);
    assert_int_equal(stats.keys, KEYS - allowance.keys);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(transactions_do_what_the_model_does),
        cmocka_unit_test_setup_teardown(what_answers_too_much_is_undone, setup, teardown),
        cmocka_unit_test_setup_teardown(a_range_is_deleted_only_up_to_a_size, setup, teardown),
    };

    return cmocka_run_group_tests_name("kv transactions", tests, NULL, NULL);
}
