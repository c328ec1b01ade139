/* The state of an archive at a point, and the points that are refused. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

#include "base/cleanup.h"
#include "fixture.h"

#define REVISION(number) ((struct point){.revision = (number)})
#define SECOND(number) ((struct point){.time = START + (number)})
#define LATEST ((struct point){0})

/* Lists a shared record as "KIND ID NAME", with some fields of a lease. */
static int list_shared(void *stream, const struct snapshot_shared *record,
                       struct failure *failure) {
    const struct bytes rest = shared_key_of(record->name);

    (void)failure;
    fprintf(stream, "%c%" PRIu64 "%.*s", record->name.data[0], shared_lease_of(record->name),
            (int)rest.size, (const char *)rest.data);
    if (record->name.data[0] == SHARED_LEASE) {
        Raftkv__V1__StoredLease *lease =
            raftkv__v1__stored_lease__unpack(NULL, record->data.size, record->data.data);

        assert_true(lease->chosen);
        fprintf(stream, ":%" PRIu64 ":%" PRIu64, lease->keys, lease->bytes);
        raftkv__v1__stored_lease__free_unpacked(lease, NULL);
    }
    fputc(' ', stream);
    return 0;
}

/* Replays the archive up to `point`. Returns the shared records followed by "KEY=VALUE " for each
 * key, or the message of the failure. */
static char *replay(struct fixture *f, struct point point, struct archive_point *ret) {
    _cleanup_close_ int fd = memfd_create("backup", MFD_CLOEXEC);
    _cleanup_(backup_keys_deinit) struct backup_keys keys = {
        .fd = fd, .context = &f->context, .shared = list_shared};
    const struct snapshot_record *item;
    char *text;
    size_t size;

    if (archive_replay(f->directory, point, fd, &f->context, ret, &f->failure) != 0)
        return xstrdup(f->failure.message);
    keys.data = open_memstream(&text, &size);
    assert_int_equal(backup_keys_verify(&keys, NULL), 0);
    assert_int_equal(keys.summary.header.snapshot.index, ret->position.revision);
    while (backup_keys_next(&keys, &item, NULL) == 0)
        fprintf(keys.data, "%.*s=%.*s ", (int)item->key_size, (const char *)item->key,
                (int)item->record.value_size, (const char *)item->record.value);
    fclose(keys.data);
    return text;
}

#define assert_replay(f, point, expected)                                        \
    do {                                                                         \
        _cleanup_free_ char *got = replay(f, point, &(struct archive_point){0}); \
        assert_string_equal(got, expected);                                      \
    } while (0)

static uint64_t count_faults(struct fixture *f) {
    struct archive_totals totals;

    count_files(f);
    assert_int_equal(archive_check(&f->archive, &f->context, &totals, &f->failure), 0);
    return totals.faults;
}

static void remove_file(struct fixture *f, enum archive_kind kind, uint64_t revision) {
    const struct archive_file file = find_file(f, kind, revision);

    assert_int_equal(archive_remove(&f->archive, &file, NULL), 0);
}

/* ---- the state ---- */

enum { KEYS = 26, REVISIONS = 300 };

static void describe_model(const uint64_t *written, char *text) {
    *text = '\0';
    for (int key = 0; key < KEYS; key++)
        if (written[key] > 0)
            text += sprintf(text, "%c=%" PRIu64 " ", 'a' + key, written[key]);
}

/* Puts some keys, and deletes one key or a range. The delete does not affect the puts of the same
 * revision. */
static void write_revision(struct fixture *f, struct archive_position at, uint64_t *written,
                           unsigned *seed) {
    const uint8_t first = (uint8_t)('a' + rand_r(seed) % KEYS);
    const uint8_t end = (uint8_t)(first + 1 + rand_r(seed) % KEYS);
    _cleanup_free_ char *value = xasprintf("%" PRIu64, at.revision);

    for (uint8_t key = 'a'; key != 'a' + KEYS; key++) {
        if (rand_r(seed) % 12 != 0)
            continue;
        add(f, change_of(KIND(PUT), at, (struct bytes){&key, 1}, TEXT(value)));
        written[key - 'a'] = at.revision;
    }
    if (rand_r(seed) % 2 == 0) {
        add(f, change_of(KIND(DELETE_RANGE), at, (struct bytes){&first, first > 'a'},
                         (struct bytes){&end, end <= 'z'}));
        for (int key = first - 'a'; key < end - 'a' && key < KEYS; key++)
            written[key] = written[key] == at.revision ? at.revision : 0;
    } else if (written[first - 'a'] != at.revision) {
        add(f, change_of(KIND(DELETE), at, (struct bytes){&first, 1}, TEXT("")));
        written[first - 'a'] = 0;
    }
}

static void every_revision_and_second_equals_a_model(void **state) {
    static char expected[REVISIONS + 1][KEYS * 8];
    uint64_t written[KEYS] = {['k' - 'a'] = 1};
    struct fixture *f = *state;
    unsigned seed = 1;

    write_base(f, AT(1, 0));
    describe_model(written, expected[1]);
    for (uint64_t revision = 2; revision <= REVISIONS; revision++) {
        write_revision(f, AT(revision, revision / 3), written, &seed);
        describe_model(written, expected[revision]);
        if (revision % 10 == 0)
            commit(f, AT(revision, revision / 3));
    }
    assert_int_equal(archive_combine(&f->archive, 0, NULL), 0);
    for (uint64_t revision = 1; revision <= REVISIONS; revision++)
        assert_replay(f, REVISION(revision), expected[revision]);
    for (int64_t second = 1; second <= REVISIONS / 3; second++)
        assert_replay(f, SECOND(second), expected[3 * second - 1]);
    assert_replay(f, LATEST, expected[REVISIONS]);
    f->context.prefix = TEXT("~");
    assert_replay(f, LATEST, "");
}

static void add_record(struct fixture *f, Raftkv__V1__ChangeKind kind, uint64_t revision,
                       enum shared_kind record, uint64_t id, const char *name) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    add(f,
        change_of(kind, AT(revision, 1), shared_name(record, id, TEXT(name), &memory), TEXT("")));
}

static void write_base_with_records(struct fixture *f) {
    static const uint8_t delete_of_b[] = {0x08, 5, 0x12, 3, 0x0a, 1, 'b'}; /* at revision 5 */
    const Raftkv__V1__StoredLease lease = RAFTKV__V1__STORED_LEASE__INIT;
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    begin_base(f, AT(5, 0));
    for (const char *key = "abc"; *key; key++) {
        const struct snapshot_record record = {
            (const uint8_t *)key, 1, {3, 3, 1, 2, (const uint8_t *)"old", 3}, 0};

        assert_int_equal(backup_builder_add_key(f->builder, &record, NULL), 0);
    }
    assert_int_equal(backup_builder_add_lease(f->builder, 2, &lease, NULL), 0);
    for (const char *kind = "ADPU"; *kind; kind++)
        assert_int_equal(
            backup_builder_add_shared(f->builder, shared_name(*kind, 0, TEXT("ann"), &memory),
                                      (struct bytes){delete_of_b, sizeof delete_of_b}, NULL),
            0);
    end_base(f);
}

static void leases_users_and_unfinished_deletes_are_carried_over(void **state) {
    struct fixture *f = *state;
    Raftkv__V1__Change move = change_of(KIND(PUT), AT(7, 1), TEXT("a"), TEXT("longer"));

    write_base_with_records(f);
    add_record(f, KIND(SET_RECORD), 4, SHARED_ROLE, 0, "before the base");
    add_record(f, KIND(SET_RECORD), 6, SHARED_LEASE, 6, "");
    move.lease = 6;
    add(f, move);
    add(f, change_of(KIND(DELETE), AT(8, 1), TEXT("c"), TEXT("")));
    add_record(f, KIND(REMOVE_RECORD), 8, SHARED_LEASE, 2, "");
    add_record(f, KIND(REMOVE_RECORD), 9, SHARED_USER, 0, "ann");
    add_record(f, KIND(SET_RECORD), 9, SHARED_ROLE, 0, "app");
    commit(f, AT(9, 1));

    assert_replay(f, REVISION(5), "C0 K2a K2c L2:2:8 U0ann a=old c=old ");
    assert_replay(f, REVISION(7), "C0 K2c K6a L2:1:4 L6:1:7 U0ann a=longer c=old ");
    assert_replay(f, REVISION(9), "C0 K6a L6:1:7 R0app a=longer ");
    assert_int_equal(f->warnings.size, 0);
}

static void a_time_in_an_idle_period_has_the_last_change_before_it(void **state) {
    struct fixture *f = *state;
    struct archive_point found;

    write_base(f, AT(1, 0));
    write_files(f, 2, 2);
    for (uint64_t second = 3; second < 500; second++)
        commit(f, AT(4, second));
    assert_replay(f, SECOND(400), "k=2 ");
    write_files(f, 500, 500);
    assert_replay(f, SECOND(501), "k=500 ");
    free(replay(f, SECOND(500), &found));
    assert_int_equal(archive_position_compare(found.position, AT(2, 500)), 0);
    free(replay(f, REVISION(300), &found));
    assert_int_equal(archive_position_compare(found.position, AT(300, 2)), 0);
    assert_int_equal(archive_position_compare(found.newest, AT(500, 501)), 0);
}

/* ---- damage ---- */

static void write_two_bases(struct fixture *f) {
    write_base(f, AT(1, 0));
    write_files(f, 2, 9);
    write_base(f, AT(7, 8));
}

static void an_older_base_replaces_a_damaged_one(void **state) {
    struct fixture *f = *state;

    write_two_bases(f);
    assert_int_equal(count_faults(f), 0);
    flip_byte(f, find_file(f, ARCHIVE_BASE, 7), 40);
    assert_replay(f, REVISION(8), "k=8 ");
    assert_true(has_warned(f, "Z-7.base is damaged"));
    flip_byte(f, find_file(f, ARCHIVE_BASE, 1), 40);
    free(replay(f, LATEST, &(struct archive_point){0}));
    assert_non_null(strstr(f->failure.message, "has no base that can be read"));
}

static void a_point_behind_a_missing_file_is_refused_with_points_that_work(void **state) {
    struct fixture *f = *state;

    write_two_bases(f);
    remove_file(f, ARCHIVE_CHANGES, 5);
    flip_byte(f, find_file(f, ARCHIVE_CHANGES, 4), 60);
    assert_replay(f, REVISION(6),
                  "Revision 6 cannot be restored: a file is missing or damaged. The nearest points "
                  "that work are revision 3 (2026-03-01 00:00:04 UTC) and revision 7 (2026-03-01 "
                  "00:00:09 UTC).");
    assert_replay(f, REVISION(3), "k=3 ");
    assert_replay(f, SECOND(4), "k=3 ");
    assert_replay(f, REVISION(7), "k=7 ");
    assert_replay(f, SECOND(9), "k=8 ");
    assert_replay(f, LATEST, "k=9 ");
    assert_int_equal(count_faults(f), 2);
    assert_true(has_warned(f, "The changes after revision 3 through 5 of cluster"));
}

static void a_damaged_end_is_not_silently_left_out(void **state) {
    struct fixture *f = *state;

    write_two_bases(f);
    flip_byte(f, find_file(f, ARCHIVE_CHANGES, 9), 60);
    assert_replay(f, LATEST,
                  "The end of the archive cannot be restored: a file is missing or damaged. The "
                  "nearest point that works is revision 8 (2026-03-01 00:00:09 UTC).");
    assert_int_equal(count_faults(f), 1);
}

static void the_end_of_a_cluster_is_found_despite_damage_and_a_later_cluster(void **state) {
    struct fixture *f = *state;
    _cleanup_close_ int fd = memfd_create("backup", MFD_CLOEXEC);
    struct archive_point end;

    write_two_bases(f);
    flip_byte(f, find_file(f, ARCHIVE_CHANGES, 9), 60);
    start_timeline(f, CLUSTER + 1, AT(8, 100));
    write_base(f, AT(8, 100));
    assert_int_equal(archive_replay_end(f->directory, CLUSTER, fd, &f->context, &end, &f->failure),
                     0);
    assert_true(end.cluster_id == CLUSTER && end.clusters.count == 2);
    assert_true(end.position.revision == 8 && end.last_revision == 9);
}

static void small_files_replace_a_damaged_combined_one(void **state) {
    struct fixture *f = *state;

    write_base(f, AT(1, 0));
    write_files(f, 2, 60);
    assert_int_equal(archive_combine(&f->archive, 0, NULL), 0);
    flip_byte(f, find_file(f, ARCHIVE_CHANGES, 58), 69); /* the value of revision 2 */
    assert_replay(f, REVISION(2), "k=2 ");
    assert_true(has_warned(f, "Z-58.changes is damaged: its checksum is wrong."));
}

static void combine_and_remove(void *data, const char *phase, uint64_t done, uint64_t total) {
    struct fixture *f = data;

    (void)phase, (void)done, (void)total;
    for (int i = 0; i < 2; i++)
        assert_int_equal(
            archive_combine(&f->archive, (uint64_t)time(NULL) + ARCHIVE_COPY_SEC + 1, NULL), 0);
}

static void files_may_be_combined_and_removed_while_they_are_read(void **state) {
    struct fixture *f = *state;
    _cleanup_(archive_deinit) struct archive listed = ARCHIVE_NULL;
    struct archive_totals totals;

    write_base(f, AT(1, 0));
    write_files(f, 2, 70);
    assert_int_equal(archive_open(&listed, f->directory, NULL), 0);
    f->context.progress = combine_and_remove;
    assert_replay(f, LATEST, "k=70 ");
    assert_int_equal(archive_check(&listed, &f->context, &totals, &f->failure), 0);
    assert_int_equal(totals.faults + f->warnings.size, 0);
    assert_int_equal(totals.files, 1 + 1 + 12);
}

/* ---- timelines ---- */

static void a_point_outside_the_spans_is_refused(void **state) {
    struct fixture *f = *state;

    write_files(f, 2, 5);
    write_base(f, AT(3, 4));
    assert_int_equal(archive_write_gap(&f->archive, CLUSTER, TIMELINE, AT(5, 6), "Lost.", NULL), 0);
    start_timeline(f, CLUSTER, AT(20, 20));
    write_files(f, 21, 22);
    assert_int_equal(count_faults(f), 1);
    write_base(f, AT(20, 20));
    assert_int_equal(count_faults(f), 0);
    assert_replay(f, SECOND(20),
                  "The time 2026-03-01 00:00:20 UTC cannot be restored: it is in a gap. The "
                  "nearest points that work are revision 5 (2026-03-01 00:00:06 UTC) and revision "
                  "20 (2026-03-01 00:00:21 UTC).");
    assert_replay(f, REVISION(2),
                  "Revision 2 cannot be restored: the archive begins after it. The nearest point "
                  "that works is revision 3 (2026-03-01 00:00:05 UTC).");
    assert_replay(f, SECOND(24),
                  "The time 2026-03-01 00:00:24 UTC cannot be restored: the archive ends before "
                  "it. The nearest point that works is revision 22 (2026-03-01 00:00:23 UTC).");
}

static void a_revision_of_two_timelines_is_ambiguous_even_if_one_is_damaged(void **state) {
    struct fixture *f = *state;

    write_base(f, AT(1, 0));
    write_files(f, 2, 5);
    start_timeline(f, CLUSTER, AT(3, 100));
    write_base(f, AT(3, 100));
    add(f, change_of(KIND(PUT), AT(4, 101), TEXT("k"), TEXT("rolled back")));
    commit(f, AT(4, 102));
    assert_replay(f, LATEST, "k=rolled back ");
    assert_replay(f, SECOND(102), "k=rolled back ");
    assert_replay(f, SECOND(5), "k=4 ");
    assert_replay(f, REVISION(5), "k=5 ");
    remove_file(f, ARCHIVE_CHANGES, 2);
    assert_replay(f, REVISION(4),
                  "Revision 4 is ambiguous, because the archive has it twice: in the files "
                  "8-00000000000000c1-* and 7-00000000000000c1-*. Name a time instead, or use a "
                  "directory with only one of these sets.");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_ARCHIVE(every_revision_and_second_equals_a_model),
        WITH_ARCHIVE(leases_users_and_unfinished_deletes_are_carried_over),
        WITH_ARCHIVE(a_time_in_an_idle_period_has_the_last_change_before_it),
        WITH_ARCHIVE(an_older_base_replaces_a_damaged_one),
        WITH_ARCHIVE(a_point_behind_a_missing_file_is_refused_with_points_that_work),
        WITH_ARCHIVE(a_damaged_end_is_not_silently_left_out),
        WITH_ARCHIVE(the_end_of_a_cluster_is_found_despite_damage_and_a_later_cluster),
        WITH_ARCHIVE(small_files_replace_a_damaged_combined_one),
        WITH_ARCHIVE(files_may_be_combined_and_removed_while_they_are_read),
        WITH_ARCHIVE(a_point_outside_the_spans_is_refused),
        WITH_ARCHIVE(a_revision_of_two_timelines_is_ambiguous_even_if_one_is_damaged),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
