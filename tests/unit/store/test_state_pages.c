/* Berkeley DB's pages: damaged headers, and a buffer pool that a merge reads and writes through. */
#include "store/lsm/file/pages.h"

#include <db.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "tests/support/skip.h"
#include "tests/support/store/state_fixture.h"
#include "tests/support/store/system_calls.h"

enum { INPUT_PAGES = 600, DIRTY_PAGES_MAX = 60 };

static struct page_format usual = {.page_size = PAGE_SIZE_MAX};
static unsigned opens;

static int fail_writes(const struct system_call *call) {
    return system_call_writes(call) ? ENOSPC : SYSTEM_CALL_IS_MADE;
}

/* Berkeley DB sleeps for seconds before it gives up on evicting a page. */
static int do_not_sleep(unsigned long seconds, unsigned long microseconds) {
    (void)seconds;
    (void)microseconds;
    return 0;
}

static struct file *begin_file(struct pages *pages, uint64_t number, unsigned page_count) {
    static const uint8_t content[PAGE_SIZE_MAX];
    struct file *file = file_new(FILE_KEYS);

    file->number = number;
    assert_int_equal(pages_create(pages, file, usual, PAGE_SIZE_MAX), 0);
    for (unsigned i = 0; i < page_count; i++)
        assert_int_equal(pages_append(pages, (struct bytes){content, page_content_size(usual)}), 0);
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
        r = pages_read(pages, input, i * page_content_size(usual), &byte, 1, true);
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
        int r;

        usual.library_checksum = dirty_pages % 2;
        r = read_beside_unwritable_pages(dirty_pages);
        if (r != 0) {
            assert_int_equal(r, -ENOSPC);
            failures++;
        }
    }
    assert_true(failures > 0);
}

/* Two kinds of read disturb the page that is being written: reading a large file evicts every page
 * that it can, and a failed read writes out the dirty pages. */
static void reads_between_the_parts_of_a_record_lose_none_of_them(void **state) {
    struct file_error error = {.lock = PTHREAD_MUTEX_INITIALIZER};
    char *directory = make_directory_in_memory();
    struct pages *pages = pages_new(directory, 4, &error);
    struct file *missing = file_new(FILE_KEYS), *input, *output;
    uint8_t data[3];

    (void)state;
    usual.library_checksum = false;
    input = begin_file(pages, 1, INPUT_PAGES);
    assert_int_equal(pages_finish(pages), 0);
    output = begin_file(pages, 2, 0);
    assert_int_equal(pages_append(pages, (struct bytes){(const uint8_t *)"a", 1}), 0);
    for (uint64_t i = 0; i < INPUT_PAGES; i++)
        assert_int_equal(pages_read(pages, input, i * page_content_size(usual), data, 1, true), 0);
    assert_int_equal(pages_append(pages, (struct bytes){(const uint8_t *)"b", 1}), 0);
    assert_int_equal(pages_read(pages, missing, 0, data, 1, true), -EIO);
    assert_int_equal(pages_append(pages, (struct bytes){(const uint8_t *)"c", 1}), 0);
    assert_int_equal(pages_finish(pages), 0);
    pages_close_all(pages);
    assert_int_equal(pages_read(pages, output, 0, data, sizeof data, true), 0);
    assert_memory_equal(data, "abc", sizeof data);
    pages_free(pages);
    file_unref(missing);
    file_unref(input);
    file_unref(output);
    remove_directory(directory);
}

/* ---- damaged headers ---- */

enum { PAGE = PAGE_SIZE_MIN, PAGES = 3, CONTENT_SIZE = PAGE + 100 };

struct sample {
    struct file_error error;
    char *directory;
    struct pages *pages;
    struct file *file;
    int fd;
    uint8_t content[CONTENT_SIZE];
};

static void write_sample(struct sample *sample, struct page_format format) {
    _cleanup_free_ char *path = NULL;

    *sample = (struct sample){.error.lock = PTHREAD_MUTEX_INITIALIZER,
                              .directory = make_directory_in_memory(),
                              .file = file_new(FILE_KEYS)};
    sample->pages = pages_new(sample->directory, 4, &sample->error);
    sample->file->number = 1;
    for (size_t i = 0; i < CONTENT_SIZE; i++)
        sample->content[i] = (uint8_t)(i % 251);
    assert_int_equal(pages_create(sample->pages, sample->file, format, PAGE), 0);
    assert_int_equal(pages_append(sample->pages, (struct bytes){sample->content, CONTENT_SIZE}), 0);
    assert_int_equal(pages_finish(sample->pages), 0);
    assert_int_equal(sample->file->size, PAGES * PAGE);
    pages_close_all(sample->pages);
    path = file_path(sample->file, sample->directory);
    sample->fd = open(path, O_RDWR | O_CLOEXEC);
}

/* The checks that a scrub makes. Returns the first damaged page, or PAGES. */
static size_t find_damage(const struct sample *sample) {
    uint8_t pages[PAGES][PAGE];
    struct page_format format;
    uint32_t number = 1;

    assert_int_equal(pread(sample->fd, pages, sizeof pages, 0), sizeof pages);
    if (!page_format_from_header(sample->file, pages[0], &format))
        return 0;
    while (number < PAGES && page_is_intact(sample->file, number, pages[number], format))
        number++;
    return number;
}

/* Reads the sample through Berkeley DB. Returns false if that fails and reports the file as
 * damaged. */
static bool reads_through_library(struct sample *sample) {
    uint8_t data[CONTENT_SIZE];
    int r;

    sample->file->damaged = false;
    r = pages_read(sample->pages, sample->file, 0, data, sizeof data, true);
    assert_int_equal(r, sample->file->damaged ? -EIO : 0);
    if (r == 0)
        assert_memory_equal(data, sample->content, sizeof data);
    return r == 0;
}

static void assert_raw_read_succeeds(const struct sample *sample) {
    _cleanup_(raw_pages_deinit) struct raw_pages raw = {0};
    uint8_t data[CONTENT_SIZE];

    assert_int_equal(raw_pages_read(&raw, sample->directory, sample->file, 0, data, sizeof data),
                     sizeof data);
    assert_memory_equal(data, sample->content, sizeof data);
}

/* Damages the byte at `at` in each of several ways, and checks that the damage is detected: it
 * flips each single bit, flips all bits, and clears the byte. */
static void damage_byte(struct sample *sample, off_t at) {
    uint8_t intact;

    assert_int_equal(pread(sample->fd, &intact, 1, at), 1);
    for (unsigned kind = 0; kind < (intact ? 10 : 9); kind++) {
        uint8_t damaged = kind < 9 ? intact ^ (kind < 8 ? 1 << kind : 0xff) : 0;
        bool readable;

        assert_int_equal(pwrite(sample->fd, &damaged, 1, at), 1);
        pages_close_all(sample->pages);
        readable = reads_through_library(sample);
        assert_false(readable && at < PAGE);
        assert_int_equal(find_damage(sample), at / PAGE);
        assert_raw_read_succeeds(sample);
    }
    assert_int_equal(pwrite(sample->fd, &intact, 1, at), 1);
}

static void no_damaged_header_byte_crashes_or_misleads_the_library(void **state) {
    (void)state;
    for (int library_checksum = 0; library_checksum < 2; library_checksum++) {
        const struct page_format format = {PAGE, library_checksum};
        struct sample sample;

        write_sample(&sample, format);
        assert_true(reads_through_library(&sample));
        assert_int_equal(find_damage(&sample), PAGES);
        for (off_t at = 0; at < PAGE + (off_t)page_content_offset(format); at++)
            damage_byte(&sample, at);
        close(sample.fd);
        pages_free(sample.pages);
        file_unref(sample.file);
        remove_directory(sample.directory);
    }
}

static void a_file_that_ends_with_a_batch_of_pages_can_be_opened(void **state) {
    struct file_error error = {.lock = PTHREAD_MUTEX_INITIALIZER};
    const struct page_format format = {.page_size = PAGE};
    char *directory = make_directory_in_memory();
    struct pages *pages = pages_new(directory, 4, &error);
    struct file *file = file_new(FILE_KEYS);
    uint8_t data[PAGE] = {0};

    (void)state;
    for (file->number = 60; file->number < 68; file->number++) {
        assert_int_equal(pages_create(pages, file, format, PAGE), 0);
        for (size_t i = 0; i < file->number; i++)
            assert_int_equal(pages_append(pages, (struct bytes){data, page_content_size(format)}),
                             0);
        assert_int_equal(pages_finish(pages), 0);
        assert_int_equal(pages_read(pages, file, 0, data, 1, true), 0);
    }
    pages_free(pages);
    file_unref(file);
    remove_directory(directory);
}

static int count_opens(const struct system_call *call) {
    opens += strstr(call->name, "open") != NULL;
    return SYSTEM_CALL_IS_MADE;
}

static void read_each_file(struct pages *pages, struct file **files, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct file *file = files[i * 7919 % count];
        uint64_t number;

        assert_int_equal(pages_read(pages, file, 0, (uint8_t *)&number, sizeof number, true), 0);
        assert_int_equal(number, file->number);
    }
}

static void the_pool_grows_to_hold_the_most_open_files_of_a_state(void **fixture) {
    enum { FILES = STATE_OPEN_FILES_MAX };
    static struct file *files[FILES];
    struct file_error error = {.lock = PTHREAD_MUTEX_INITIALIZER};
    struct pages *pages;
    char *directory;

    (void)fixture;
    if (limit_descriptors(RLIM_INFINITY, RLIM_INFINITY) < FILES + 100)
        skip_because("needs a higher limit of open files");
    directory = make_directory_in_memory();
    pages = pages_new(directory, 4, &error);
    for (uint64_t number = 1; number <= FILES; number++) {
        const struct page_format format = {.page_size =
                                               number % 16 ? PAGE_SIZE_MIN : PAGE_SIZE_MAX};
        struct file *file = files[number - 1] = file_new(FILE_VALUES);

        file->number = number;
        assert_int_equal(pages_create(pages, file, format, PAGE_SIZE_MAX), 0);
        assert_int_equal(pages_append(pages, (struct bytes){(uint8_t *)&number, sizeof number}), 0);
        assert_int_equal(pages_finish(pages), 0);
        pages_close_all(pages);
    }
    pages_free(pages);
    pages = pages_new(directory, FILES, &error);
    read_each_file(pages, files, FILES);
    read_each_file(pages, files, FILES); /* those that were closed when the pool grew */
    system_call_hook = count_opens;
    read_each_file(pages, files, FILES);
    system_call_hook = NULL;
    assert_int_equal(opens, 0);
    pages_free(pages);
    for (size_t i = 0; i < FILES; i++)
        file_unref(files[i]);
    remove_directory(directory);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_that_cannot_evict_a_page_reports_the_full_disk),
        cmocka_unit_test(reads_between_the_parts_of_a_record_lose_none_of_them),
        cmocka_unit_test(a_file_that_ends_with_a_batch_of_pages_can_be_opened),
        cmocka_unit_test(the_pool_grows_to_hold_the_most_open_files_of_a_state),
        cmocka_unit_test(no_damaged_header_byte_crashes_or_misleads_the_library),
    };

    return cmocka_run_group_tests_name("state_pages", tests, NULL, NULL);
}
