/* Reserved disk space, and when it is released on a full disk. */
#undef _FILE_OFFSET_BITS

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/memory.h"
#include "store/fs/ballast.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"
#include "tests/support/store/system_calls.h"
#include "tests/support/directories.h"

enum { MIB = 1024 * 1024 };

struct test {
    char *directory;
    struct ballast *ballast;
    int file;
};

/* The free bytes of the fake disk. Truncating a file adds to them. */
static uint64_t free_space;

static int fill_disk(const struct system_call *call) {
    struct stat status;

    if (strcmp(call->name, "ftruncate") == 0 && syscall(SYS_fstat, call->fd, &status) == 0 &&
        status.st_size > call->offset)
        free_space += (uint64_t)(status.st_size - call->offset);
    if (!system_call_writes(call))
        return SYSTEM_CALL_IS_MADE;
    if (free_space < call->size)
        return ENOSPC;
    free_space -= call->size;
    return SYSTEM_CALL_IS_MADE;
}

static off64_t largest_allocation;

int fallocate64(int fd, int mode, off64_t offset, off64_t size) {
    if (size > largest_allocation)
        largest_allocation = size;
    return (int)syscall(SYS_fallocate, fd, mode, offset, size);
}

static int setup(void **state) {
    struct test *test = xcalloc(1, sizeof *test);
    _cleanup_free_ char *path = NULL;

    test->directory = make_directory();
    test->ballast = ballast_open(test->directory);
    path = xasprintf("%s/file", test->directory);
    test->file = open(path, O_RDWR | O_CREAT, 0600);
    assert_true(test->file >= 0);
    free_space = 0;
    *state = test;
    return 0;
}

static int teardown(void **state) {
    struct test *test = *state;

    system_call_hook = NULL;
    close(test->file);
    ballast_close(test->ballast);
    remove_directory(test->directory);
    free(test);
    return 0;
}

static int write_mib(const struct test *test, int number) {
    static const char data[MIB];

    return store_write_at(test->file, data, sizeof data, (off_t)number * MIB);
}

static void a_write_that_finds_no_space_takes_it_from_the_ballast(void **state) {
    const struct test *test = *state;

    assert_int_equal(ballast_build(test->ballast, 4 * MIB), 0);
    system_call_hook = fill_disk;
    for (int i = 0; i < 4; i++) {
        assert_int_equal(write_mib(test, i), 0);
        assert_int_equal(ballast_size(test->ballast), (3 - i) * MIB);
    }
    assert_int_equal(write_mib(test, 4), -ENOSPC);
}

static void a_part_stays_for_the_next_start(void **state) {
    struct test *test = *state;

    assert_int_equal(ballast_build(test->ballast, 3 * MIB), 0);
    ballast_keep(test->ballast, 2 * MIB);
    assert_int_equal(ballast_available(test->ballast), MIB);
    system_call_hook = fill_disk;
    assert_int_equal(write_mib(test, 0), 0);
    assert_int_equal(write_mib(test, 1), -ENOSPC);
    ballast_close(test->ballast);
    test->ballast = ballast_open(test->directory);
    assert_int_equal(ballast_available(test->ballast), 2 * MIB);
    assert_int_equal(write_mib(test, 1), 0);
}

static void what_can_do_without_takes_nothing(void **state) {
    const struct test *test = *state;

    assert_int_equal(ballast_build(test->ballast, MIB), 0);
    system_call_hook = fill_disk;
    assert_int_equal(store_write_if_free(test->file, "x", 1, 0), -ENOSPC);
    assert_int_equal(write_mib(test, 0), 0);
}

static void what_may_bring_space_takes_half_of_what_is_kept(void **state) {
    const struct test *test = *state;

    assert_int_equal(ballast_build(test->ballast, 2 * MIB), 0);
    ballast_keep(test->ballast, 2 * MIB);
    system_call_hook = fill_disk;
    assert_int_equal(write_mib(test, 0), -ENOSPC);
    ballast_use_more(true);
    assert_int_equal(write_mib(test, 0), 0);
    assert_int_equal(write_mib(test, 1), -ENOSPC);
    ballast_use_more(false);
}

static void the_holes_of_a_copied_ballast_count_for_nothing_until_they_are_filled(void **state) {
    struct test *test = *state;
    _cleanup_free_ char *path = xasprintf("%s/ballast", test->directory);
    struct stat status;

    ballast_close(test->ballast);
    close(open(path, O_RDWR | O_CREAT, 0600));
    assert_int_equal(truncate(path, MIB), 0);
    test->ballast = ballast_open(test->directory);
    assert_int_equal(ballast_size(test->ballast), 0);
    assert_int_equal(ballast_build(test->ballast, MIB), 0);
    assert_int_equal(stat(path, &status), 0);
    assert_true(status.st_blocks * 512 >= MIB);
}

/* XFS refuses a call whose range is larger than the free space, even if most of that range is
 * already allocated. */
static void the_ballast_grows_in_small_steps(void **state) {
    const struct test *test = *state;

    assert_int_equal(ballast_build(test->ballast, 2 * MIB), 0);
    largest_allocation = 0;
    ballast_take_back(test->ballast, 4 * MIB);
    assert_int_equal(ballast_size(test->ballast), 4 * MIB);
    assert_int_equal(largest_allocation, MIB);
}

static int lack;

/* Each new name takes all free space. */
static int refuse_names(const struct system_call *call) {
    if (!call->path)
        return fill_disk(call) == ENOSPC ? lack : SYSTEM_CALL_IS_MADE;
    if (!system_call_needs_space(call))
        return SYSTEM_CALL_IS_MADE;
    if (free_space == 0)
        return lack;
    free_space = 0;
    return SYSTEM_CALL_IS_MADE;
}

static void new_names_take_space_from_the_ballast_also_at_a_quota(void **state) {
    static const int errors[] = {EDQUOT, ENOSPC};
    const struct test *test = *state;

    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        _cleanup_free_ char *first = xasprintf("%s/first-%zu", test->directory, i);
        _cleanup_free_ char *second = xasprintf("%s/second-%zu", test->directory, i);

        system_call_hook = NULL;
        assert_int_equal(ballast_build(test->ballast, 5 * MIB), 0);
        lack = errors[i];
        system_call_hook = refuse_names;
        assert_int_equal(store_mkdir(first), 0);
        assert_int_equal(store_rename(first, second), 0);
        assert_int_equal(store_replace_file(test->directory, "small", "a=b\n"), 0);
        assert_true(ballast_size(test->ballast) <= MIB);
        ballast_keep(test->ballast, MIB);
        assert_int_equal(store_mkdir(first), -ENOSPC);
        assert_int_equal(store_space_error(store_replace_file(second, "small", "")), -ENOSPC);
        assert_string_equal(store_strerror(-ENOSPC), strerror(lack));
        ballast_keep(test->ballast, 0);
    }
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH(a_write_that_finds_no_space_takes_it_from_the_ballast),
        WITH(new_names_take_space_from_the_ballast_also_at_a_quota),
        WITH(a_part_stays_for_the_next_start),
        WITH(what_can_do_without_takes_nothing),
        WITH(what_may_bring_space_takes_half_of_what_is_kept),
        WITH(the_holes_of_a_copied_ballast_count_for_nothing_until_they_are_filled),
        WITH(the_ballast_grows_in_small_steps),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
