/* The pages of changes that archives read. The simulator compares them with its model. */
#include "tests/support/store/kv_fixture.h"

#include <string.h>

#include "backup/format/shared_name.h"
#include "base/limits.h"
#include "kv/mvcc/change_page.h"
#include "kv/mvcc/events.h"
#include "kv/mvcc/history.h"
#include "proto/bytes.h"

#define KIND(name) RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_##name

enum { TIME = 1000, SMALL_PAGE = 4000 };

typedef Raftkv__V1__ChangePosition Position;

/* Applies the command, and returns its revision. If `time` is 0, the command has no time. */
static uint64_t apply(struct kv_fixture *fixture, struct command command, uint64_t time,
                      enum error_code code) {
    struct kv_result result;

    if (time > 0)
        kv_encode_time(time, false, &command.data, &command.size);
    result = kv_fixture_apply(fixture, command);
    assert_int_equal(result.code, code);
    kv_result_deinit(&result);
    return fixture->next - 1;
}

static uint64_t put(struct kv_fixture *fixture, const char *key, size_t size, uint64_t time) {
    _cleanup_free_ uint8_t *value = memset(xmalloc(size + 1), key[0], size);
    struct command command;

    kv_encode_put((const uint8_t *)key, strlen(key), value, size, &command.data, &command.size);
    return apply(fixture, command, time, ERROR_OK);
}

static uint64_t grant(struct kv_fixture *fixture, uint64_t lease, enum error_code code) {
    struct command command;

    kv_encode_grant_lease(5000, lease, &command.data, &command.size);
    return apply(fixture, command, 0, code);
}

static void set_role(struct kv_fixture *fixture, char *name, enum error_code code) {
    Raftkv__V1__Command body = RAFTKV__V1__COMMAND__INIT;
    Raftkv__V1__EditAccessRequest edit;
    struct command command;

    raftkv__v1__edit_access_request__init(&edit);
    edit.edit = RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_ADD_ROLE;
    edit.role = name;
    body.body_case = RAFTKV__V1__COMMAND__BODY_EDIT_ACCESS;
    body.edit_access = &edit;
    command.data = pack(&body.base, 0, &command.size);
    apply(fixture, command, 0, code);
}

static void restart(struct kv_fixture *fixture) {
    state_close(fixture->state);
    fixture->state = open_state(fixture->directory, 0);
}

static Position position_at(uint64_t revision, uint64_t time, uint64_t last_change) {
    Position position = RAFTKV__V1__CHANGE_POSITION__INIT;

    position.revision = revision;
    position.time = time;
    position.last_change = last_change;
    return position;
}

static enum kv_page_outcome outcome_after(struct kv_fixture *fixture, Position after) {
    struct kv_change_page page = {0};

    assert_int_equal(kv_read_change_page(fixture->state, &after, SMALL_PAGE, &page), 0);
    buffer_deinit(&page.changes);
    return page.outcome;
}

/* Reads one page of changes, and advances the position. */
static Raftkv__V1__Changes *read_page(struct kv_fixture *fixture, Position *position, size_t work) {
    struct kv_change_page page = {0};
    Raftkv__V1__Changes *changes;

    assert_int_equal(kv_read_change_page(fixture->state, position, work, &page), 0);
    assert_int_equal(page.outcome, KV_PAGE_READ);
    changes = raftkv__v1__changes__unpack(NULL, page.changes.size, page.changes.data);
    assert_non_null(changes);
    assert_int_equal(page.more, page.through.revision < fixture->next - 1);
    buffer_deinit(&page.changes);
    *position = page.through;
    return changes;
}

static void assert_record(const Raftkv__V1__Change *change, Raftkv__V1__ChangeKind kind,
                          enum shared_kind name, uint64_t revision) {
    assert_int_equal(change->kind, kind);
    assert_int_equal(change->key.data[0], name);
    assert_int_equal(change->revision, revision);
    assert_int_equal(change->time, TIME);
    assert_int_equal(change->value.len > 0, kind == KIND(SET_RECORD));
}

static void leases_and_roles_are_recorded_once_commands_have_a_time(void **data) {
    struct kv_fixture *fixture = *data;
    struct kv_interest all = {.parts = KV_VALUE};
    struct kv_event_slice slice = {0};
    Position position = position_at(2, TIME, 0);
    Raftkv__V1__Changes *page;
    struct command end;
    bool changed;

    grant(fixture, 0, ERROR_OK);
    assert_int_equal(kv_changed_since(fixture->state, 0, &changed), 0);
    assert_false(changed); /* an older member could not read it */
    assert_int_equal(outcome_after(fixture, position_at(1, TIME, 0)), KV_PAGE_NOT_RECORDED);
    grant(fixture, 0, ERROR_OK);
    put(fixture, "a", 1, TIME);
    assert_int_equal(outcome_after(fixture, position_at(1, TIME, 0)), KV_PAGE_TOO_EARLY);

    grant(fixture, 77, ERROR_OK);
    grant(fixture, 77, ERROR_ALREADY_EXISTS);
    set_role(fixture, "role", ERROR_OK);
    set_role(fixture, "role", ERROR_ALREADY_EXISTS);
    kv_encode_end_lease(77, 0, &end.data, &end.size);
    apply(fixture, end, 0, ERROR_OK);
    assert_int_equal(fixture->changes.count, 0);
    restart(fixture);

    page = read_page(fixture, &position, SMALL_PAGE);
    assert_int_equal(page->n_changes, 6);
    assert_record(page->changes[1], KIND(SET_RECORD), SHARED_LEASE, 4);
    assert_int_equal(shared_lease_of(bytes_in(page->changes[1]->key)), 77);
    assert_record(page->changes[2], KIND(SET_RECORD), SHARED_ROLE, 6);
    assert_record(page->changes[3], KIND(SET_RECORD), SHARED_OPEN, 6);
    assert_record(page->changes[4], KIND(SET_RECORD), SHARED_ACCESS, 6);
    assert_record(page->changes[5], KIND(REMOVE_RECORD), SHARED_LEASE, 8);
    raftkv__v1__changes__free_unpacked(page, NULL);

    assert_int_equal(
        kv_read_events(fixture->state, (struct kv_position){.revision = 1}, &all, 1, &slice), 0);
    assert_int_equal(slice.events.count, 1);
    kv_changes_deinit(&slice.events);
}

static void put_many(struct kv_fixture *fixture, size_t size) {
    enum { COUNT = 20 };
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operations[COUNT], *pointers[COUNT];
    Raftkv__V1__PutRequest puts[COUNT];
    _cleanup_free_ uint8_t *values = xmalloc(COUNT * size);
    struct command command;

    for (size_t i = 0; i < COUNT; i++) {
        raftkv__v1__put_request__init(&puts[i]);
        puts[i].value = bytes_field(memset(values + i * size, 'a' + (int)i, size), size);
        puts[i].key = bytes_field(puts[i].value.data, 1);
        raftkv__v1__transaction_operation__init(&operations[i]);
        operations[i].body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
        operations[i].put = &puts[i];
        pointers[i] = &operations[i];
    }
    request.operations = pointers;
    request.n_operations = COUNT;
    kv_encode_transaction(&request, &command.data, &command.size);
    apply(fixture, command, 0, ERROR_OK);
}

static void a_page_has_whole_revisions_or_a_part_of_one(void **data) {
    struct kv_fixture *fixture = *data;
    Position position = position_at(put(fixture, "a", 0, TIME), TIME, 0);
    size_t count = 0, partial_pages = 0;

    put(fixture, "b", 1000, 0);
    put_many(fixture, 1000);
    put(fixture, "c", VALUE_SIZE_MAX, 0);
    put(fixture, "c", 1000, 0);
    restart(fixture); /* moves the values into a value file */
    while (position.revision < fixture->next - 1) {
        Raftkv__V1__Changes *page = read_page(fixture, &position, SMALL_PAGE);

        for (size_t i = 0; i < page->n_changes; i++) {
            const Raftkv__V1__Change *change = page->changes[i];

            assert_int_equal(change->value.len, change->revision == 4 ? VALUE_SIZE_MAX : 1000);
            assert_int_equal(change->value.data[0], change->key.data[0]);
            assert_int_equal(change->value.data[change->value.len - 1], change->key.data[0]);
            assert_int_equal(change->revision > position.revision, position.partial_revision > 0);
        }
        count += page->n_changes;
        partial_pages += position.partial_revision > 0;
        raftkv__v1__changes__free_unpacked(page, NULL);
    }
    assert_int_equal(count, 23);
    assert_int_equal(partial_pages, 3);
}

static void a_position_from_before_a_rollback_is_refused(void **data) {
    struct kv_fixture *fixture = *data;
    Raftkv__V1__CompactCommand compact = RAFTKV__V1__COMPACT_COMMAND__INIT;
    struct command command;

    put(fixture, "a", 1, TIME);
    grant(fixture, 7, ERROR_OK);
    grant(fixture, 7, ERROR_ALREADY_EXISTS);
    put(fixture, "a", 1, TIME + 9);
    assert_int_equal(outcome_after(fixture, position_at(3, TIME, 2)), KV_PAGE_READ);
    assert_int_equal(outcome_after(fixture, position_at(3, TIME, 0)), KV_PAGE_READ);
    assert_int_equal(outcome_after(fixture, position_at(5, TIME + 9, 4)), KV_PAGE_ROLLED_BACK);
    assert_int_equal(outcome_after(fixture, position_at(3, TIME, 3)), KV_PAGE_ROLLED_BACK);
    assert_int_equal(outcome_after(fixture, position_at(3, TIME, 1)), KV_PAGE_ROLLED_BACK);
    assert_int_equal(outcome_after(fixture, position_at(4, TIME, 4)), KV_PAGE_ROLLED_BACK);
    assert_int_equal(outcome_after(fixture, position_at(4, TIME, 0)), KV_PAGE_ROLLED_BACK);

    compact.revision = 3;
    kv_encode_compact(&compact, &command.data, &command.size);
    apply(fixture, command, 0, ERROR_OK);
    assert_int_equal(outcome_after(fixture, position_at(3, TIME, 2)), KV_PAGE_READ);
    assert_int_equal(outcome_after(fixture, position_at(1, TIME, 1)), KV_PAGE_TOO_EARLY);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(leases_and_roles_are_recorded_once_commands_have_a_time,
                                        kv_setup, kv_teardown),
        cmocka_unit_test_setup_teardown(a_page_has_whole_revisions_or_a_part_of_one, kv_setup,
                                        kv_teardown),
        cmocka_unit_test_setup_teardown(a_position_from_before_a_rollback_is_refused, kv_setup,
                                        kv_teardown),
    };

    return cmocka_run_group_tests_name("kv change page", tests, NULL, NULL);
}
