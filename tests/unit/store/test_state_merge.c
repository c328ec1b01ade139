/* What flushes and merges cost, and that they return space. Files have 1/64 of their usual size. */
#include "tests/support/store/state_fixture.h"

#include <endian.h>
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/crc32c.h"
#include "base/limits.h"
#include "store/state/history.h"
#include "store/state/maintenance.h"
#include "store/state/view.h"
#include "tests/support/store/system_calls.h"

#define FILE_SIZE (UINT64_C(128) * 1024)
#define DELETE SIZE_MAX

enum { KEY_SIZE = 12, SHUFFLE = 7919 };

static struct {
    char *directory;
    struct state_options options;
    struct state *state;
    uint64_t revision;
    unsigned calls, calls_with_space;
} test;

static int setup(void **fixture) {
    (void)fixture;
    memset(&test, 0, sizeof test);
    test.directory = make_directory_in_memory();
    test.options = (struct state_options){test.directory, 2 * FILE_SIZE, FILE_SIZE, true};
    test.state = open_state_with(&test.options);
    return 0;
}

static int teardown(void **fixture) {
    (void)fixture;
    system_call_hook = NULL;
    state_close(test.state);
    assert_state_is_sound(test.directory);
    remove_directory(test.directory);
    return 0;
}

static struct state_stats stats(void) {
    struct state_stats found;

    assert_int_equal(state_get_stats(test.state, &found), 0);
    return found;
}

static uint64_t disk_bytes(void) {
    _cleanup_free_ char *pattern = xasprintf("%s/state-1/0*", test.directory);
    uint64_t bytes = 0;
    glob_t names = {0};
    struct stat status;

    (void)glob(pattern, 0, NULL, &names);
    for (size_t i = 0; i < names.gl_pathc && stat(names.gl_pathv[i], &status) == 0; i++)
        bytes += (uint64_t)status.st_size;
    globfree(&names);
    return bytes;
}

static int step(bool flush, enum merge_mode mode) {
    return state_take_step(test.state, &(struct state_step_options){flush, mode, UINT64_MAX});
}

/* Flushes, and merges until nothing is due. With MERGE_TIGHT, returns the peak number of bytes on
 * the disk, and otherwise 0. */
static uint64_t settle(enum merge_mode mode) {
    uint64_t most = 0;

    assert_int_equal(state_flush(test.state), 0);
    do {
        assert_int_equal(step(false, mode), 0);
        if (mode == MERGE_TIGHT)
            most = MAX(most, disk_bytes());
    } while (state_wants_merge(test.state));
    return most;
}

static void write_key(unsigned number, size_t size) {
    static const uint8_t value[FILE_SIZE];
    struct state_record record = {1, ++test.revision, 1, 0, value, size};
    char key[KEY_SIZE + 1];

    snprintf(key, sizeof key, "k/%010u", number);
    assert_int_equal(state_begin(test.state), 0);
    assert_int_equal(size == DELETE ? state_delete(test.state, key, KEY_SIZE, test.revision)
                                    : state_put(test.state, key, KEY_SIZE, &record),
                     0);
    assert_int_equal(state_commit(test.state, test.revision, 1), 0);
    if (state_weight(test.state) >= test.options.file_size)
        settle(MERGE_BUSY);
}

static void load(unsigned count, unsigned stride, size_t size) {
    for (unsigned i = 0; i < count; i++)
        write_key(i * stride % count, size);
    settle(MERGE_BUSY);
}

static void forget_history(void) {
    assert_int_equal(state_set_floor(test.state, test.revision), 0);
}

static bool count_key(void *count, const uint8_t *key, size_t size,
                      const struct state_record *record) {
    (void)key;
    (void)size;
    (void)record;
    ++*(unsigned *)count;
    return true;
}

static unsigned count_keys(struct state *state, struct state_scan scan) {
    unsigned count = 0;

    assert_int_equal(state_scan(state, &scan, count_key, &count), 0);
    return count;
}

static void random_keys_are_rewritten_only_a_few_times(void **fixture) {
    (void)fixture;
    load(16000, SHUFFLE, 256);
    assert_in_range(stats().merged_bytes, 1, 3 * stats().flushed_bytes);
    assert_in_range(stats().runs, 1, 10);
}

static void keys_in_order_are_not_rewritten(void **fixture) {
    (void)fixture;
    load(8000, 1, 256);
    assert_true(stats().merged_bytes < FILE_SIZE);
    assert_in_range(stats().runs, 1, 10);
}

static int count_value_calls(const struct system_call *call) {
    test.calls += system_call_is_below(call, ".values");
    return SYSTEM_CALL_IS_MADE;
}

static void counting_deleting_and_merging_keys_do_not_touch_large_values(void **fixture) {
    uint64_t written;

    (void)fixture;
    load(40, SHUFFLE, FILE_SIZE);
    written = stats().flushed_bytes;
    system_call_hook = count_value_calls;
    assert_int_equal(count_keys(test.state, (struct state_scan){.headers_only = true}), 40);
    load(40, 1, DELETE);
    settle(MERGE_QUIET);
    assert_int_equal(test.calls, 0);
    assert_true(stats().flushed_bytes - written <= FILE_SIZE / 4);
    assert_int_equal(count_keys(test.state, (struct state_scan){.revision = 40}), 40);
    assert_true(test.calls > 0);
}

static void delete_scattered(unsigned count, size_t size) {
    load(count, SHUFFLE, size);
    for (unsigned i = 0; i < count; i += 5)
        write_key(i, DELETE);
    forget_history();
    assert_int_equal(state_flush(test.state), 0);
}

static void check_space_returns(unsigned count, size_t size) {
    struct state_step_options no_scratch = {.mode = MERGE_TIGHT};
    uint64_t before;
    int r;

    delete_scattered(count, size);
    do
        r = state_take_step(test.state, &no_scratch);
    while (state_wants_merge(test.state));
    assert_int_equal(r, ERROR_NO_SPACE);
    before = disk_bytes();
    assert_true(settle(MERGE_TIGHT) <= before + 4 * FILE_SIZE);
    assert_true(disk_bytes() < before * 9 / 10);
    assert_true(disk_bytes() < stats().live_bytes * 13 / 10);
    assert_int_equal(disk_bytes(), stats().bytes);
}

static void scattered_deletes_of_large_values_return_space_with_little_scratch(void **fixture) {
    (void)fixture;
    check_space_returns(2000, 2100);
}

static void scattered_deletes_of_small_values_return_space_with_little_scratch(void **fixture) {
    (void)fixture;
    check_space_returns(12000, 300);
}

static void a_view_and_a_pin_keep_their_files_until_they_end(void **fixture) {
    struct state *view;

    (void)fixture;
    load(300, SHUFFLE, 2100);
    view = state_view_open(test.state);
    state_pin(test.state, 300);
    load(300, 1, DELETE);
    forget_history();
    settle(MERGE_TIGHT);
    assert_int_equal(count_keys(test.state, (struct state_scan){.revision = 300}), 300);
    state_pin(test.state, 0);
    assert_true(state_wants_merge(test.state));
    settle(MERGE_TIGHT);
    assert_int_equal(stats().bytes, 0);
    assert_int_equal(count_keys(view, (struct state_scan){0}), 300);
    state_view_close(view);
    assert_true(state_wants_merge(test.state));
    settle(MERGE_TIGHT);
    assert_int_equal(disk_bytes(), 0);
}

static uint64_t work_of_scan(uint64_t revision) {
    struct state_budget budget = {.work = UINT64_MAX};

    count_keys(test.state, (struct state_scan){.revision = revision, .budget = &budget});
    return UINT64_MAX - budget.work;
}

static void scans_do_not_pay_for_other_versions_or_keys_that_are_gone(void **fixture) {
    (void)fixture;
    for (unsigned i = 0; i < 5000; i++)
        write_key(0, 1);
    assert_true(work_of_scan(2500) < 200);
    for (unsigned i = 1; i < 2000; i++) {
        write_key(i, 1);
        write_key(i, DELETE);
    }
    settle(MERGE_BUSY);
    assert_true(work_of_scan(0) < 50);
}

static void scattered_tombstones_that_slow_down_scans_are_merged_away(void **fixture) {
    (void)fixture;
    load(400, 1, 1);
    for (unsigned i = 0; i < 400; i++)
        if (i % 20 != 0)
            write_key(i, DELETE);
    for (int i = 0; !state_wants_flush(test.state); i++)
        assert_true(work_of_scan(0) >= 400 && i < 200);
    settle(MERGE_BUSY);
    for (int i = 0; !state_wants_merge(test.state); i++)
        assert_true(work_of_scan(0) >= 400 && i < 200);
    settle(MERGE_BUSY);
    assert_true(work_of_scan(0) < 40);
}

static void few_tombstones_among_the_keys_of_a_scan_cause_no_merge(void **fixture) {
    (void)fixture;
    load(400, 1, 1);
    for (unsigned i = 0; i < 400; i += 2)
        write_key(i, DELETE);
    settle(MERGE_BUSY);
    for (int i = 0; i < 250; i++)
        work_of_scan(0);
    assert_false(state_wants_merge(test.state));
}

static bool take_number(void *number, const uint8_t *key, size_t size,
                        const struct state_record *record) {
    (void)record;
    *(unsigned *)number = 0;
    for (size_t i = 2; i < size; i++)
        *(unsigned *)number = 10 * *(unsigned *)number + key[i] - '0';
    return false;
}

/* Scans, and returns the number of the first key. Like a node, it then runs any flush or merge that
 * the scan has asked for. */
static unsigned first_key(struct state_scan scan) {
    unsigned number = UINT_MAX;

    assert_int_equal(state_scan(test.state, &scan, take_number, &number), 0);
    if (state_wants_flush(test.state) || state_wants_merge(test.state))
        settle(MERGE_BUSY);
    return number;
}

static void consume_queue(bool backwards, bool at_old_revision) {
    enum { KEYS = 6000, ITEMS = 1500 };
    uint64_t merged;

    load(KEYS, 1, 20);
    merged = stats().merged_bytes;
    for (unsigned i = 0; i < ITEMS; i++) {
        struct state_scan scan = {.backwards = backwards};
        unsigned head = backwards ? KEYS - 1 - i : i;

        write_key(ITEMS + i * SHUFFLE % (KEYS - 2 * ITEMS), 20);
        scan.revision = at_old_revision ? test.revision - 1 : 0;
        assert_int_equal(first_key(scan), head);
        write_key(head, DELETE);
    }
    assert_true(stats().merged_bytes - merged < stats().live_bytes * 3);
}

static void reading_the_head_of_a_queue_does_not_rewrite_other_keys(void **fixture) {
    (void)fixture;
    consume_queue(false, false);
}

static void reading_the_top_of_a_stack_does_not_rewrite_other_keys(void **fixture) {
    (void)fixture;
    consume_queue(true, false);
}

static void reading_a_queue_at_a_revision_does_not_rewrite_other_keys(void **fixture) {
    (void)fixture;
    consume_queue(false, true);
}

static void a_key_that_returns_to_a_deleted_range_is_found(void **fixture) {
    const struct state_scan all = {0};

    (void)fixture;
    load(400, 1, 1);
    for (unsigned i = 0; i < 398; i++)
        write_key(i, DELETE);
    assert_true(work_of_scan(0) >= 400);
    assert_true(work_of_scan(0) < 20);
    write_key(200, 1);
    assert_int_equal(first_key(all), 200);
    assert_true(work_of_scan(0) < 20);
    write_key(200, DELETE);

    assert_int_equal(state_begin(test.state), 0);
    assert_int_equal(state_delete(test.state, "k/0000000398", KEY_SIZE, test.revision + 1), 0);
    assert_int_equal(count_keys(test.state, all), 1);
    state_abort(test.state);
    assert_int_equal(first_key(all), 398);
}

static void small_flushes_do_not_pile_up_files(void **fixture) {
    (void)fixture;
    for (unsigned i = 0; i < 150; i++) {
        write_key(i % 50, 600);
        settle(MERGE_QUIET);
    }
    assert_true(stats().files < 25);
}

static void put_long_key(unsigned number, size_t number_at) {
    struct state_record record = {1, ++test.revision, 1, 0, (const uint8_t *)"v", 1};
    uint32_t digits = htobe32(number);
    uint8_t key[KEY_SIZE_MAX];

    memset(key, 'k', sizeof key);
    memcpy(key + number_at, &digits, sizeof digits);
    assert_int_equal(state_begin(test.state), 0);
    assert_int_equal(state_put(test.state, key, sizeof key, &record), 0);
    assert_int_equal(state_commit(test.state, test.revision, 1), 0);
    if (state_weight(test.state) >= FILE_SIZE)
        settle(MERGE_BUSY);
}

static void check_manifest_with_long_keys(size_t number_at) {
    enum { KEYS = 1000 };
    _cleanup_free_ char *path = xasprintf("%s/state-1/manifest", test.directory);
    struct stat status;

    for (unsigned i = 0; i < KEYS; i++) {
        put_long_key(i * SHUFFLE % KEYS, number_at);
        if (i % 100 != 99)
            continue;
        state_close(test.state);
        test.state = open_state_with(&test.options);
    }
    assert_int_equal(count_keys(test.state, (struct state_scan){0}), KEYS);
    assert_true(stats().files > 25);
    assert_int_equal(stat(path, &status), 0);
    assert_in_range(status.st_size, 1, KEY_SIZE_MAX + 200 * stats().files);
}

static void the_manifest_omits_the_long_ends_of_keys(void **fixture) {
    (void)fixture;
    check_manifest_with_long_keys(0);
}

static void the_manifest_stores_a_long_common_prefix_once(void **fixture) {
    (void)fixture;
    check_manifest_with_long_keys(KEY_SIZE_MAX / 2);
}

static size_t count_descriptors(void) {
    glob_t names;
    size_t count;

    assert_int_equal(glob("/proc/self/fd/*", 0, NULL, &names), 0);
    count = names.gl_pathc;
    globfree(&names);
    return count;
}

static size_t count_files_open_after_scan(size_t keys) {
    size_t before;

    state_close(test.state);
    before = count_descriptors();
    test.state = open_state_with(&test.options);
    for (int pass = 0; pass < 2; pass++) /* the first one closes the files when the pool grows */
        assert_int_equal(count_keys(test.state, (struct state_scan){0}), keys);
    return count_descriptors() - before;
}

static void open_files_are_limited_to_a_share_of_the_descriptors(void **fixture) {
    enum { KEYS = 320 };

    (void)fixture;
    state_close(test.state);
    test.options.file_size = 1024;
    test.state = open_state_with(&test.options);
    load(KEYS, 1, 1024);
    test.options.cache_size = 1; /* so that each scan reads all files */
    if (limit_descriptors(8192, 8192) == 8192)
        assert_in_range(count_files_open_after_scan(KEYS), KEYS, stats().files);
    limit_descriptors(1024, 8192);
    assert_in_range(count_files_open_after_scan(KEYS), 64, 256);
    limit_descriptors(1024, 1024);
    assert_in_range(count_files_open_after_scan(KEYS), 64, 128);
}

static int run_out_of_space(const struct system_call *call) {
    return system_call_needs_space(call) && !system_call_syncs(call) &&
                   strcmp(call->name, "sync_file_range") != 0 &&
                   test.calls++ >= test.calls_with_space
               ? ENOSPC
               : SYSTEM_CALL_IS_MADE;
}

static void each_step_can_run_out_of_space_at_each_call(void **fixture) {
    unsigned failures = 0;
    bool flush = true;

    (void)fixture;
    delete_scattered(150, 2100);
    for (unsigned i = 0; i < 150; i += 7)
        write_key(i, 2100);
    system_call_hook = run_out_of_space;
    for (; flush || state_wants_merge(test.state); flush = false)
        for (test.calls_with_space = 0;; test.calls_with_space++, failures++) {
            int r;

            test.calls = 0;
            r = step(flush, MERGE_TIGHT);
            if (r == 0)
                break;
            assert_int_equal(r, -ENOSPC);
            assert_int_equal(disk_bytes(), stats().bytes);
            assert_int_equal(count_keys(test.state, (struct state_scan){0}), 125);
        }
    assert_true(failures > 20);
}

static int count_writes(const struct system_call *call) {
    test.calls += system_call_writes(call);
    return SYSTEM_CALL_IS_MADE;
}

static void a_flush_writes_its_pages_together(void **fixture) {
    (void)fixture;
    for (unsigned i = 0; i < 55; i++)
        write_key(i, 2000);
    system_call_hook = count_writes;
    assert_int_equal(state_flush(test.state), 0);
    assert_true(disk_bytes() > 14 * 8192);
    assert_in_range(test.calls, 1, 8); /* write calls for two files and the manifest */
}

static void *run_step(void *state) {
    state_run_step(state);
    return NULL;
}

static void steps_run_beside_transactions_and_reads(void **fixture) {
    (void)fixture;
    for (int i = 0; i < 60; i++) {
        pthread_t thread;

        state_prepare_step(test.state,
                           &(struct state_step_options){i % 3 == 0, MERGE_TIGHT, UINT64_MAX});
        assert_int_equal(pthread_create(&thread, NULL, run_step, test.state), 0);
        assert_int_equal(model_apply(test.state, 1, 600), 0);
        assert_int_equal(state_set_floor(test.state, model_verify(test.state, 600) / 2), 0);
        assert_int_equal(pthread_join(thread, NULL), 0);
        assert_int_equal(state_finish_step(test.state), 0);
    }
}

/* All byte strings that end with their own CRC have the same CRC. */
static void keys_with_equal_hashes_are_all_found(void **fixture) {
    (void)fixture;
    for (uint32_t i = 0; i < 600; i++) {
        uint32_t key[2] = {i % 200};
        struct state_record record = {1, i + 1, 1, 0, (const uint8_t *)key, sizeof key}, old;

        key[1] = htole32(crc32c(0, key, sizeof *key));
        assert_int_equal(crc32c(0, key, sizeof key), 0x48674bc7);
        if (i == 400)
            settle(MERGE_BUSY);
        assert_int_equal(state_get(test.state, key, sizeof key, &old),
                         i < 200 ? ERROR_NOT_FOUND : 0);
        assert_true(i < 200 || memcmp(old.value, key, sizeof key) == 0);
        assert_int_equal(state_begin(test.state), 0);
        assert_int_equal(state_put(test.state, key, sizeof key, &record), 0);
        assert_int_equal(state_commit(test.state, i + 1, 1), 0);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(random_keys_are_rewritten_only_a_few_times),
        TEST(keys_in_order_are_not_rewritten),
        TEST(counting_deleting_and_merging_keys_do_not_touch_large_values),
        TEST(scattered_deletes_of_large_values_return_space_with_little_scratch),
        TEST(scattered_deletes_of_small_values_return_space_with_little_scratch),
        TEST(a_view_and_a_pin_keep_their_files_until_they_end),
        TEST(scans_do_not_pay_for_other_versions_or_keys_that_are_gone),
        TEST(scattered_tombstones_that_slow_down_scans_are_merged_away),
        TEST(few_tombstones_among_the_keys_of_a_scan_cause_no_merge),
        TEST(reading_the_head_of_a_queue_does_not_rewrite_other_keys),
        TEST(reading_the_top_of_a_stack_does_not_rewrite_other_keys),
        TEST(reading_a_queue_at_a_revision_does_not_rewrite_other_keys),
        TEST(a_key_that_returns_to_a_deleted_range_is_found),
        TEST(small_flushes_do_not_pile_up_files),
        TEST(the_manifest_omits_the_long_ends_of_keys),
        TEST(the_manifest_stores_a_long_common_prefix_once),
        TEST(open_files_are_limited_to_a_share_of_the_descriptors),
        TEST(each_step_can_run_out_of_space_at_each_call),
        TEST(a_flush_writes_its_pages_together),
        TEST(steps_run_beside_transactions_and_reads),
        TEST(keys_with_equal_hashes_are_all_found),
    };

    return cmocka_run_group_tests_name("state_merge", tests, NULL, NULL);
}
