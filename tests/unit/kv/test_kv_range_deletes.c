/* Deletes of ranges whose keys are removed by several entries, combined with leases, sessions and
 * watches. test_kv_transactions.c mixes them with random writes and reads. */
#include "tests/support/store/kv_fixture.h"

#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "kv/mvcc/events.h"
#include "kv/mvcc/history.h"
#include "kv/salvage.h"
#include "proto/bytes.h"

enum { KEYS = 10, STEP = 3 };

static const struct kv_step step = {STEP, 1024};

/* Applies the command, and frees it. */
static struct kv_result apply(struct kv_fixture *fixture, struct command command) {
    struct kv_result result = kv_fixture_apply(fixture, command);

    kv_result_deinit(&result);
    return result;
}

static struct kv_result put(struct kv_fixture *fixture, unsigned number, uint64_t lease) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT,
                                     *operations[] = {&operation};
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    struct command command;
    char key[16];

    snprintf(key, sizeof key, "key%u", number);
    put.key = bytes_field_of(key);
    put.lease = lease;
    operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    operation.put = &put;
    request.operations = operations;
    request.n_operations = 1;
    kv_encode_transaction(&request, &command.data, &command.size);
    return apply(fixture, command);
}

static void fill(struct kv_fixture *fixture, uint64_t lease) {
    for (unsigned i = 0; i < KEYS; i++)
        assert_int_equal(put(fixture, i, lease).code, ERROR_OK);
}

static struct command delete_all(void) {
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;
    struct command command;

    range.prefix = bytes_field_of("key");
    kv_encode_delete_range(&range, &step, &command.data, &command.size);
    return command;
}

static struct kv_result go_on(struct kv_fixture *fixture) {
    struct command command;
    uint64_t revision;

    assert_int_equal(kv_next_range_delete(fixture->state, &revision), 0);
    assert_int_not_equal(revision, 0);
    kv_encode_continue_delete(revision, &step, &command.data, &command.size);
    return apply(fixture, command);
}

static struct kv_result go_on_to_the_end(struct kv_fixture *fixture) {
    struct kv_result result;

    do
        result = go_on(fixture);
    while (result.next_range_delete > 0);
    return result;
}

static uint64_t new_lease(struct kv_fixture *fixture) {
    struct command command;

    kv_encode_grant_lease(5000, 0, &command.data, &command.size);
    return apply(fixture, command).revision;
}

static struct kv_result end_lease(struct kv_fixture *fixture, uint64_t lease) {
    struct command command;

    kv_encode_end_lease(lease, 0, &command.data, &command.size);
    return apply(fixture, command);
}

static size_t count_keys_of(struct kv_fixture *fixture, uint64_t lease) {
    struct kv_list list = {0};
    size_t count;

    assert_int_equal(kv_read_lease_keys(fixture->state, lease, (struct bytes){0}, 1000, &list), 0);
    count = list.count;
    kv_list_deinit(&list);
    return count;
}

static size_t count_deletes(const struct kv_fixture *fixture) {
    size_t count = 0;

    for (size_t i = 0; i < fixture->changes.count; i++)
        count += fixture->changes.events[i].change.deleted;
    return count;
}

static struct kv_change first_change(const struct kv_fixture *fixture) {
    assert_true(fixture->changes.count > 0);
    return fixture->changes.events[0].change;
}

static uint64_t delete_whole(struct kv_fixture *fixture) {
    struct command command = delete_all();

    kv_encode_whole_ranges(&command.data, &command.size);
    return apply(fixture, command).revision;
}

/* Asserts that the history has the deletes of all keys at `revision`, and no later deletes. */
static void assert_deleted_at(struct kv_fixture *fixture, uint64_t revision, uint64_t lease) {
    Raftkv__V1__HistoryRequest request = RAFTKV__V1__HISTORY_REQUEST__INIT;
    struct kv_interest all = {.parts = KV_PREVIOUS_LEASE};
    struct kv_versions versions = {0};
    struct kv_event_slice slice = {0};

    assert_int_equal(
        kv_read_events(fixture->state, (struct kv_position){.revision = revision}, &all, 1, &slice),
        0);
    assert_true(slice.events.count >= KEYS);
    for (size_t i = 0; i < slice.events.count; i++) {
        const struct kv_event *event = &slice.events.events[i];

        assert_int_equal(event->change.deleted, i < KEYS);
        assert_int_equal(event->change.revision == revision, i < KEYS);
        assert_int_equal(event->previous_lease, i < KEYS ? lease : 0);
        assert_false(event->change.replaces_deleted);
    }
    kv_changes_deinit(&slice.events);
    request.key = bytes_field_of("key9");
    assert_int_equal(kv_read_versions(fixture->state, &request, &versions), 0);
    assert_int_equal(versions.changes.count, 2);
    assert_int_equal(versions.changes.events[0].change.revision, revision);
    kv_changes_deinit(&versions.changes);
}

static void a_whole_range_has_one_revision_however_its_keys_are_removed(void **state) {
    struct kv_fixture *fixture = *state;
    uint64_t lease = new_lease(fixture), revision;

    fill(fixture, lease);
    revision = delete_whole(fixture);
    assert_deleted_at(fixture, revision, lease);
    put(fixture, 8, 0);
    go_on(fixture);
    assert_deleted_at(fixture, revision, lease);
    assert_int_equal(end_lease(fixture, lease).code, ERROR_OK);
    assert_int_equal(go_on_to_the_end(fixture).deleted, KEYS);
    assert_deleted_at(fixture, revision, lease);
}

static void a_history_compaction_may_pass_a_delete_that_has_keys_left(void **state) {
    Raftkv__V1__CompactCommand compact = RAFTKV__V1__COMPACT_COMMAND__INIT;
    struct kv_fixture *fixture = *state;
    struct command command;

    fill(fixture, 0);
    compact.revision = delete_whole(fixture) + 1;
    kv_encode_compact(&compact, &command.data, &command.size);
    assert_int_equal(apply(fixture, command).code, ERROR_OK);
    put(fixture, 8, 0);
    assert_int_equal(first_change(fixture).version, 1);
    assert_int_equal(go_on_to_the_end(fixture).deleted, KEYS);
    assert_int_equal(state_history_bytes(fixture->state), 0);
}

static void keys_leave_their_lease_when_they_are_removed(void **state) {
    struct kv_fixture *fixture = *state;
    uint64_t lease = new_lease(fixture);

    fill(fixture, lease);
    assert_true(apply(fixture, delete_all()).keys_left);
    assert_int_equal(count_keys_of(fixture, lease), 0);
    assert_int_equal(put(fixture, 8, lease).code, ERROR_OK);
    assert_int_equal(count_keys_of(fixture, lease), 1);
    assert_int_equal(go_on_to_the_end(fixture).deleted, KEYS);
    assert_int_equal(count_keys_of(fixture, lease), 1);
    assert_int_equal(end_lease(fixture, lease).deleted, 1);
}

static void a_lease_that_ends_in_the_middle_has_none_of_the_deleted_keys(void **state) {
    struct kv_fixture *fixture = *state;
    uint64_t lease = new_lease(fixture);

    fill(fixture, lease);
    assert_true(apply(fixture, delete_all()).keys_left);
    assert_int_equal(count_deletes(fixture), STEP);
    assert_int_equal(put(fixture, 9, lease).code, ERROR_OK);
    assert_int_equal(end_lease(fixture, lease).deleted, 1);
    /* Watches get the deletes of all keys that end with the lease. */
    assert_int_equal(count_deletes(fixture), KEYS - STEP);
    assert_int_equal(go_on_to_the_end(fixture).deleted, KEYS);
    assert_int_equal(count_deletes(fixture), 0);
}

static void each_entry_tells_those_who_watch_what_it_removes(void **state) {
    struct kv_fixture *fixture = *state;
    size_t told;

    fill(fixture, 0);
    apply(fixture, delete_all());
    told = count_deletes(fixture);
    put(fixture, 5, 0);
    assert_true(first_change(fixture).replaces_deleted);
    put(fixture, 5, 0);
    assert_false(first_change(fixture).replaces_deleted);
    while (go_on(fixture).keys_left)
        told += count_deletes(fixture);
    told += count_deletes(fixture);
    assert_int_equal(told, KEYS - 1);
}

static void a_session_is_told_the_whole_number_when_its_delete_comes_again(void **state) {
    struct kv_fixture *fixture = *state;
    uint64_t session = new_lease(fixture), revision;
    struct kv_session_write write = {.session = session, .number = 1};
    struct command command = delete_all();
    struct kv_result result;

    fill(fixture, 0);
    kv_encode_session(&write, &command.data, &command.size);
    revision = apply(fixture, command).revision;
    command = delete_all();
    kv_encode_session(&write, &command.data, &command.size);
    result = apply(fixture, command);
    assert_int_equal(result.range_delete, revision);
    assert_int_equal(result.deleted, STEP);
    assert_true(result.keys_left);
    go_on_to_the_end(fixture);
    command = delete_all();
    kv_encode_session(&write, &command.data, &command.size);
    result = apply(fixture, command);
    assert_int_equal(result.revision, revision);
    assert_int_equal(result.deleted, KEYS);
    assert_false(result.keys_left);
}

static void there_are_not_too_many_at_once(void **state) {
    struct kv_fixture *fixture = *state;

    for (unsigned i = 0; i < RANGE_DELETES_MAX; i++) {
        fill(fixture, 0);
        assert_true(apply(fixture, delete_all()).keys_left);
    }
    fill(fixture, 0);
    assert_int_equal(apply(fixture, delete_all()).code, ERROR_BUSY);
    go_on_to_the_end(fixture);
}

/* A new leader may propose a step of a delete, although an entry of the previous leader already
 * finishes that delete. */
static void a_step_of_a_finished_delete_removes_nothing(void **state) {
    struct kv_fixture *fixture = *state;
    uint64_t lease = new_lease(fixture), revision;
    struct command command;
    struct kv_result result;

    fill(fixture, 0);
    revision = delete_whole(fixture);
    go_on_to_the_end(fixture);
    fill(fixture, lease);
    kv_encode_continue_delete(revision, &step, &command.data, &command.size);
    result = apply(fixture, command);
    assert_int_equal(result.code, ERROR_OK);
    assert_false(result.keys_left);
    assert_int_equal(count_keys_of(fixture, lease), KEYS);
}

/* Applies a transaction of `first` and `second`. A word that ends with "*" deletes a prefix, and
 * any other word puts a key. */
static struct kv_result transact(struct kv_fixture *fixture, const char *first,
                                 const char *second) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operations[2], *pointers[] = {operations, operations + 1};
    Raftkv__V1__DeleteRequest deletes[2];
    Raftkv__V1__PutRequest puts[2];
    Raftkv__V1__KeyRange ranges[2];
    struct command command;

    for (size_t i = 0; i < 2; i++) {
        const char *word = i == 0 ? first : second;

        raftkv__v1__transaction_operation__init(&operations[i]);
        raftkv__v1__delete_request__init(&deletes[i]);
        raftkv__v1__put_request__init(&puts[i]);
        raftkv__v1__key_range__init(&ranges[i]);
        puts[i].key = ranges[i].prefix = bytes_field(word, strcspn(word, "*"));
        deletes[i].range = &ranges[i];
        if (strchr(word, '*')) {
            operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
            operations[i].delete_ = &deletes[i];
        } else {
            operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
            operations[i].put = &puts[i];
        }
    }
    request.operations = pointers;
    request.n_operations = 2;
    kv_encode_transaction(&request, &command.data, &command.size);
    kv_encode_rules(PROTOCOL_V5, 0, &command.data, &command.size);
    kv_encode_whole_ranges(&command.data, &command.size);
    return apply(fixture, command);
}

static bool count_key(void *count, const uint8_t *key, size_t size,
                      const struct state_record *record) {
    (void)key, (void)size, (void)record;
    ++*(size_t *)count;
    return true;
}

static size_t count_stored_keys(struct kv_fixture *fixture) {
    size_t count = 0;

    assert_int_equal(state_walk(fixture->state, NULL, 0, count_key, &count), 0);
    return count;
}

static void a_transaction_with_a_large_range_applies_entirely_or_not_at_all(void **state) {
    enum { MANY = RANGE_DELETE_KEYS_MAX + KEYS };
    struct kv_fixture *fixture = *state;

    for (unsigned i = 0; i < MANY; i++) {
        put(fixture, 100000 + i, 0);
        put(fixture, 200000 + i, 0);
    }
    assert_int_equal(transact(fixture, "key110005", "key1*").code, ERROR_TOO_LARGE);
    assert_int_equal(transact(fixture, "key1*", "key2*").code, ERROR_TOO_LARGE);
    assert_int_equal(count_stored_keys(fixture), 2 * MANY);
    assert_int_equal(transact(fixture, "other", "key2*").code, ERROR_OK);
    go_on_to_the_end(fixture);
    assert_int_equal(count_stored_keys(fixture), MANY + 1);
    assert_int_equal(transact(fixture, "key1*", "key110005").code, ERROR_OK);
    go_on_to_the_end(fixture);
    assert_int_equal(count_stored_keys(fixture), 2);
}

static bool salvage_shared(void *salvage, struct bytes name, struct bytes data) {
    return kv_salvage_add_shared(salvage, name, data, true);
}

static bool is_salvaged(struct kv_fixture *fixture, const char *key) {
    _cleanup_(kv_salvage_deinit) struct kv_salvage salvage = {0};
    struct state_record record;

    assert_int_equal(state_walk_shared(fixture->state, (struct bytes){0}, salvage_shared, &salvage),
                     0);
    assert_int_equal(state_get_at(fixture->state, text_bytes(key), 0, true, &record), 0);
    return !kv_salvage_is_deleted(&salvage, text_bytes(key), &record);
}

static void a_salvage_in_the_middle_omits_only_the_deleted_keys(void **state) {
    struct kv_fixture *fixture = *state;

    fill(fixture, 0);
    transact(fixture, "before", "other");
    delete_whole(fixture);
    put(fixture, 8, 0);
    assert_false(is_salvaged(fixture, "key9"));
    assert_true(is_salvaged(fixture, "key8"));
    assert_true(is_salvaged(fixture, "before") && is_salvaged(fixture, "other"));
}

static bool is_absent_since(struct kv_fixture *fixture, const char *key, uint64_t revision) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__Compare compare = RAFTKV__V1__COMPARE__INIT, *compares[] = {&compare};
    _cleanup_(kv_result_deinit) struct kv_result result = {0};
    struct command command;

    compare.key = bytes_field_of(key);
    compare.target_case = RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE;
    compare.absent_since = revision;
    request.compares = compares;
    request.n_compares = 1;
    kv_encode_transaction(&request, &command.data, &command.size);
    kv_encode_rules(PROTOCOL_MAX, 0, &command.data, &command.size);
    result = kv_fixture_apply(fixture, command);
    assert_int_equal(result.code, ERROR_OK);
    return result.transaction->succeeded;
}

static void a_key_is_absent_since_its_delete_even_before_it_is_removed(void **state) {
    Raftkv__V1__CompactCommand compact = RAFTKV__V1__COMPACT_COMMAND__INIT;
    struct kv_fixture *fixture = *state;
    struct command command;
    uint64_t revision;

    compact.revision = 1; /* the members must agree on the start of the history */
    kv_encode_compact(&compact, &command.data, &command.size);
    assert_int_equal(apply(fixture, command).code, ERROR_OK);
    fill(fixture, 0);
    revision = delete_whole(fixture);
    put(fixture, 8, 0);
    for (int round = 0; round < 2; round++) {
        if (round > 0)
            go_on_to_the_end(fixture);
        assert_true(is_absent_since(fixture, "key9", revision));
        assert_false(is_absent_since(fixture, "key9", revision - 1));
        assert_false(is_absent_since(fixture, "key8", revision));
    }
}

enum { FIRST_KEY = 100000, LARGE_RANGE = 9000 };

/* Asserts that reading `revision` takes several slices, which together report the delete of every
 * `interval`th key once, in order. */
static void assert_read_in_slices(struct kv_fixture *fixture, uint64_t revision,
                                  struct kv_interests interests, unsigned interval) {
    struct kv_event_slice previous = {.next.revision = revision};
    unsigned number = FIRST_KEY, slices = 0;

    for (; previous.next.revision == revision; slices++) {
        struct kv_event_slice slice = {.size = 1, .splits_early = true};

        assert_int_equal(
            kv_read_events(fixture->state, previous.next, interests.items, interests.count, &slice),
            0);
        for (size_t i = 0; i < slice.events.count; i++, number += interval) {
            const struct kv_change *change = &slice.events.events[i].change;
            _cleanup_free_ char *key = xasprintf("key%u", number);

            assert_true(change->deleted && change->revision == revision);
            assert_int_equal(bytes_compare(change->key, text_bytes(key)), 0);
        }
        kv_changes_deinit(&previous.events);
        previous = slice;
    }
    kv_changes_deinit(&previous.events);
    assert_int_equal(number, FIRST_KEY + LARGE_RANGE);
    assert_true(slices > 1);
}

static void the_events_of_a_large_range_continue_where_a_slice_has_ended(void **state) {
    enum { WATCHED = 300, INTERVAL = LARGE_RANGE / WATCHED };
    struct kv_interest all = {0}, single[WATCHED] = {0};
    struct kv_fixture *fixture = *state;
    char keys[WATCHED][16];
    uint64_t revision;

    for (unsigned i = 0; i < LARGE_RANGE; i++)
        put(fixture, FIRST_KEY + i, 0);
    for (unsigned i = 0; i < WATCHED; i++) {
        snprintf(keys[i], sizeof keys[i], "key%u", FIRST_KEY + i * INTERVAL);
        single[i].first = single[i].end = text_bytes(keys[i]);
        single[i].end.size++;
    }
    revision = delete_whole(fixture);
    assert_read_in_slices(fixture, revision, (struct kv_interests){&all, 1}, 1);
    assert_read_in_slices(fixture, revision, (struct kv_interests){single, WATCHED}, INTERVAL);

    /* A second delete has few events, among many keys that the first has yet to remove. */
    for (unsigned i = 0; i < LARGE_RANGE; i += 100)
        put(fixture, FIRST_KEY + i, 0);
    assert_read_in_slices(fixture, delete_whole(fixture), (struct kv_interests){&all, 1}, 100);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, kv_setup, kv_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_whole_range_has_one_revision_however_its_keys_are_removed),
        TEST(a_history_compaction_may_pass_a_delete_that_has_keys_left),
        TEST(keys_leave_their_lease_when_they_are_removed),
        TEST(a_lease_that_ends_in_the_middle_has_none_of_the_deleted_keys),
        TEST(each_entry_tells_those_who_watch_what_it_removes),
        TEST(a_session_is_told_the_whole_number_when_its_delete_comes_again),
        TEST(there_are_not_too_many_at_once),
        TEST(a_step_of_a_finished_delete_removes_nothing),
        TEST(a_transaction_with_a_large_range_applies_entirely_or_not_at_all),
        TEST(a_salvage_in_the_middle_omits_only_the_deleted_keys),
        TEST(a_key_is_absent_since_its_delete_even_before_it_is_removed),
        TEST(the_events_of_a_large_range_continue_where_a_slice_has_ended),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
