/* What it costs to list and to expire values that were written in random order. */
#include "tests/support/store/state_fixture.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/limits.h"
#include "store/state/history.h"
#include "store/lsm/merge/step.h"
#include "store/state/maintenance.h"
#include "store/state/stage.h"
#include "store/state/view.h"
#include "tests/support/skip.h"
#include "tests/support/store/system_calls.h"

enum { FILE_SIZE = 1024 * 1024, DATA_SIZE = 5 * FILE_SIZE, VALUE_MAX = 5000, SHUFFLE = 104729 };
enum { KEY_SIZE = 12, OPEN_FILES = 256 };

static struct {
    char *directory;
    struct state_options options;
    struct state *state;
    uint64_t revision, bytes_read, reads, opens;
    unsigned random;
} test;

static int setup(void **fixture) {
    (void)fixture;
    limit_descriptors((rlim_t)4 * OPEN_FILES, RLIM_INFINITY);
    memset(&test, 0, sizeof test);
    test.directory = make_directory_in_memory();
    test.options = (struct state_options){test.directory, FILE_SIZE, FILE_SIZE, true};
    test.state = open_state_with(&test.options);
    step_writes_format_5 = false;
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

static void settle(enum merge_mode mode) {
    const struct state_step_options options = {.mode = mode, .scratch = UINT64_MAX};

    assert_int_equal(state_flush(test.state), 0);
    do
        assert_int_equal(state_take_step(test.state, &options), 0);
    while (state_wants_merge(test.state));
}

static void put(uint64_t number, size_t size) {
    static uint8_t value[VALUE_MAX];
    struct state_record record = {1, ++test.revision, 1, 0, value, size};
    char key[32];
    size_t key_size = (size_t)snprintf(key, sizeof key, "k/%010u", (unsigned)number);

    memcpy(value, key, key_size);
    value[size - 1] = (uint8_t)size;
    assert_int_equal(state_begin(test.state), 0);
    assert_int_equal(state_put(test.state, key, key_size, &record), 0);
    assert_int_equal(state_commit(test.state, test.revision, 1), 0);
    if (state_weight(test.state) >= FILE_SIZE)
        settle(MERGE_BUSY);
}

static void load(size_t size) {
    for (uint64_t i = 0; i < DATA_SIZE / size; i++)
        put(i * SHUFFLE % (DATA_SIZE / size), size);
    settle(MERGE_QUIET);
}

static void overwrite_at_random(size_t size, size_t bytes) {
    for (size_t i = 0; i < bytes / size; i++)
        put((size_t)rand_r(&test.random) % (DATA_SIZE / size), size);
    settle(MERGE_QUIET);
}

static int count_reads(const struct system_call *call) {
    if (strstr(call->name, "read")) {
        test.bytes_read += call->size;
        test.reads++;
    }
    return SYSTEM_CALL_IS_MADE;
}

static bool add_size(void *bytes, const uint8_t *key, size_t size,
                     const struct state_record *record) {
    assert_memory_equal(record->value, key, size);
    *(uint64_t *)bytes += size + record->value_size;
    return true;
}

/* Lists all keys with an empty cache. Returns the bytes read, in percent of the bytes listed. */
static uint64_t percent_read_by_list(void) {
    uint64_t listed = 0;

    state_close(test.state);
    test.state = open_state_with(&test.options);
    test.bytes_read = 0;
    system_call_hook = count_reads;
    assert_int_equal(state_walk(test.state, NULL, 0, add_size, &listed), 0);
    system_call_hook = NULL;
    assert_true(listed >= DATA_SIZE - VALUE_MAX);
    return 100 * test.bytes_read / (listed ?: 1);
}

static void check_list(size_t size) {
    load(size);
    overwrite_at_random(size, DATA_SIZE);
    assert_in_range(percent_read_by_list(), 95, 200);
}

static void a_list_of_values_of_400_bytes_reads_at_most_twice_its_size(void **fixture) {
    (void)fixture;
    check_list(400);
}

static void a_list_of_values_of_1_kib_reads_at_most_twice_its_size(void **fixture) {
    (void)fixture;
    check_list(1024);
}

static void a_list_of_values_of_4_kib_reads_at_most_twice_its_size(void **fixture) {
    (void)fixture;
    check_list(4096);
}

static void a_list_of_many_value_files_reads_each_page_once(void **fixture) {
    enum { FILES = 84, KEYS = 33 * FILES, SIZE = 4096 };

    (void)fixture;
    state_close(test.state);
    test.options.cache_size = 0;
    test.state = open_state_with(&test.options);
    for (uint64_t i = 1; i <= KEYS; i++) {
        put((uint64_t)rand_r(&test.random), SIZE);
        if (i % (KEYS / FILES) == 0)
            settle(MERGE_BUSY);
    }
    assert_in_range(percent_read_by_list(), 95, 140);
}

static uint64_t count_files(void) {
    struct state_stats stats;

    assert_int_equal(state_get_stats(test.state, &stats), 0);
    return stats.files;
}

static uint64_t merged_bytes(void) {
    struct state_stats stats;

    assert_int_equal(state_get_stats(test.state, &stats), 0);
    return stats.merged_bytes;
}

static void write_files(unsigned files) {
    enum { PER_FILE = 6, SIZE = 4096 };

    state_close(test.state);
    test.options.cache_size = 0;
    test.options.file_size = FILE_SIZE / 8;
    test.state = open_state_with(&test.options);
    for (unsigned i = 1; i <= files * PER_FILE; i++) {
        put((uint64_t)rand_r(&test.random), SIZE);
        if (i % PER_FILE == 0)
            settle(MERGE_BUSY);
    }
    assert_true(count_files() > files);
}

static void under_a_steady_load_files_are_combined_only_if_reads_would_suffer(void **fixture) {
    uint64_t files;

    (void)fixture;
    if (limit_descriptors(RLIM_INFINITY, RLIM_INFINITY) < (rlim_t)16 * 1024)
        skip_because("needs a higher limit of open files");
    write_files(330);
    files = count_files();
    settle(MERGE_STEADY);
    assert_int_equal(count_files(), files);
    write_files(480);
    settle(MERGE_STEADY);
    assert_in_range(count_files(), 750, 790);
}

static void check_combining(enum merge_mode mode) {
    write_files(330);
    assert_true(percent_read_by_list() > 200);
    settle(mode);
    assert_in_range(count_files(), 170, 200);
    assert_in_range(percent_read_by_list(), 95, 200);
}

static void many_value_files_are_combined_once_writes_pause(void **fixture) {
    (void)fixture;
    check_combining(MERGE_QUIET);
}

static void more_files_than_can_be_open_are_combined_under_a_steady_load(void **fixture) {
    (void)fixture;
    check_combining(MERGE_STEADY);
}

/* Combining all files would double the state on the disk. */
static void combining_pauses_while_a_view_keeps_the_replaced_files(void **fixture) {
    static const enum merge_mode modes[] = {MERGE_STEADY, MERGE_QUIET};
    struct state *view;
    uint64_t before;

    (void)fixture;
    write_files(330);
    before = merged_bytes();
    view = state_view_open(test.state);
    for (size_t i = 0; i < 2; i++) {
        settle(modes[i]);
        assert_in_range(merged_bytes() - before, 1, 4 * LONG_STEP_FILES * test.options.file_size);
    }
    state_view_close(view);
    assert_true(state_wants_merge(test.state));
    settle(MERGE_STEADY);
    assert_in_range(count_files(), 170, 200);
}

/* A node holds all writes from the expected end of a step until its real end. */
static void the_progress_of_combining_ends_at_the_size_of_one_file(void **fixture) {
    const struct state_step_options options = {.mode = MERGE_QUIET, .scratch = UINT64_MAX};
    uint64_t most = 0;

    (void)fixture;
    write_files(330);
    do {
        state_prepare_step(test.state, &options);
        state_run_step(test.state);
        most = MAX(most, state_step_progress(test.state));
        assert_int_equal(state_finish_step(test.state), 0);
    } while (state_wants_merge(test.state));
    assert_in_range(most, test.options.file_size / 2, test.options.file_size * 5 / 4);
}

static void combining_writes_a_new_value_only_once_more(void **fixture) {
    enum { SMALL_FILE_SIZE = 16 * 1024, SIZE = 1000, PER_FLUSH = 4, PER_FILE = 60, ADDED = 600 };
    uint64_t key = 0, merged, files;

    (void)fixture;
    state_close(test.state);
    test.options.file_size = SMALL_FILE_SIZE;
    test.state = open_state_with(&test.options);
    while (key < (uint64_t)200 * PER_FILE) { /* too many files, and each is too large to combine */
        put(key++, SIZE);
        if (key % PER_FILE == 0)
            assert_int_equal(state_flush(test.state), 0);
    }
    settle(MERGE_QUIET);
    merged = merged_bytes();
    files = count_files();
    for (unsigned i = 1; i <= ADDED; i++) {
        put(key++, SIZE);
        if (i % PER_FLUSH == 0)
            settle(MERGE_QUIET);
    }
    assert_in_range(count_files() - files, 0, ADDED / PER_FLUSH / 3);
    assert_in_range(merged_bytes() - merged, ADDED * SIZE / 2, 3 * ADDED * SIZE);
}

/* ---- values on request ---- */

struct requests {
    uint8_t *value_to;
    unsigned visited, step;
    struct buffer keys; /* of the requested values */
    uint8_t *values;
    size_t value_bytes;
};

static bool request_value(void *data, const uint8_t *key, size_t size,
                          const struct state_record *record) {
    struct requests *requests = data;

    if (record->value || requests->visited++ % requests->step != 0)
        return true;
    buffer_append(&requests->keys, key, size);
    buffer_append(&requests->keys, &record->value_size, sizeof record->value_size);
    requests->value_to = requests->values + requests->value_bytes;
    requests->value_bytes += record->value_size;
    return true;
}

/* Requests one in `step` of the values in files, and checks them. Returns the bytes read, in
 * percent of the bytes requested. */
static uint64_t scan_with_requests(struct state_scan scan, unsigned step) {
    struct requests requests = {.step = step, .values = xcalloc(2, DATA_SIZE)};
    const uint8_t *value = requests.values;
    size_t size;

    scan.value_to = &requests.value_to;
    test.bytes_read = 0;
    system_call_hook = count_reads;
    assert_int_equal(state_scan(test.state, &scan, request_value, &requests), 0);
    system_call_hook = NULL;
    assert_true(requests.value_bytes > DATA_SIZE / 8 / step);
    for (size_t at = 0; at < requests.keys.size; at += KEY_SIZE + sizeof size, value += size) {
        memcpy(&size, requests.keys.data + at + KEY_SIZE, sizeof size);
        assert_memory_equal(value, requests.keys.data + at, KEY_SIZE);
        assert_int_equal(value[size - 1], (uint8_t)size);
    }
    free(requests.values);
    buffer_deinit(&requests.keys);
    return 100 * test.bytes_read / (requests.value_bytes ?: 1);
}

static void check_requests(void) {
    enum { KEYS = 2000 };

    /* Values of mixed sizes also share blocks. */
    for (uint64_t i = 0; i < 2 * (uint64_t)KEYS; i++)
        put(i * SHUFFLE % KEYS, i % 3 == 0 ? VALUE_MAX - i % 100 : 700 + i % 300);
    for (unsigned step = 1; step < 100; step *= 9) {
        scan_with_requests((struct state_scan){0}, step);
        scan_with_requests((struct state_scan){.backwards = true}, step);
        scan_with_requests((struct state_scan){.revision = KEYS + KEYS / 3}, step);
    }
}

static void a_scan_fills_in_the_values_that_are_requested(void **fixture) {
    (void)fixture;
    check_requests();
}

/* Reads values as a watch with previous values does: in the order of writing, and each twice. */
static void located_values_are_read_in_one_pass(void **fixture) {
    enum { SIZE = 3000, KEYS = DATA_SIZE / SIZE, COUNT = 2 * KEYS };
    static struct state_value values[COUNT];
    static char keys[KEYS][32];
    _cleanup_free_ uint8_t *memory = xcalloc(COUNT, SIZE);

    (void)fixture;
    load(SIZE);
    settle(MERGE_BUSY);
    for (size_t i = 0; i < COUNT; i++) {
        struct state_record record;

        snprintf(keys[i / 2], sizeof *keys, "k/%010u", (unsigned)(i / 2 * SHUFFLE % KEYS));
        values[i] = (struct state_value){
            .key = {(const uint8_t *)keys[i / 2], KEY_SIZE}, .size = SIZE, .to = memory + i * SIZE};
        assert_int_equal(
            state_locate_at(test.state, values[i].key, i / 2 + 1, &record, &values[i].id), 0);
        assert_true(values[i].id != 0 && !record.value && record.value_size == SIZE);
    }
    system_call_hook = count_reads;
    assert_int_equal(state_read_values(test.state, values, COUNT), 0);
    assert_in_range(test.bytes_read, DATA_SIZE / 2, DATA_SIZE + DATA_SIZE / 4);
    for (size_t i = 0; i < COUNT; i++)
        assert_memory_equal(memory + i * SIZE, keys[i / 2], KEY_SIZE);
}

/* Looks keys up as a watch with previous values does. The keys between the stored ones do not
 * exist. */
static void small_values_that_are_looked_up_in_key_order_are_read_once(void **fixture) {
    enum { SIZE = 400, KEYS = DATA_SIZE / SIZE, BLOCKS = 2 * DATA_SIZE / 4096 };
    struct state_stats before, after;
    struct state *view;

    (void)fixture;
    load(SIZE);
    for (uint64_t i = 0; i < KEYS; i++)
        put(i, SIZE + 1);
    settle(MERGE_QUIET);
    view = state_view_open(test.state);
    assert_int_equal(state_get_stats(test.state, &before), 0);
    for (unsigned i = 0; i < 2 * KEYS; i++) {
        uint64_t revision = i % 2 == 0 ? 0 : KEYS;
        char name[32];
        struct bytes key = {(const uint8_t *)name, KEY_SIZE};
        struct state_record record;

        snprintf(name, sizeof name, "k/%010u", i / 2);
        assert_int_equal(state_get_at(view, key, revision, false, &record), 0);
        assert_int_equal(record.value_size, SIZE + (revision == 0));
        assert_memory_equal(record.value, name, KEY_SIZE);
        key.size++;
        assert_int_equal(state_get_at(view, key, revision, false, &record), ERROR_NOT_FOUND);
    }
    state_view_close(view);
    assert_int_equal(state_get_stats(test.state, &after), 0);
    assert_in_range(after.cache_misses - before.cache_misses, BLOCKS, BLOCKS + BLOCKS / 4);
}

static void values_can_be_requested_from_files_of_format_5(void **fixture) {
    (void)fixture;
    step_writes_format_5 = true;
    check_requests();
}

static void a_scan_reads_no_values_that_are_not_requested(void **fixture) {
    (void)fixture;
    load(VALUE_MAX);
    assert_in_range(scan_with_requests((struct state_scan){0}, 1), 95, 115);
    assert_in_range(scan_with_requests((struct state_scan){.backwards = true}, 1), 95, 115);
    assert_in_range(scan_with_requests((struct state_scan){0}, 10), 95, 300);
}

static void a_scan_reads_neighbouring_values_together(void **fixture) {
    (void)fixture;
    load(VALUE_MAX);
    scan_with_requests((struct state_scan){0}, 1);
    assert_in_range(test.reads, 1, DATA_SIZE / VALUE_MAX / 5);
}

/* ---- rewriting ---- */

static void files_of_format_5_are_sorted_when_they_are_rewritten(void **fixture) {
    (void)fixture;
    step_writes_format_5 = true;
    load(4096);
    assert_in_range(percent_read_by_list(), 150, 400);
    step_writes_format_5 = false;
    overwrite_at_random(4096, DATA_SIZE);
    assert_int_equal(state_set_floor(test.state, test.revision), 0);
    settle(MERGE_TIGHT);
    assert_in_range(percent_read_by_list(), 95, 130);
}

static void replace_by_a_received_copy(void) {
    struct snapshot *snapshot;
    struct stage *stage;

    assert_int_equal(snapshot_open(&snapshot, test.state), 0);
    snapshot_include_history(snapshot);
    assert_int_equal(stage_open(&stage, &test.options, snapshot_header(snapshot)), 0);
    for (bool last = false; !last;) {
        _cleanup_(buffer_deinit) struct buffer chunk = BUFFER_NULL;

        assert_int_equal(snapshot_next(snapshot, FILE_SIZE / 4, &chunk, &last), 0);
        assert_int_equal(stage_put_chunk(stage, chunk.data, chunk.size, NULL), 0);
    }
    snapshot_close(snapshot);
    assert_int_equal(stage_finish(stage, NULL), 0);
    assert_int_equal(state_switch(test.state, stage, NULL), 0);
    stage_discard(stage);
    settle(MERGE_QUIET);
}

static void the_history_of_a_received_state_expires_file_by_file(void **fixture) {
    enum { KEYS = 1000, SIZE = 4096, ROUNDS = 6, COMPACTIONS = 10 };
    uint64_t history, merged;

    (void)fixture;
    for (uint64_t i = 0; i < (uint64_t)ROUNDS * KEYS; i++)
        put(i * SHUFFLE % KEYS, SIZE);
    replace_by_a_received_copy();
    history = state_history_bytes(test.state);
    assert_true(history > (uint64_t)(ROUNDS - 1) * KEYS * SIZE);
    merged = merged_bytes();
    for (uint64_t i = 1; i <= COMPACTIONS; i++) {
        assert_int_equal(state_set_floor(test.state, test.revision * i / COMPACTIONS), 0);
        settle(MERGE_QUIET);
    }
    assert_in_range(merged_bytes() - merged, 0, history / 4);
}

static void the_values_of_a_large_received_state_are_not_written_again(void **fixture) {
    enum { SMALL_FILE_SIZE = 32 * 1024, SIZE = 1000, TOTAL = 400 * SMALL_FILE_SIZE };
    uint64_t merged;

    (void)fixture;
    for (uint64_t i = 0; i < TOTAL / SIZE; i++)
        put(i, SIZE);
    settle(MERGE_QUIET);
    state_close(test.state);
    test.options.file_size = SMALL_FILE_SIZE;
    test.state = open_state_with(&test.options);
    merged = merged_bytes();
    replace_by_a_received_copy();
    assert_in_range(merged_bytes() - merged, 0, TOTAL / 10);
}

static int count_opens(const struct system_call *call) {
    test.opens += strstr(call->name, "open") != NULL;
    return SYSTEM_CALL_IS_MADE;
}

static void
a_snapshot_of_more_files_than_can_be_open_does_not_open_one_for_each_value(void **fixture) {
    enum { FILES = 2 * OPEN_FILES, VALUES = 16, SIZE = 1000 };
    uint64_t listed = 0;
    struct state *view;

    (void)fixture;
    state_close(test.state);
    test.options.cache_size = 16 * FILE_SIZE;
    test.state = open_state_with(&test.options);
    for (unsigned file = 0; file < FILES; file++) {
        for (unsigned i = 0; i < VALUES; i++)
            put(i * FILES + file, SIZE);
        assert_int_equal(state_flush(test.state), 0);
    }
    view = state_view_open(test.state);
    state_view_read_once(view);
    system_call_hook = count_opens;
    assert_int_equal(state_walk(view, NULL, 0, add_size, &listed), 0);
    state_view_close(view);
    assert_int_equal(listed, FILES * VALUES * (KEY_SIZE + SIZE));
    assert_in_range(test.opens, FILES, 8 * FILES);
}

/* Each file has a few current values between the old versions of other keys. */
static void a_snapshot_reads_few_of_the_old_versions(void **fixture) {
    enum { FILES = 24, VALUES = 256, SPACING = 64, SIZE = 2000 };
    uint64_t listed = 0;
    struct state *view;

    (void)fixture;
    for (unsigned file = 0; file < FILES; file++) {
        for (unsigned i = 0; i < VALUES; i++)
            put(i * FILES + (i % SPACING == 0 ? file : 0), SIZE);
        assert_int_equal(state_flush(test.state), 0);
    }
    view = state_view_open(test.state);
    state_view_read_once(view);
    system_call_hook = count_reads;
    assert_int_equal(state_walk(view, NULL, 0, add_size, &listed), 0);
    state_view_close(view);
    assert_in_range(test.bytes_read, listed, 5 * listed);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_list_of_values_of_400_bytes_reads_at_most_twice_its_size),
        TEST(a_snapshot_of_more_files_than_can_be_open_does_not_open_one_for_each_value),
        TEST(a_snapshot_reads_few_of_the_old_versions),
        TEST(the_values_of_a_large_received_state_are_not_written_again),
        TEST(a_list_of_values_of_1_kib_reads_at_most_twice_its_size),
        TEST(a_list_of_values_of_4_kib_reads_at_most_twice_its_size),
        TEST(a_list_of_many_value_files_reads_each_page_once),
        TEST(many_value_files_are_combined_once_writes_pause),
        TEST(more_files_than_can_be_open_are_combined_under_a_steady_load),
        TEST(the_progress_of_combining_ends_at_the_size_of_one_file),
        TEST(under_a_steady_load_files_are_combined_only_if_reads_would_suffer),
        TEST(combining_pauses_while_a_view_keeps_the_replaced_files),
        TEST(combining_writes_a_new_value_only_once_more),
        TEST(a_scan_fills_in_the_values_that_are_requested),
        TEST(located_values_are_read_in_one_pass),
        TEST(small_values_that_are_looked_up_in_key_order_are_read_once),
        TEST(values_can_be_requested_from_files_of_format_5),
        TEST(a_scan_reads_no_values_that_are_not_requested),
        TEST(a_scan_reads_neighbouring_values_together),
        TEST(files_of_format_5_are_sorted_when_they_are_rewritten),
        TEST(the_history_of_a_received_state_expires_file_by_file),
    };

    return cmocka_run_group_tests_name("state_values", tests, NULL, NULL);
}
