#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/sorter.h"
#include "base/temporary.h"

enum { ITEMS = 5000, KEYS = 700, LARGE_VALUE = 200 * 1000 };

/* A value starts with the number of its item. */
static size_t value_size_of(uint32_t number) {
    return number % 1000 == 7 ? LARGE_VALUE : sizeof number + number % 300;
}

/* Keys repeat, have different lengths, and include the empty one. */
static struct bytes key_of(uint32_t number, char text[static 16]) {
    unsigned key = number * 7919 % KEYS;

    return (struct bytes){(uint8_t *)text, key > 0 ? (size_t)sprintf(text, "%u", key) : 0};
}

static int add_items(struct sorter *sorter, struct failure *failure) {
    static uint8_t value[LARGE_VALUE];
    char text[16];
    int r = 0;

    for (uint32_t number = 0; r == 0 && number < ITEMS; number++) {
        memset(value, (uint8_t)number, value_size_of(number));
        memcpy(value, &number, sizeof number);
        r = sorter_add(sorter, key_of(number, text), (struct bytes){value, value_size_of(number)},
                       failure);
    }
    return r;
}

static void assert_sorted(struct sorter *sorter) {
    uint32_t number, previous = 0;
    struct failure failure;
    struct bytes key, value;
    char text[16];

    for (size_t i = 0; i < ITEMS; i++, previous = number) {
        int order;

        assert_int_equal(sorter_next(sorter, &key, &value, &failure), 0);
        memcpy(&number, value.data, sizeof number);
        assert_int_equal(bytes_compare(key, key_of(number, text)), 0);
        assert_int_equal(value.size, value_size_of(number));
        assert_true(value.size == sizeof number || value.data[value.size - 1] == (uint8_t)number);
        order = bytes_compare(key_of(previous, text), key);
        assert_true(i == 0 || order < 0 || (order == 0 && previous < number));
    }
    assert_int_equal(sorter_next(sorter, &key, &value, &failure), ERROR_NOT_FOUND);
    assert_int_equal(sorter_next(sorter, &key, &value, &failure), ERROR_NOT_FOUND);
}

/* Frees the sorter. */
static void assert_sorts_twice(struct sorter *sorter) {
    struct failure failure;

    assert_int_equal(add_items(sorter, &failure), 0);
    assert_sorted(sorter);
    assert_int_equal(sorter_rewind(sorter, &failure), 0);
    assert_sorted(sorter);
    sorter_free(sorter);
}

static void assert_sorts(const char *directory, size_t memory) {
    assert_sorts_twice(sorter_new(directory, memory));
}

static void what_fits_in_memory_needs_no_directory(void **state) {
    (void)state;
    assert_sorts("/nonexistent", SORTER_MEMORY_DEFAULT);
}

static void runs_are_merged_stably_in_one_pass_or_many(void **state) {
    (void)state;
    assert_sorts(temporary_directory(), 600 * 1000);
    assert_sorts(temporary_directory(), 250 * 1000);
    assert_sorts(temporary_directory(), 10 * 1000);
}

static void a_given_file_is_the_only_one_however_many_runs_there_are(void **state) {
    struct failure failure;
    int fd = temporary_open(temporary_directory(), &failure);

    (void)state;
    assert_true(fd >= 0);
    assert_sorts_twice(sorter_new_with_file(fd, "/nonexistent", 10 * 1000));
    assert_int_equal(close(fd), 0);
}

static void an_empty_sorter_returns_nothing(void **state) {
    _cleanup_(sorter_freep) struct sorter *sorter = sorter_new("/nonexistent", 0);
    struct bytes key, value;

    (void)state;
    assert_int_equal(sorter_next(sorter, &key, &value, NULL), ERROR_NOT_FOUND);
}

static void a_failed_write_names_the_directory(void **state) {
    _cleanup_(sorter_freep) struct sorter *sorter = sorter_new(temporary_directory(), 10 * 1000);
    struct rlimit before, small;
    struct failure failure;
    int r;

    (void)state;
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    small = (struct rlimit){100 * 1000, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    r = add_items(sorter, &failure);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(r, -EFBIG);
    assert_non_null(strstr(failure.message, temporary_directory()));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_fits_in_memory_needs_no_directory),
        cmocka_unit_test(runs_are_merged_stably_in_one_pass_or_many),
        cmocka_unit_test(a_given_file_is_the_only_one_however_many_runs_there_are),
        cmocka_unit_test(an_empty_sorter_returns_nothing),
        cmocka_unit_test(a_failed_write_names_the_directory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
