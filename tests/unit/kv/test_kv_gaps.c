/* A watch that starts before the retained history must not be told that nothing has changed, if one
 * of its keys has. */
#include "tests/support/store/kv_fixture.h"

#include <stdio.h>

#include "kv/mvcc/compacted_deletes.h"
#include "kv/mvcc/gaps.h"
#include "proto/bytes.h"

/* There are more keys than the summary of deletes has ranges. Some keys are too long to be stored
 * whole as the bound of a range. */
enum { KEYS = 300, KEY_MAX = 128, ROUNDS = 20, WRITES = 60 };

static struct {
    uint64_t revision; /* the revision of the last change, which is also the value */
    bool exists;
} model[KEYS];

/* Returns the key with this number. Keys sort in the order of their numbers, and each group of
 * three differs only in the last byte. */
static struct bytes key_of(unsigned key) {
    static const size_t sizes[] = {5, 95, 96, 97, KEY_MAX};
    static uint8_t names[KEYS + 1][KEY_MAX];
    unsigned group = key / 3;
    size_t size = sizes[group % 5];

    snprintf((char *)names[key], KEY_MAX, "%03u", group);
    memset(names[key] + 3, group % 2 ? 0xff : 'x', size - 3);
    names[key][size - 1] = (uint8_t)(key % 3);
    return (struct bytes){names[key], size};
}

static void apply(struct kv_fixture *fixture, struct command command) {
    struct kv_result result;

    kv_encode_time(1000 + fixture->next, false, &command.data, &command.size);
    result = kv_fixture_apply(fixture, command);
    assert_int_equal(result.code, ERROR_OK);
    kv_result_deinit(&result);
}

static void put_or_delete(struct kv_fixture *fixture, unsigned key) {
    const struct bytes name = key_of(key);
    struct command command;

    model[key].revision = fixture->next;
    model[key].exists = !model[key].exists;
    if (model[key].exists)
        kv_encode_put(name.data, name.size, (const uint8_t *)&fixture->next, sizeof fixture->next,
                      &command.data, &command.size);
    else
        kv_encode_delete(name.data, name.size, &command.data, &command.size);
    apply(fixture, command);
}

static void compact(struct kv_fixture *fixture) {
    Raftkv__V1__CompactCommand body = RAFTKV__V1__COMPACT_COMMAND__INIT;
    uint64_t floor = fixture->next - 1;
    struct command command;

    body.deletes = kv_summarize_deletes(fixture->state, &floor);
    body.revision = floor + 1;
    kv_encode_compact(&body, &command.data, &command.size);
    kv_compacted_deletes_free(&body.deletes);
    apply(fixture, command);
}

static struct kv_gap gap_of(struct kv_fixture *fixture, unsigned key, uint64_t from,
                            bool rebuilds_first) {
    const struct kv_interest interest = {.first = key_of(key), .end = key_of(key + 1)};
    struct kv_gap gap = {
        .from = from, .interests = &interest, .count = 1, .rebuilds_first = rebuilds_first};

    assert_int_equal(kv_check_gaps(fixture->state, &gap, 1).checked, 1);
    gap.interests = NULL;
    return gap;
}

/* Returns whether the key's last change could be rebuilt. */
static bool check_last_change(struct kv_fixture *fixture, unsigned key) {
    const uint64_t revision = model[key].revision;
    struct kv_gap gap = gap_of(fixture, key, revision, true);

    assert_false(gap_of(fixture, key, revision, false).empty);
    if (gap.empty) {
        const struct kv_event *event = gap.events.events;

        assert_int_equal(gap.events.count, 1);
        assert_int_equal(bytes_compare(event->change.key, key_of(key)), 0);
        assert_int_equal(event->change.deleted, !model[key].exists);
        assert_int_equal(event->value.size, model[key].exists ? sizeof revision : 0);
        if (model[key].exists)
            assert_memory_equal(event->value.data, &revision, sizeof revision);
    }
    kv_changes_deinit(&gap.events);
    return gap.empty;
}

static void a_compacted_change_is_rebuilt_or_reported_as_missed(void **state) {
    struct kv_fixture *fixture = *state;
    unsigned rebuilt = 0;

    for (unsigned round = 0; round < ROUNDS; round++) {
        for (unsigned i = 0; i < WRITES; i++)
            put_or_delete(fixture, kv_fixture_random(fixture, KEYS));
        compact(fixture);
        for (unsigned key = 0; key < KEYS; key++)
            if (model[key].revision > 0)
                rebuilt += check_last_change(fixture, key);
    }
    assert_true(rebuilt > KEYS);
}

enum { BATCH = 50 };

/* Puts or deletes a batch of keys in one revision. */
static void put_or_delete_batch(struct kv_fixture *fixture, bool deleting) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operations[BATCH], *pointers[BATCH];
    Raftkv__V1__DeleteRequest deletes[BATCH];
    Raftkv__V1__PutRequest puts[BATCH];
    struct command command;
    uint8_t keys[BATCH];

    for (size_t i = 0; i < BATCH; i++) {
        raftkv__v1__transaction_operation__init(&operations[i]);
        raftkv__v1__delete_request__init(&deletes[i]);
        raftkv__v1__put_request__init(&puts[i]);
        keys[i] = (uint8_t)('A' + i);
        puts[i].key = deletes[i].key = bytes_field(&keys[i], 1);
        pointers[i] = &operations[i];
        if (deleting) {
            operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
            operations[i].delete_ = &deletes[i];
        } else {
            operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
            operations[i].put = &puts[i];
        }
    }
    request.operations = pointers;
    request.n_operations = BATCH;
    kv_encode_transaction(&request, &command.data, &command.size);
    apply(fixture, command);
}

static void a_long_history_is_compacted_only_as_far_as_it_is_summarized(void **state) {
    enum { REVISIONS = 1200 };
    _cleanup_(kv_compacted_deletes_free) Raftkv__V1__CompactedDeletes *deletes = NULL;
    struct kv_fixture *fixture = *state;
    uint64_t floor = REVISIONS;

    while (fixture->next <= REVISIONS)
        put_or_delete_batch(fixture, fixture->next % 2 == 0);
    deletes = kv_summarize_deletes(fixture->state, &floor);
    assert_in_range(floor, 1, REVISIONS - 1);
    assert_int_equal(deletes->through, floor);
    assert_int_equal(deletes->n_ranges, BATCH);
    for (size_t i = 0; i < BATCH; i++)
        assert_int_equal(deletes->ranges[i]->revision, floor - floor % 2);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_compacted_change_is_rebuilt_or_reported_as_missed,
                                        kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(a_long_history_is_compacted_only_as_far_as_it_is_summarized,
                                        kv_setup, kv_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
