/* Names, writing, verifying and combining the files of an archive. */
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <time.h>

#include "base/cleanup.h"
#include "fixture.h"

static void only_the_exact_spelling_of_a_name_counts(void **state) {
    static const char name[] = "7-00000000000000c1-20260301T000000Z-1-20260301T000102Z-30.changes";
    static const char *const others[] = {
        ".7-00000000000000c1-20260301T000000Z-1.base.Xa3kQ1",
        "7-00000000000000c1-20260301T000000Z-1.base.partial",
        "7-00000000000000c1-20260301T000000Z-01.base",
        "7-00000000000000c1-20260231T000000Z-1.base",
        "0-00000000000000c1-20260301T000000Z-1.base",
        "7-c1-20260301T000000Z-1.gap",
        "7-00000000000000c1-20260301T000000Z-1.changes",
        "7-00000000000000c1-20260301T000000Z-2-20260301T000000Z-1.changes",
        "7-00000000000000c1-20260301T000001Z-1-20260301T000000Z-2.changes",
        "7-00000000000000c1-20260301T000000Z-9223372036854775807.base",
        "",
    };
    struct archive_file file;

    (void)state;
    assert_true(archive_name_parse(name, &file));
    assert_true(file.kind == ARCHIVE_CHANGES && file.timeline == 7 && file.cluster_id == CLUSTER);
    assert_int_equal(archive_position_compare(file.after, AT(1, 0)), 0);
    assert_int_equal(archive_position_compare(file.through, AT(30, 62)), 0);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(archive_name_parse(others[i], &file));
}

static void every_changed_byte_and_every_cut_is_found(void **state) {
    struct fixture *f = *state;
    struct archive_file file;
    _cleanup_close_ int fd = -1;
    uint64_t size;

    write_files(f, 2, 2);
    file = find_file(f, ARCHIVE_CHANGES, 2);
    assert_int_equal(archive_verify_file(&f->archive, &file, NULL), 0);
    assert_int_equal(file.last_change, 2);
    size = file.size;
    for (uint64_t i = 0; i < size; i++) {
        flip_byte(f, file, i);
        assert_int_equal(archive_verify_file(&f->archive, &file, NULL), ERROR_INVALID_ARGUMENT);
        assert_int_equal(file.health, ARCHIVE_DAMAGED);
        flip_byte(f, file, i);
    }
    fd = openat(f->archive.fd, archive_name_of(&file).text, O_WRONLY);
    for (uint64_t i = size + 2; i-- > 0;) {
        assert_int_equal(ftruncate(fd, (off_t)i), 0);
        assert_int_equal(archive_verify_file(&f->archive, &file, NULL) == 0, i == size);
    }
}

static void a_file_under_another_name_is_damaged(void **state) {
    struct fixture *f = *state;
    const int directory = f->archive.fd;

    write_base(f, AT(1, 0));
    write_files(f, 2, 2);
    for (size_t i = 0, count = count_files(f); i < count; i++) {
        struct archive_file file = f->archive.files[i], other = file;

        other.through.revision++;
        if (file.kind == ARCHIVE_BASE)
            other.after = other.through;
        assert_int_equal(renameat(directory, archive_name_of(&file).text, directory,
                                  archive_name_of(&other).text),
                         0);
        assert_int_equal(archive_verify_file(&f->archive, &other, &f->failure),
                         ERROR_INVALID_ARGUMENT);
        assert_non_null(strstr(f->failure.message, "does not match its name"));
    }
}

static void each_idle_second_takes_one_file(void **state) {
    struct fixture *f = *state;
    size_t before;

    write_files(f, 2, 2);
    before = count_files(f);
    for (uint64_t second = 10; second < 20; second++) {
        commit(f, AT(2, second));
        commit(f, AT(2, second));
        assert_int_equal(archive_writer_position(f->writer).time, START + second);
    }
    assert_int_equal(count_files(f), before + 10);
}

static void the_writer_stores_nothing_that_the_reader_refuses(void **state) {
    struct fixture *f = *state;
    Raftkv__V1__Change old = change_of(KIND(PUT), AT(1, 1), TEXT("k"), TEXT(""));
    Raftkv__V1__Change keyless = change_of(KIND(PUT), AT(2, 1), TEXT(""), TEXT(""));
    struct archive_file file;

    assert_int_equal(archive_writer_add(f->writer, &old, NULL), ERROR_INVALID_ARGUMENT);
    assert_int_equal(archive_writer_add(f->writer, &keyless, NULL), ERROR_INVALID_ARGUMENT);
    add(f, change_of(KIND(PUT), AT(2, 9), TEXT("a"), TEXT("")));
    add(f, change_of(KIND(PUT), AT(2, 10), TEXT("b"), TEXT("")));
    add(f, change_of(KIND(PUT), AT(3, 5), TEXT("a"), TEXT("")));
    commit(f, AT(4, 6));
    file = find_file(f, ARCHIVE_CHANGES, 4);
    assert_int_equal(file.through.time, START + 9);
    assert_int_equal(archive_verify_file(&f->archive, &file, NULL), 0);
}

static size_t count_entries(const struct fixture *f) {
    _cleanup_closedir_ DIR *directory = opendir(f->directory);
    size_t count = 0;

    while (directory && readdir(directory))
        count++;
    return count - 2;
}

static void a_write_that_fails_at_any_byte_leaves_nothing_and_can_be_repeated(void **state) {
    struct fixture *f = *state;
    struct rlimit before;
    int r = ERROR_NO_SPACE;

    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    for (rlim_t size = 0; r != 0; size++) {
        assert_int_equal(r, ERROR_NO_SPACE);
        assert_int_equal(count_entries(f), 0);
        assert_int_equal(archive_writer_position(f->writer).revision, 1);
        add(f, change_of(KIND(PUT), AT(2, 2), TEXT("k"), TEXT("v")));
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){size, before.rlim_max});
        r = archive_writer_commit(f->writer, AT(2, 3), NULL);
        setrlimit(RLIMIT_FSIZE, &before);
    }
    assert_int_equal(count_files(f), 1);
    assert_int_equal(archive_verify_file(&f->archive, &f->archive.files[0], NULL), 0);
}

static int combine(struct fixture *f, uint64_t seconds_later) {
    return archive_combine(&f->archive, (uint64_t)time(NULL) + seconds_later, &f->failure);
}

static void assert_one_span(struct fixture *f, uint64_t last) {
    _cleanup_free_ struct archive_span *spans = NULL;
    struct archive_totals totals;
    size_t count = count_files(f);

    assert_int_equal(archive_check(&f->archive, &f->context, &totals, &f->failure), 0);
    assert_int_equal(totals.faults, 0);
    spans = archive_spans(&f->archive, &count);
    assert_int_equal(count, 1);
    assert_int_equal(spans[0].last.revision, last);
}

static void files_from_a_clock_that_was_ahead_do_not_wait_for_their_date(void **state) {
    struct fixture *f = *state;

    write_base(f, AT(1, 0));
    write_files(f, 2, 129);
    assert_int_equal(combine(f, 0), 0);
    assert_int_equal(archive_combine(&f->archive, 60, &f->failure), 0); /* the clock is in 1970 */
    assert_int_equal(count_files(f), 1 + 128 + 2);
    assert_int_equal(combine(f, -(uint64_t)(2 * ARCHIVE_COPY_SEC)), 0);
    assert_int_equal(count_files(f), 1 + 2 + 11);
    assert_one_span(f, 129);
}

static void past_minutes_hours_and_days_become_one_file_each(void **state) {
    struct fixture *f = *state;

    write_base(f, AT(1, 0));
    write_files(f, 2, 129);
    assert_int_equal(combine(f, 0), 0);
    assert_int_equal(combine(f, ARCHIVE_COPY_SEC - 300), 0);
    assert_int_equal(count_files(f), 1 + 128 + 2);
    assert_one_span(f, 129);
    assert_int_equal(combine(f, ARCHIVE_COPY_SEC + 1), 0);
    assert_int_equal(count_files(f), 1 + 2 + 11);
    write_files(f, 3700, 3700);
    write_files(f, 90000, 90000);
    assert_int_equal(combine(f, 0), 0);
    assert_int_equal(combine(f, ARCHIVE_COPY_SEC + 1), 0);
    assert_int_equal(count_files(f), 1 + 1 + 1);
    assert_one_span(f, 90000);
}

static void a_damaged_file_is_neither_combined_nor_trusted_to_replace_others(void **state) {
    struct fixture *f = *state;

    write_files(f, 2, 60);
    flip_byte(f, find_file(f, ARCHIVE_CHANGES, 30), 60);
    assert_int_equal(combine(f, 0), ERROR_INVALID_ARGUMENT);
    assert_int_equal(count_entries(f), 59);
    assert_int_equal(combine(f, 0), 0);
    assert_int_equal(count_entries(f), 59 + 2);

    flip_byte(f, find_file(f, ARCHIVE_CHANGES, 29), 60);
    assert_int_equal(combine(f, ARCHIVE_COPY_SEC + 1), ERROR_INVALID_ARGUMENT);
    assert_int_equal(count_entries(f), 59 + 2);
    assert_int_equal(combine(f, 0), 0);
    assert_int_equal(combine(f, ARCHIVE_COPY_SEC + 1), 0);
    assert_int_equal(count_entries(f), 3 + 2);
}

static uint64_t last_second(struct fixture *f) {
    _cleanup_free_ struct archive_span *spans = NULL;
    struct archive_totals totals;
    size_t count;

    assert_int_equal(archive_list(&f->archive, NULL), 0);
    assert_int_equal(archive_check(&f->archive, &f->context, &totals, NULL), 0);
    assert_int_equal(totals.faults, 0);
    spans = archive_spans(&f->archive, &count);
    assert_int_equal(count, 1);
    return spans->last.time - START;
}

static void idle_time_counts_only_if_it_is_intact_and_continues_the_archive(void **state) {
    struct fixture *f = *state;
    _cleanup_close_ int fd = -1;
    struct archive_file last;
    char byte;

    write_base(f, AT(1, 0));
    write_files(f, 2, 2);
    assert_false(archive_writer_note_idle(f->writer, AT(3, 9)));
    assert_false(archive_writer_note_idle(f->writer, AT(2, 3 + ARCHIVE_IDLE_SEC)));
    assert_true(archive_writer_note_idle(f->writer, AT(2, 9)));
    assert_int_equal(last_second(f), 9);
    fd = openat(f->archive.fd, ARCHIVE_IDLE, O_RDWR);
    for (off_t i = 0; pread(fd, &byte, 1, i) == 1; i++) {
        assert_int_equal(pwrite(fd, &(char){(char)(byte ^ 1)}, 1, i), 1);
        assert_int_equal(last_second(f), 3);
        assert_int_equal(pwrite(fd, &byte, 1, i), 1);
    }
    commit(f, AT(5, 7));
    assert_int_equal(last_second(f), 7);

    /* A copy may have got the idle time, but not the file before it. */
    assert_true(archive_writer_note_idle(f->writer, AT(5, 20)));
    last = find_file(f, ARCHIVE_CHANGES, 5);
    last.after = AT(2, 3);
    last.through = AT(5, 7);
    assert_int_equal(archive_remove(&f->archive, &last, NULL), 0);
    assert_int_equal(last_second(f), 3);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_exact_spelling_of_a_name_counts),
        WITH_ARCHIVE(every_changed_byte_and_every_cut_is_found),
        WITH_ARCHIVE(a_file_under_another_name_is_damaged),
        WITH_ARCHIVE(each_idle_second_takes_one_file),
        WITH_ARCHIVE(idle_time_counts_only_if_it_is_intact_and_continues_the_archive),
        WITH_ARCHIVE(the_writer_stores_nothing_that_the_reader_refuses),
        WITH_ARCHIVE(a_write_that_fails_at_any_byte_leaves_nothing_and_can_be_repeated),
        WITH_ARCHIVE(past_minutes_hours_and_days_become_one_file_each),
        WITH_ARCHIVE(files_from_a_clock_that_was_ahead_do_not_wait_for_their_date),
        WITH_ARCHIVE(a_damaged_file_is_neither_combined_nor_trusted_to_replace_others),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
