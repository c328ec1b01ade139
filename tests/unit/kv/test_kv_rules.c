/* Tests of lease IDs that the client chooses, of the rules that are stored in a transaction's log
 * entry, and of size scans that run in several slices. */
#include "tests/support/store/kv_fixture.h"

#include "kv/mvcc/sizes.h"
#include "tests/support/store/latest.h"
#include "proto/bytes.h"

enum { ID = 2 };

static struct kv_result grant(struct kv_fixture *fixture, uint64_t id) {
    struct command command;

    kv_encode_grant_lease(5000, id, &command.data, &command.size);
    return kv_fixture_apply(fixture, command);
}

static enum error_code end(struct kv_fixture *fixture, uint64_t id, uint64_t granted) {
    struct command command;

    kv_encode_end_lease(id, granted, &command.data, &command.size);
    return kv_fixture_apply(fixture, command).code;
}

static void a_generated_id_avoids_a_chosen_one(void **data) {
    struct kv_result generated;

    assert_int_equal(grant(*data, ID).lease, ID);
    generated = grant(*data, 0);
    assert_int_equal(generated.revision, ID);
    assert_in_range(generated.lease, ID + 1, INT64_MAX);
    assert_int_equal(end(*data, generated.lease, ID), ERROR_OK);
    assert_int_equal(end(*data, ID, 1), ERROR_OK);
}

static void a_late_expiry_or_checkpoint_spares_a_reused_id(void **data) {
    struct kv_fixture *fixture = *data;
    const struct kv_lease_expiry late = {
        .lease = ID, .expires_at = 9, .granted = grant(fixture, ID).revision};
    struct command command;
    struct kv_lease lease;
    size_t count;

    end(fixture, ID, 0);
    grant(fixture, ID);
    kv_encode_lease_checkpoint(1, 1, &late, 1, &command.data, &command.size);
    kv_fixture_apply(fixture, command);
    assert_int_equal(end(fixture, ID, late.granted), ERROR_NOT_FOUND);
    assert_int_equal(kv_read_leases(fixture->state, 0, 1, &lease, &count), 0);
    assert_int_equal(count, 1);
    assert_int_equal(lease.expires_at, 0);
}

static void choosing_the_id_of_an_ended_session_does_not_revive_it(void **data) {
    const struct kv_session_write write = {.session = grant(*data, 0).revision, .number = 1};
    struct command command;

    end(*data, write.session, 0);
    assert_int_equal(grant(*data, write.session).code, ERROR_OK);
    kv_encode_delete((const uint8_t *)"k", 1, &command.data, &command.size);
    kv_encode_session(&write, &command.data, &command.size);
    assert_int_equal(kv_fixture_apply(*data, command).code, ERROR_SESSION_ENDED);
}

/* Puts "k" with ignore_value and previous. */
static struct kv_result touch(struct kv_fixture *fixture, uint32_t protocol,
                              uint32_t response_limit) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation *operations = &operation;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    struct kv_result result;
    struct command command;

    put.key = bytes_field_of("k");
    put.ignore_value = put.previous = true;
    operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    operation.put = &put;
    request.operations = &operations;
    request.n_operations = 1;
    kv_encode_transaction(&request, &command.data, &command.size);
    kv_encode_rules(protocol, response_limit, &command.data, &command.size);
    result = kv_fixture_apply(fixture, command);
    kv_result_deinit(&result);
    return result;
}

static void new_fields_in_the_entry_of_an_older_leader_are_ignored(void **data) {
    assert_int_equal(touch(*data, PROTOCOL_MAX, 0).code, ERROR_NOT_FOUND);
    assert_int_equal(touch(*data, 0, 0).code, ERROR_OK);
}

static void a_transaction_above_its_response_limit_changes_nothing(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_item item;
    uint64_t revision;

    touch(fixture, 0, 0);
    assert_int_equal(touch(fixture, PROTOCOL_MAX, 1).limit, KV_LIMIT_RESPONSE);
    assert_int_equal(touch(fixture, PROTOCOL_MAX, 100).code, ERROR_OK);
    assert_int_equal(latest_get(fixture->state, (const uint8_t *)"k", 1, &item, &revision), 0);
    assert_int_equal(item.version, 2);
    kv_item_deinit(&item);
}

static void put_key(struct kv_fixture *fixture, uint8_t key) {
    struct command command;

    kv_encode_put(&key, 1, &key, 1, &command.data, &command.size);
    kv_fixture_apply(fixture, command);
}

static void count_current(void *count, struct bytes key, bool is_current, uint64_t bytes) {
    (void)key, (void)bytes;
    *(size_t *)count += is_current;
}

static void sizes_are_exact_despite_writes_and_history_compaction_between_slices(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_size_scan scan = {0};
    struct kv_slice slice;
    size_t count = 0;

    put_key(fixture, 'a');
    put_key(fixture, 'b');
    slice = kv_slice_latest(fixture->state);
    slice.work = 1;
    assert_int_equal(kv_scan_sizes(&slice, &scan, count_current, &count), KV_AGAIN);
    kv_retain_from(fixture->state, slice.revision);
    put_key(fixture, 'b');
    assert_int_equal(state_set_floor(fixture->state, fixture->next - 1), 0);
    while (kv_scan_sizes(&slice, &scan, count_current, &count) == KV_AGAIN)
        ;
    assert_int_equal(count, 2);
    buffer_deinit(&scan.position.resume);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, kv_setup, kv_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_generated_id_avoids_a_chosen_one),
        TEST(a_late_expiry_or_checkpoint_spares_a_reused_id),
        TEST(choosing_the_id_of_an_ended_session_does_not_revive_it),
        TEST(sizes_are_exact_despite_writes_and_history_compaction_between_slices),
        TEST(new_fields_in_the_entry_of_an_older_leader_are_ignored),
        TEST(a_transaction_above_its_response_limit_changes_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
