/* When it starts, a node stops using the log's blocks whose write may have failed, even on a full
 * disk. */
#include "tests/support/store/log_bytes.h"

#include <errno.h>
#include <sys/stat.h>

#include "store/fs/directory.h"
#include "store/fs/files.h"
#include "tests/support/store/system_calls.h"

enum { SIZE = 3000 };

static struct stat status_of(struct test_log *test) {
    _cleanup_free_ char *path = file_path(test, 1);
    struct stat status;

    assert_int_equal(stat(path, &status), 0);
    return status;
}

static int refuse_new_files(const struct system_call *call) {
    bool is_new =
        system_call_is_below(call, DIRECTORY_LOG_COPY) || system_call_is_below(call, ".new");

    return is_new && system_call_writes(call) ? ENOSPC : SYSTEM_CALL_IS_MADE;
}

/* Writes two entries and crashes. The second entry is in the file, but there is no record that its
 * sync has succeeded. */
static void end_during_a_flush(struct test_log *test) {
    test_log_open(test);
    test_write(test, 1, 1, 1, SIZE);
    test_log_open(test);
    test_write(test, 2, 1, 1, SIZE);
    crash(test);
}

static void the_last_file_is_replaced_even_after_a_clean_stop(void **state) {
    struct test_log *test = *state;
    struct stat before;

    test_log_open(test);
    test_write(test, 1, 2, 1, SIZE);
    before = status_of(test);
    test_log_open(test);
    assert_int_not_equal(status_of(test).st_ino, before.st_ino);
    assert_int_equal(status_of(test).st_size, before.st_size);
    assert_int_equal(status_of(test).st_mode, before.st_mode);
    test_expect(test, 1, 2, 1, SIZE);
}

static void a_synced_log_needs_no_space_and_gives_up_the_blocks_after_its_end(void **state) {
    struct test_log *test = *state;
    struct stat before;

    test_log_open(test);
    test_write(test, 1, 2, 1, SIZE);
    test_log_close(test);
    zero(test, 1, layout_of(test, 1).end, FILE_SIZE);
    flip(test, 1, layout_of(test, 1).end + 100);
    before = status_of(test);
    system_call_hook = refuse_new_files;
    test_log_open(test);
    assert_int_equal(status_of(test).st_ino, before.st_ino);
    assert_true(status_of(test).st_blocks < before.st_blocks);
    test_log_open(test);
    assert_string_equal(test->recovery.cut_message, "");
    test_write(test, 3, 1, 1, SIZE);
    test_log_open(test);
    test_expect(test, 1, 3, 1, SIZE);
}

static void a_flush_that_may_have_failed_is_not_used_without_a_copy(void **state) {
    struct test_log *test = *state;

    end_during_a_flush(test);
    system_call_hook = refuse_new_files;
    for (int start = 0; start < 2; start++) {
        assert_int_equal(test_log_try_open(test), ERROR_INTERNAL);
        assert_non_null(strstr(test->failure.message, "no space for a safe copy"));
        assert_int_equal(test->failure.damage, DAMAGE_NONE);
        assert_true(store_is_missing(test->directory, DIRECTORY_LOG_COPY));
    }
    system_call_hook = NULL;
    test_log_open(test);
    test_expect(test, 1, 2, 1, SIZE);
}

/* The kernel may drop the pages of a failed sync at any time. */
static void a_flush_that_vanishes_after_the_scan_is_not_copied_as_zeros(void **state) {
    struct test_log *test = *state;
    struct layout scanned;

    end_during_a_flush(test);
    scanned = layout_of(test, 1);
    zero(test, 1, scanned.offsets[1], scanned.end);
    assert_int_equal(log_file_replace(test->directory, (struct position){1, scanned.end}), -EIO);
}

static int teardown(void **state) {
    system_call_hook = NULL;
    return test_log_teardown(state);
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, test_log_setup, teardown)
        TEST(the_last_file_is_replaced_even_after_a_clean_stop),
        TEST(a_synced_log_needs_no_space_and_gives_up_the_blocks_after_its_end),
        TEST(a_flush_that_may_have_failed_is_not_used_without_a_copy),
        TEST(a_flush_that_vanishes_after_the_scan_is_not_copied_as_zeros),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
