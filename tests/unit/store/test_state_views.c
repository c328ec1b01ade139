/* Views on other threads, and reads that must not wait for the disk. */
#include "tests/support/store/state_fixture.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "store/state/history.h"
#include "store/state/maintenance.h"
#include "store/state/view.h"
#include "tests/support/store/system_calls.h"

enum { FILE_SIZE = 64 * 1024, THREADS = 4, VALUE_SIZE = 900, KEY_SIZE = 6 };

static struct {
    char *directory;
    struct state *state;
    uint64_t revision;
    atomic_uint waits;
} test;

/* Simulates an empty page cache: fails the reads that must not wait, and counts those that do. */
static int refuse_and_count(const struct system_call *call) {
    test.waits += strcmp(call->name, "pread") == 0;
    return strcmp(call->name, "preadv2") == 0 ? EAGAIN : 0;
}

static int setup(void **fixture) {
    (void)fixture;
    test.directory = make_directory();
    test.state =
        open_state_with(&(struct state_options){test.directory, FILE_SIZE, FILE_SIZE, true});
    test.revision = 0;
    system_call_hook = refuse_and_count;
    return 0;
}

static int teardown(void **fixture) {
    (void)fixture;
    system_call_hook = NULL;
    assert_int_equal(state_take_damaged_file(test.state), 0);
    state_close(test.state);
    remove_directory(test.directory);
    return 0;
}

static struct bytes key_of(unsigned number) {
    static char key[16];

    snprintf(key, sizeof key, "k%05u", number);
    return (struct bytes){(const uint8_t *)key, KEY_SIZE};
}

/* Puts a key with a value of this size, or deletes the key if the size is 0. */
static void write_key(unsigned number, size_t size) {
    static const uint8_t value[200 * 1024];
    struct state_record record = {1, ++test.revision, 1, 0, value, size};
    const uint8_t *key = key_of(number).data;

    assert_int_equal(state_begin(test.state), 0);
    assert_int_equal(size == 0 ? state_delete(test.state, key, KEY_SIZE, test.revision)
                               : state_put(test.state, key, KEY_SIZE, &record),
                     0);
    assert_int_equal(state_commit(test.state, test.revision, 1), 0);
}

static int get(struct state *state, unsigned number) {
    return state_get_at(state, key_of(number), 0, false, &(struct state_record){0});
}

static void a_read_that_must_not_wait_fails_without_harm(void **fixture) {
    (void)fixture;
    for (unsigned i = 0; i < 40; i++)
        write_key(i, VALUE_SIZE);
    assert_int_equal(state_flush(test.state), 0);
    /* The first get finds its files closed, the second lacks a page. */
    for (unsigned i = 0; i < 40; i += 20) {
        test.waits = 0;
        state_refuse_waiting(test.state, 1);
        assert_int_equal(get(test.state, i), -EAGAIN);
        assert_int_equal(test.waits, 0);
        state_refuse_waiting(test.state, 0);
        assert_int_equal(get(test.state, i), 0);
    }
}

static int attempt_get(unsigned number) {
    int r;

    state_begin_attempt(test.state);
    r = get(test.state, number);
    assert_int_equal(state_end_attempt(test.state), r != -EAGAIN);
    return r;
}

static void an_attempt_reads_only_small_values_from_memory(void **fixture) {
    (void)fixture;
    write_key(0, 10);
    assert_int_equal(state_flush(test.state), 0);
    system_call_hook = NULL; /* an attempt does not even read from the page cache */
    assert_int_equal(attempt_get(0), -EAGAIN);
    assert_int_equal(get(test.state, 0), 0);
    assert_int_equal(attempt_get(0), 0);

    write_key(1, (size_t)200 * 1024);
    state_begin_attempt(test.state);
    assert_int_equal(get(test.state, 1), 0);
    assert_int_equal(get(test.state, 1), -EAGAIN);
    assert_false(state_end_attempt(test.state));
}

static void a_failed_attempt_commits_nothing(void **fixture) {
    struct state_record record = {1, 3, 2, 0, (const uint8_t *)"new", 3};

    (void)fixture;
    write_key(0, 10);
    write_key(1, VALUE_SIZE);
    assert_int_equal(state_flush(test.state), 0);
    assert_int_equal(get(test.state, 0), 0); /* caches the row */

    state_begin_attempt(test.state);
    assert_int_equal(state_begin(test.state), 0);
    assert_int_equal(state_put(test.state, key_of(0).data, KEY_SIZE, &record), 0);
    assert_int_equal(get(test.state, 1), -EAGAIN);
    assert_int_equal(state_commit(test.state, 3, 1), -EAGAIN);
    assert_false(state_end_attempt(test.state));

    assert_int_equal(state_get_at(test.state, key_of(0), 0, false, &record), 0);
    assert_int_equal(record.value_size, 10);
}

/* Runs a get during a read by Berkeley DB, while the lock of the open files is held. */
static int get_meanwhile(const struct system_call *call) {
    if (strcmp(call->name, "preadv2") == 0) {
        system_call_hook = NULL;
        assert_int_equal(get(test.state, 20), -EAGAIN);
    }
    return 0;
}

static void a_read_that_must_not_wait_does_not_wait_for_another_lane(void **fixture) {
    struct state *view;

    (void)fixture;
    for (unsigned i = 0; i < 40; i++)
        write_key(i, VALUE_SIZE);
    assert_int_equal(state_flush(test.state), 0);
    view = state_view_open(test.state);
    assert_int_equal(get(view, 0), 0); /* opens the files */
    state_refuse_waiting(test.state, 1);
    system_call_hook = get_meanwhile;
    assert_int_equal(get(view, 20), 0);
    assert_true(system_call_hook == NULL);
    state_view_close(view);
}

static void what_a_view_has_read_is_cached_for_its_owner(void **fixture) {
    struct state *view;

    (void)fixture;
    write_key(1, VALUE_SIZE);
    assert_int_equal(state_flush(test.state), 0);
    view = state_view_open(test.state);
    assert_int_equal(get(view, 1), 0);
    state_view_close(view);
    state_refuse_waiting(test.state, 1);
    assert_int_equal(get(test.state, 1), 0);
    state_refuse_waiting(test.state, 0);
}

static void a_large_value_takes_one_wait(void **fixture) {
    (void)fixture;
    write_key(1, (size_t)200 * 1024);
    assert_int_equal(state_flush(test.state), 0);
    state_refuse_waiting(test.state, (size_t)100 * 1024);
    assert_int_equal(get(test.state, 1), -EAGAIN);
    state_refuse_waiting(test.state, 0);
    test.waits = 0;
    assert_int_equal(get(test.state, 1), 0);
    assert_int_equal(test.waits, 1);
}

static bool count_key(void *count, const uint8_t *key, size_t size,
                      const struct state_record *record) {
    (void)key, (void)size, (void)record;
    ++*(unsigned *)count;
    return true;
}

static uint64_t work_of_scan(struct state *state, unsigned expected_keys) {
    struct state_budget budget = {.work = UINT64_MAX};
    unsigned count = 0;

    assert_int_equal(state_scan(state, &(struct state_scan){.budget = &budget}, count_key, &count),
                     0);
    assert_int_equal(count, expected_keys);
    return UINT64_MAX - budget.work;
}

static void a_view_skips_only_the_deleted_ranges_of_its_time(void **fixture) {
    struct state *before, *after;

    (void)fixture;
    for (unsigned i = 0; i < 500; i++)
        write_key(i, 1);
    for (unsigned i = 0; i < 250; i++)
        write_key(i, 0);
    before = state_view_open(test.state);
    for (unsigned i = 250; i < 500; i++)
        write_key(i, 0);
    assert_true(work_of_scan(test.state, 0) >= 500);
    after = state_view_open(test.state);
    assert_true(work_of_scan(before, 250) >= 500);
    assert_true(work_of_scan(after, 0) < 10);
    state_view_close(before);
    state_view_close(after);
}

static void *verify_copies(void *view) {
    for (unsigned i = 0; i < 3; i++) {
        struct state *copy = state_view_open(view);

        state_enter_views(test.state);
        model_verify(copy, VALUE_SIZE);
        state_leave_views(test.state);
        state_view_close(copy);
    }
    return NULL;
}

static void write_and_undo(void) {
    assert_int_equal(state_begin(test.state), 0);
    for (unsigned i = 0; i < MODEL_KEYS; i++) {
        struct state_record record = {1, UINT32_MAX, 1, 0, NULL, 0};

        assert_int_equal(state_put(test.state, key_of(i).data, KEY_SIZE, &record), 0);
        assert_int_equal(state_put(test.state, "key-07", KEY_SIZE, &record), 0);
    }
    state_abort(test.state);
}

static void views_stay_the_same_while_their_owner_writes_and_merges(void **fixture) {
    (void)fixture;
    for (unsigned round = 0; round < 30; round++) {
        const struct state_step_options step = {.flush = round % 3 == 0, .scratch = UINT64_MAX};
        struct state *view = state_view_open(test.state);
        pthread_t threads[THREADS];

        for (size_t i = 0; i < THREADS; i++)
            assert_int_equal(pthread_create(&threads[i], NULL, verify_copies, view), 0);
        write_and_undo();
        assert_int_equal(model_apply(test.state, 2, VALUE_SIZE), 0);
        assert_int_equal(state_set_floor(test.state, model_verify(test.state, VALUE_SIZE) / 2), 0);
        assert_int_equal(state_take_step(test.state, &step), 0);
        for (size_t i = 0; i < THREADS; i++)
            assert_int_equal(pthread_join(threads[i], NULL), 0);
        state_view_close(view);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_read_that_must_not_wait_fails_without_harm),
        TEST(a_read_that_must_not_wait_does_not_wait_for_another_lane),
        TEST(an_attempt_reads_only_small_values_from_memory),
        TEST(a_failed_attempt_commits_nothing),
        TEST(what_a_view_has_read_is_cached_for_its_owner),
        TEST(a_large_value_takes_one_wait),
        TEST(a_view_skips_only_the_deleted_ranges_of_its_time),
        TEST(views_stay_the_same_while_their_owner_writes_and_merges),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
