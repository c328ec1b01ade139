/* What the state stores besides values: leases of keys, and records of the state machine. */
#include "tests/support/store/state_fixture.h"

#include <errno.h>
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "store/state/history.h"
#include "store/state/history.h"

static struct bytes text(const char *string) {
    return (struct bytes){(const uint8_t *)string, strlen(string)};
}

static void assert_bytes(struct bytes found, struct bytes expected) {
    assert_int_equal(found.size, expected.size);
    if (found.size > 0)
        assert_memory_equal(found.data, expected.data, found.size);
}

static void assert_shared(struct state *state, const char *name, const char *data) {
    struct bytes found;

    assert_int_equal(state_get_shared(state, text(name), &found), 0);
    assert_bytes(found, text(data));
}

static void shared_records_come_back(void **fixture) {
    _cleanup_free_ uint8_t *large = xcalloc(1, SHARED_DATA_MAX);
    struct bytes name = {large, SHARED_NAME_MAX}, data = {large, SHARED_DATA_MAX}, found;
    struct state *state = open_state(*fixture, 0);

    assert_int_equal(state_begin(state), 0);
    assert_int_equal(state_put_shared(state, text("a"), text("old")), 0);
    assert_int_equal(state_put_shared(state, text("a"), text("new")), 0);
    assert_int_equal(state_put_shared(state, text("empty"), text("")), 0);
    assert_int_equal(state_put_shared(state, text("gone"), text("data")), 0);
    assert_int_equal(state_delete_shared(state, text("gone")), 0);
    assert_int_equal(state_delete_shared(state, text("gone")), ERROR_NOT_FOUND);
    assert_int_equal(state_put_shared(state, name, data), 0);
    assert_shared(state, "a", "new");
    assert_int_equal(state_commit(state, 1, 1), 0);
    state_close(state);

    state = open_state(*fixture, 0);
    assert_shared(state, "a", "new");
    assert_shared(state, "empty", "");
    assert_int_equal(state_get_shared(state, text("gone"), &found), ERROR_NOT_FOUND);
    assert_int_equal(state_get_shared(state, name, &found), 0);
    assert_bytes(found, data);
    state_close(state);
}

static void what_is_undone_leaves_no_shared_record(void **fixture) {
    struct state *state = open_state(*fixture, 0);
    struct bytes found;

    assert_int_equal(state_begin(state), 0);
    assert_int_equal(state_put_shared(state, text("a"), text("1")), 0);
    state_begin_part(state);
    assert_int_equal(state_put_shared(state, text("a"), text("2")), 0);
    state_end_part(state, false);
    assert_int_equal(state_commit(state, 1, 1), 0);
    assert_int_equal(state_begin(state), 0);
    assert_int_equal(state_put_shared(state, text("b"), text("3")), 0);
    state_abort(state);
    assert_shared(state, "a", "1");
    assert_int_equal(state_get_shared(state, text("b"), &found), ERROR_NOT_FOUND);
    state_close(state);
}

struct visit {
    char names[64];
    size_t most;
};

static bool note_name(void *data, struct bytes name, struct bytes content) {
    struct visit *visit = data;

    assert_bytes(content, name);
    strncat(visit->names, (const char *)name.data, name.size);
    strcat(visit->names, " ");
    return --visit->most > 0;
}

static void assert_walk(struct state *state, const char *from, size_t most, const char *names) {
    struct visit visit = {.most = most};

    assert_int_equal(state_walk_shared(state, text(from), note_name, &visit), 0);
    assert_string_equal(visit.names, names);
}

static void a_walk_visits_shared_records_in_their_order(void **fixture) {
    static const char *const names[] = {"c", "a", "ab", "z", "b"};
    struct state *state = open_state(*fixture, 0);

    assert_walk(state, "", 9, "");
    assert_int_equal(state_begin(state), 0);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(state_put_shared(state, text(names[i]), text(names[i])), 0);
    assert_walk(state, "", 9, "a ab b c z ");
    assert_int_equal(state_commit(state, 1, 1), 0);
    assert_walk(state, "", 9, "a ab b c z ");
    assert_walk(state, "aa", 2, "ab b ");
    assert_walk(state, "zz", 9, "");
    state_close(state);
}

static bool count_changes(void *data, struct change_place last, const uint8_t *changes,
                          size_t size) {
    (void)last;
    (void)changes;
    (void)size;
    ++*(unsigned *)data;
    return true;
}

static void shared_records_and_the_history_leave_each_other_alone(void **fixture) {
    struct state *state = open_state(*fixture, 0);
    unsigned changes = 0;

    assert_int_equal(state_begin(state), 0);
    assert_int_equal(state_put_shared(state, text("a"), text("a")), 0);
    state_add_changes(state, (struct change_place){1, 0}, "change", 6);
    assert_int_equal(state_commit(state, 1, 1), 0);
    assert_walk(state, "", 9, "a ");
    assert_int_equal(
        state_walk_changes(state, (struct change_place){1, 0}, count_changes, &changes), 0);
    assert_int_equal(changes, 1);

    assert_int_equal(state_set_floor(state, 1), 0);
    assert_int_equal(state_begin(state), 0);
    assert_int_equal(state_commit(state, 2, 1), 0);
    assert_walk(state, "", 9, "a ");
    state_close(state);
}

static const struct state_record leased[] = {
    {1, 2, 3, 0, (const uint8_t *)"a value without", 15},
    {1, 2, 3, 1, (const uint8_t *)"a value", 7},
    {1, 2, UINT64_MAX >> 1, UINT64_MAX, (const uint8_t *)"", 0},
};

static void assert_leased(const struct state_record *record, size_t i, bool header) {
    assert_int_equal(record->create_revision, leased[i].create_revision);
    assert_int_equal(record->modify_revision, leased[i].modify_revision);
    assert_int_equal(record->version, leased[i].version);
    assert_int_equal(record->lease, leased[i].lease);
    assert_bytes((struct bytes){record->value, record->value_size},
                 (struct bytes){leased[i].value, header ? 0 : leased[i].value_size});
}

struct leased_walk {
    size_t next;
};

static bool check_leased(void *data, const uint8_t *key, size_t key_size,
                         const struct state_record *record) {
    struct leased_walk *walk = data;

    assert_int_equal(key_size, 1);
    assert_int_equal(*key, walk->next);
    assert_leased(record, walk->next++, false);
    return true;
}

static void records_keep_their_lease(void **fixture) {
    enum { COUNT = sizeof leased / sizeof *leased };
    struct state *state = open_state(*fixture, 0);
    struct leased_walk whole = {0};

    assert_int_equal(state_begin(state), 0);
    for (uint8_t i = 0; i < (uint8_t)COUNT; i++)
        assert_int_equal(state_put(state, &i, 1, &leased[i]), 0);
    assert_int_equal(state_commit(state, 2, 1), 0);
    for (uint8_t i = 0; i < (uint8_t)COUNT; i++) {
        struct state_record record;

        assert_int_equal(state_get(state, &i, 1, &record), 0);
        assert_leased(&record, i, false);
        assert_int_equal(state_get_header(state, &i, 1, &record), 0);
        assert_leased(&record, i, true);
    }
    assert_int_equal(state_walk(state, NULL, 0, check_leased, &whole), 0);
    assert_int_equal(whole.next, COUNT);
    state_close(state);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_DIRECTORY(shared_records_come_back),
        WITH_DIRECTORY(what_is_undone_leaves_no_shared_record),
        WITH_DIRECTORY(a_walk_visits_shared_records_in_their_order),
        WITH_DIRECTORY(shared_records_and_the_history_leave_each_other_alone),
        WITH_DIRECTORY(records_keep_their_lease),
    };

    return cmocka_run_group_tests_name("state_shared", tests, NULL, NULL);
}
