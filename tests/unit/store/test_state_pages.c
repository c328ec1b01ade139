/* A merge reads and writes its files through one buffer pool of Berkeley DB. */
#include "store/lsm/file/pages.h"

#include <db.h>
#include <errno.h>

#include "store/lsm/file/page_format.h"
#include "tests/support/store/state_fixture.h"
#include "tests/support/store/system_calls.h"

enum { INPUT_PAGES = 600, DIRTY_PAGES_MAX = 60 };

static int fail_writes(const struct system_call *call) {
    return system_call_writes(call) ? ENOSPC : SYSTEM_CALL_IS_MADE;
}

/* The library sleeps for seconds before it gives up on evicting a page. */
static int do_not_sleep(unsigned long seconds, unsigned long microseconds) {
    (void)seconds;
    (void)microseconds;
    return 0;
}

static struct file *begin_file(struct pages *pages, uint64_t number, unsigned page_count) {
    static const uint8_t content[PAGE_SIZE_MAX];
    struct file *file = file_new(FILE_KEYS);

    file->number = number;
    assert_int_equal(pages_create(pages, file, PAGE_SIZE_MAX, PAGE_SIZE_MAX), 0);
    for (unsigned i = 0; i < page_count; i++)
        assert_int_equal(
            pages_append(pages, (struct bytes){content, page_content_size(PAGE_SIZE_MAX)}), 0);
    return file;
}

/* Reads a file while the pages of another one cannot be written. Returns the first error. */
static int read_beside_unwritable_pages(unsigned dirty_pages) {
    struct file_error error = {.lock = PTHREAD_MUTEX_INITIALIZER};
    char *directory = make_directory_in_memory();
    struct pages *pages = pages_new(directory, 4, &error);
    struct file *input = begin_file(pages, 1, INPUT_PAGES), *output;
    uint8_t byte;
    int r = 0;

    assert_int_equal(pages_finish(pages), 0);
    output = begin_file(pages, 2, dirty_pages);
    system_call_hook = fail_writes;
    for (uint64_t i = 0; r == 0 && i < INPUT_PAGES; i++)
        r = pages_read(pages, input, i * page_content_size(PAGE_SIZE_MAX), &byte, 1);
    system_call_hook = NULL;
    assert_false(input->damaged);
    pages_discard(pages);
    pages_free(pages);
    file_unref(input);
    file_unref(output);
    remove_directory(directory);
    return r;
}

static void a_read_that_cannot_evict_a_page_reports_the_full_disk(void **state) {
    unsigned failures = 0;

    (void)state;
    db_env_set_func_yield(do_not_sleep);
    for (unsigned dirty_pages = 1; dirty_pages <= DIRTY_PAGES_MAX; dirty_pages++) {
        int r = read_beside_unwritable_pages(dirty_pages);

        if (r != 0) {
            assert_int_equal(r, -ENOSPC);
            failures++;
        }
    }
    assert_true(failures > 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_that_cannot_evict_a_page_reports_the_full_disk),
    };

    return cmocka_run_group_tests_name("state_pages", tests, NULL, NULL);
}
