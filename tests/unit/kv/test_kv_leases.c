/* Leases and sessions, one feature at a time; test_kv_lease_model.c combines them. */
#include "tests/support/store/kv_fixture.h"

#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "kv/kv.h"
#include "kv/core/shared.h"
#include "proto/bytes.h"

static enum error_code code_of(struct kv_result result) {
    kv_result_deinit(&result);
    return result.code;
}

static void assert_exceeds(struct kv_result result, enum error_code code, enum kv_limit limit) {
    assert_int_equal(result.limit, limit);
    assert_int_equal(code_of(result), code);
}

static struct command put(const char *key, size_t value_size) {
    static const uint8_t value[VALUE_SIZE_MAX];
    struct command command;

    kv_encode_put((const uint8_t *)key, strlen(key), value, value_size, &command.data,
                  &command.size);
    return command;
}

enum { PUTS_MAX = OPERATIONS_OF_TRANSACTION_MAX };

/* Encodes a transaction that puts `count` keys. Each name is `key` followed by a number, counting
 * from `first`. */
static struct command put_many(const char *key, unsigned first, unsigned count, size_t value_size,
                               uint64_t lease, bool previous) {
    static const uint8_t value[VALUE_SIZE_MAX];
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operations[PUTS_MAX], *pointers[PUTS_MAX];
    Raftkv__V1__PutRequest puts[PUTS_MAX];
    char *names[PUTS_MAX];
    struct command command;

    for (unsigned i = 0; i < count; i++) {
        names[i] = xasprintf("%s%u", key, first + i);
        raftkv__v1__put_request__init(&puts[i]);
        puts[i].key = bytes_field_of(names[i]);
        puts[i].value = bytes_field(value, value_size);
        puts[i].lease = lease;
        puts[i].previous = previous;
        raftkv__v1__transaction_operation__init(&operations[i]);
        operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
        operations[i].put = &puts[i];
        pointers[i] = &operations[i];
    }
    request.operations = pointers;
    request.n_operations = count;
    kv_encode_transaction(&request, &command.data, &command.size);
    for (unsigned i = 0; i < count; i++)
        free(names[i]);
    return command;
}

static struct command put_with(const char *key, size_t value_size, uint64_t lease) {
    return put_many(key, 0, 1, value_size, lease, false);
}

/* Encodes a transaction that reads the keys in every possible way, and deletes them. */
static struct command take(const char *prefix) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operations[3], *pointers[3];
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;
    _cleanup_free_ char *first = xasprintf("%s0", prefix);
    struct command command;

    for (size_t i = 0; i < 3; i++) {
        raftkv__v1__transaction_operation__init(&operations[i]);
        pointers[i] = &operations[i];
    }
    get.key = bytes_field_of(first);
    list.prefix = range.prefix = bytes_field_of(prefix);
    delete.range = &range;
    delete.previous = true;
    operations[0].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET;
    operations[0].get = &get;
    operations[1].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST;
    operations[1].list = &list;
    operations[2].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
    operations[2].delete_ = &delete;
    request.operations = pointers;
    request.n_operations = 3;
    kv_encode_transaction(&request, &command.data, &command.size);
    return command;
}

static struct command grant(void) {
    struct command command;

    kv_encode_grant_lease(5000, 0, &command.data, &command.size);
    return command;
}

static struct command end(uint64_t lease) {
    struct command command;

    kv_encode_end_lease(lease, 0, &command.data, &command.size);
    return command;
}

static struct command in_session(struct command command, uint64_t session, uint64_t number,
                                 uint64_t answered) {
    kv_encode_session(&(struct kv_session_write){session, number, answered}, &command.data,
                      &command.size);
    return command;
}

static uint64_t new_lease(struct kv_fixture *fixture) {
    struct kv_result result = kv_fixture_apply(fixture, grant());

    assert_int_equal(result.code, ERROR_OK);
    assert_int_equal(result.granted_ttl_ms, 5000);
    return result.revision;
}

static uint64_t count_keys(struct kv_fixture *fixture) {
    struct state_stats stats;

    assert_int_equal(state_get_stats(fixture->state, &stats), 0);
    return stats.keys;
}

static void a_lease_takes_its_keys_with_it(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t lease = new_lease(fixture);
    struct kv_result result;

    assert_int_equal(code_of(kv_fixture_apply(fixture, put("stays", 1))), ERROR_OK);
    assert_int_equal(code_of(kv_fixture_apply(fixture, put_many("goes", 0, 100, 1, lease, false))),
                     ERROR_OK);
    assert_int_equal(count_keys(fixture), 101);
    result = kv_fixture_apply(fixture, end(lease));
    assert_int_equal(result.code, ERROR_OK);
    assert_int_equal(result.ended_lease, lease);
    assert_int_equal(result.deleted, 100);
    assert_int_equal(count_keys(fixture), 1);
    result = kv_fixture_apply(fixture, end(lease));
    assert_int_equal(result.code, ERROR_NOT_FOUND);
    assert_int_equal(result.ended_lease, 0);
    assert_int_equal(result.deleted, 0);
    assert_int_equal(kv_protocol(fixture->state), PROTOCOL_V2);
}

static void a_lease_has_so_many_keys_and_not_one_more(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t lease = new_lease(fixture);
    unsigned count = 0;

    for (; count + 100 <= LEASE_KEYS_MAX; count += 100)
        assert_int_equal(
            code_of(kv_fixture_apply(fixture, put_many("k", count, 100, 0, lease, false))),
            ERROR_OK);
    assert_exceeds(kv_fixture_apply(fixture, put_many("k", count - 1, 2, 0, lease, false)),
                   ERROR_TOO_LARGE, KV_LIMIT_LEASE_KEYS);
    assert_int_equal(count_keys(fixture), LEASE_KEYS_MAX);
    assert_int_equal(code_of(kv_fixture_apply(fixture, put("k0", 0))), ERROR_OK);
    assert_int_equal(
        code_of(kv_fixture_apply(fixture, put_many("k", count - 1, 2, 0, lease, false))), ERROR_OK);
    assert_int_equal(kv_fixture_apply(fixture, end(lease)).deleted, LEASE_KEYS_MAX);
    assert_int_equal(count_keys(fixture), 1);
}

static void a_lease_has_so_many_bytes_and_not_one_more(void **data) {
    enum { FULL = LEASE_BYTES_MAX / VALUE_SIZE_MAX };
    struct kv_fixture *fixture = *data;
    uint64_t lease = new_lease(fixture);

    for (unsigned i = 1; i < FULL; i++)
        assert_int_equal(code_of(kv_fixture_apply(
                             fixture, put_many("k", 10 + i, 1, VALUE_SIZE_MAX - 3, lease, false))),
                         ERROR_OK);
    assert_exceeds(kv_fixture_apply(fixture, put_with("k", VALUE_SIZE_MAX - 1, lease)),
                   ERROR_TOO_LARGE, KV_LIMIT_LEASE_BYTES);
    assert_int_equal(code_of(kv_fixture_apply(fixture, put_with("k", VALUE_SIZE_MAX - 2, lease))),
                     ERROR_OK);
    assert_int_equal(count_keys(fixture), FULL);
}

static void there_are_so_many_leases_and_not_one_more(void **data) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct kv_fixture *fixture = *data;
    uint64_t lease = new_lease(fixture);

    assert_int_equal(state_begin(fixture->state), 0);
    assert_int_equal(shared_put_number(fixture->state,
                                       shared_name(SHARED_COUNT, 0, (struct bytes){0}, &memory),
                                       LEASES_MAX),
                     0);
    assert_int_equal(state_commit(fixture->state, fixture->next++, 1), 0);
    assert_int_equal(code_of(kv_fixture_apply(fixture, grant())), ERROR_BUSY);
    assert_int_equal(code_of(kv_fixture_apply(fixture, end(lease))), ERROR_OK);
    new_lease(fixture);
    assert_int_equal(code_of(kv_fixture_apply(fixture, grant())), ERROR_BUSY);
}

static void a_write_of_a_session_takes_effect_once(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t session = new_lease(fixture), lease;
    struct kv_result first, again;

    first = kv_fixture_apply(fixture, in_session(put("k", 1), session, 1, 0));
    assert_int_equal(first.code, ERROR_OK);
    assert_false(first.existed);
    assert_int_equal(code_of(kv_fixture_apply(fixture, put("k", 2))), ERROR_OK);
    again = kv_fixture_apply(fixture, in_session(put("k", 1), session, 1, 0));
    assert_int_equal(again.revision, first.revision);
    assert_false(again.existed);
    first = kv_fixture_apply(fixture, in_session(grant(), session, 2, 1));
    lease = first.revision;
    again = kv_fixture_apply(fixture, in_session(grant(), session, 2, 1));
    assert_int_equal(again.revision, lease);
    assert_int_equal(again.granted_ttl_ms, 0);
    assert_int_equal(code_of(kv_fixture_apply(fixture, put_with("leased", 1, lease))), ERROR_OK);
    first = kv_fixture_apply(fixture, in_session(end(lease), session, 3, 1));
    assert_int_equal(first.ended_lease, lease);
    again = kv_fixture_apply(fixture, in_session(end(lease), session, 3, 1));
    assert_int_equal(again.code, ERROR_OK);
    assert_int_equal(again.deleted, 1);
    assert_int_equal(again.ended_lease, 0);
    assert_int_equal(code_of(kv_fixture_apply(fixture, in_session(put("k", 1), session, 1, 0))),
                     ERROR_INVALID_ARGUMENT);
    assert_int_equal(count_keys(fixture), 1);
}

static void a_session_ends_with_its_lease(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t session = new_lease(fixture);

    assert_int_equal(code_of(kv_fixture_apply(fixture, in_session(put("k", 1), session, 1, 0))),
                     ERROR_OK);
    assert_int_equal(code_of(kv_fixture_apply(fixture, in_session(end(session), session, 2, 0))),
                     ERROR_OK);
    for (uint64_t number = 1; number <= 3; number++)
        assert_int_equal(
            code_of(kv_fixture_apply(fixture, in_session(put("k", 1), session, number, 0))),
            ERROR_SESSION_ENDED);
}

static bool count_record(void *data, struct bytes name, struct bytes content) {
    (void)name;
    (void)content;
    ++*(unsigned *)data;
    return true;
}

static void what_is_answered_is_forgotten(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t session = new_lease(fixture);
    unsigned before = 0, after = 0;

    assert_int_equal(state_walk_shared(fixture->state, (struct bytes){0}, count_record, &before),
                     0);
    for (uint64_t number = 1; number <= SESSION_WRITES_MAX; number++)
        assert_int_equal(
            code_of(kv_fixture_apply(fixture, in_session(put("k", 1), session, number, 0))),
            ERROR_OK);
    assert_exceeds(
        kv_fixture_apply(fixture, in_session(put("new", 1), session, SESSION_WRITES_MAX + 1, 0)),
        ERROR_BUSY, KV_LIMIT_SESSION_WRITES);
    assert_int_equal(count_keys(fixture), 1);
    assert_int_equal(
        code_of(kv_fixture_apply(fixture, in_session(put("new", 1), session, SESSION_WRITES_MAX + 1,
                                                     SESSION_WRITES_MAX))),
        ERROR_OK);
    assert_int_equal(state_walk_shared(fixture->state, (struct bytes){0}, count_record, &after), 0);
    assert_int_equal(after, before + 1);
    assert_int_equal(code_of(kv_fixture_apply(fixture, end(session))), ERROR_OK);
    after = 0;
    assert_int_equal(state_walk_shared(fixture->state, (struct bytes){0}, count_record, &after), 0);
    assert_int_equal(after, 1);
}

/* The error is stored, because a duplicate of the write may arrive later, when it could succeed. By
 * then the client has been told that the write failed. */
static void an_error_is_the_answer_for_good(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t session = new_lease(fixture);

    assert_int_equal(code_of(kv_fixture_apply(fixture, put_with("k", SESSION_ANSWER_MAX, 0))),
                     ERROR_OK);
    assert_exceeds(
        kv_fixture_apply(fixture, in_session(put_many("k", 0, 2, 1, 0, true), session, 1, 0)),
        ERROR_TOO_LARGE, KV_LIMIT_SESSION_ANSWER);
    assert_int_equal(count_keys(fixture), 1);
    assert_int_equal(code_of(kv_fixture_apply(fixture, put_with("k", 1, 0))), ERROR_OK);
    assert_exceeds(
        kv_fixture_apply(fixture, in_session(put_many("k", 0, 2, 1, 0, true), session, 1, 0)),
        ERROR_TOO_LARGE, KV_LIMIT_NONE);
    assert_int_equal(count_keys(fixture), 1);
    assert_int_equal(code_of(kv_fixture_apply(
                         fixture, in_session(put_many("k", 0, 2, 1, 0, true), session, 2, 0))),
                     ERROR_OK);
}

static void the_answer_of_another_write_is_not_given(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t session = new_lease(fixture);

    assert_int_equal(code_of(kv_fixture_apply(
                         fixture, in_session(put_many("k", 0, 2, 1, 0, false), session, 1, 0))),
                     ERROR_OK);
    assert_int_equal(code_of(kv_fixture_apply(
                         fixture, in_session(put_many("k", 0, 3, 1, 0, false), session, 1, 0))),
                     ERROR_INVALID_ARGUMENT);
    assert_int_equal(code_of(kv_fixture_apply(fixture, in_session(put("k", 1), session, 1, 0))),
                     ERROR_INVALID_ARGUMENT);
    assert_int_equal(code_of(kv_fixture_apply(
                         fixture, in_session(put_many("k", 0, 2, 1, 0, false), session, 1, 0))),
                     ERROR_OK);
    assert_int_equal(count_keys(fixture), 2);
}

/* A stored answer must not reveal other keys, because the caller's permission to read them may have
 * been revoked since. */
static void nobody_gets_an_answer_about_other_keys_than_he_asks_for(void **data) {
    struct kv_fixture *fixture = *data;
    uint64_t session = new_lease(fixture);

    assert_int_equal(code_of(kv_fixture_apply(fixture, put_many("k", 0, 2, 1, 0, false))),
                     ERROR_OK);
    assert_int_equal(code_of(kv_fixture_apply(
                         fixture, in_session(put_many("k", 0, 2, 1, 0, true), session, 1, 0))),
                     ERROR_OK);
    assert_int_equal(code_of(kv_fixture_apply(
                         fixture, in_session(put_many("l", 0, 2, 1, 0, true), session, 1, 0))),
                     ERROR_INVALID_ARGUMENT);
    assert_int_equal(code_of(kv_fixture_apply(fixture, in_session(take("k"), session, 2, 0))),
                     ERROR_OK);
    assert_int_equal(code_of(kv_fixture_apply(fixture, in_session(take("l"), session, 2, 0))),
                     ERROR_INVALID_ARGUMENT);
    assert_int_equal(code_of(kv_fixture_apply(fixture, in_session(take("k"), session, 2, 0))),
                     ERROR_OK);
}

static void a_checkpoint_saves_the_clock_and_expiries_in_order(void **data) {
    const struct kv_lease_expiry items[] = {
        {1, 900, 40, 0}, {77, 900, 40, 0}, {2, 800, 50, 2}, {1, 0, 0, 1}};
    struct kv_fixture *fixture = *data;
    struct kv_lease leases[3];
    struct command command;
    uint64_t clock;
    size_t count;

    for (unsigned i = 0; i < 2; i++) {
        kv_encode_grant_lease(1000, 0, &command.data, &command.size);
        assert_int_equal(code_of(kv_fixture_apply(fixture, command)), ERROR_OK);
    }
    kv_encode_lease_checkpoint(500, 0xc1, items, 4, &command.data, &command.size);
    assert_int_equal(code_of(kv_fixture_apply(fixture, command)), ERROR_OK);
    assert_int_equal(code_of(kv_fixture_apply(fixture, put_with("k", 1, 2))), ERROR_OK);
    state_close(fixture->state);
    fixture->state = open_state(fixture->directory, 0);

    assert_int_equal(kv_protocol(fixture->state), PROTOCOL_V4);
    assert_int_equal(kv_read_lease_clock(fixture->state, &clock), 0);
    assert_int_equal(clock, 500);
    assert_int_equal(kv_read_leases(fixture->state, 0, 3, leases, &count), 0);
    assert_int_equal(count, 2);
    assert_int_equal(leases[0].expires_at, 0);
    assert_int_equal(leases[1].expires_at, 800);
    assert_int_equal(leases[1].idle_ms, 50);
    assert_int_equal(leases[1].cluster_id, 0xc1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, kv_setup, kv_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_lease_takes_its_keys_with_it),
        TEST(a_lease_has_so_many_keys_and_not_one_more),
        TEST(a_lease_has_so_many_bytes_and_not_one_more),
        TEST(there_are_so_many_leases_and_not_one_more),
        TEST(a_checkpoint_saves_the_clock_and_expiries_in_order),
        TEST(a_write_of_a_session_takes_effect_once),
        TEST(a_session_ends_with_its_lease),
        TEST(what_is_answered_is_forgotten),
        TEST(an_error_is_the_answer_for_good),
        TEST(the_answer_of_another_write_is_not_given),
        TEST(nobody_gets_an_answer_about_other_keys_than_he_asks_for),
    };

    return cmocka_run_group_tests_name("kv leases", tests, NULL, NULL);
}
