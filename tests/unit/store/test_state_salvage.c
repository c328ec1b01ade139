/* Tests what a salvage reads from a damaged state or log. It must never return an outdated version,
 * and everything that is lost must lie in a reported gap. */
#include "tests/support/store/state_fixture.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/limits.h"
#include "store/log/log_salvage.h"
#include "store/lsm/merge/step.h"
#include "store/state/damaged.h"
#include "store/state/history.h"

enum { KEYS = 3000, PAGE = 512, FILE_SIZE = 8192, LARGE = 64, KEYS_OF_A_PAGE_MAX = 100 };

/* The modify revision of each key; 0: it does not exist. */
static uint64_t revisions[KEYS];

static int setup(void **fixture) {
    *fixture = make_directory_in_memory();
    memset(revisions, 0, sizeof revisions);
    step_writes_format_5 = false;
    return 0;
}

static struct bytes key_of(size_t number, char text[static 16]) {
    return (struct bytes){(const uint8_t *)text, (size_t)snprintf(text, 16, "key/%04zu", number)};
}

/* Writes or deletes every step-th key, and flushes that as a run. */
static void add_run(struct state *state, size_t step, bool deletes) {
    uint64_t index, term;

    state_applied(state, &index, &term);
    assert_int_equal(state_begin(state), 0);
    for (size_t i = 0; i < KEYS; i += step) {
        uint8_t value[LARGE];
        struct state_record record = {1, ++index, 1, 0, value, i % 50 == 0 ? LARGE : 4};
        char text[16];
        struct bytes key = key_of(i, text);

        memset(value, (int)index, sizeof value);
        revisions[i] = deletes && i % 2 ? 0 : index;
        assert_int_equal(revisions[i] ? state_put(state, key.data, key.size, &record)
                                      : state_delete(state, key.data, key.size, index),
                         0);
    }
    assert_int_equal(state_commit(state, index, 1), 0);
    assert_int_equal(state_flush(state), 0);
}

static void make_state(const char *directory, bool keeps_history) {
    struct state *state = open_state_with(&(struct state_options){
        .directory = directory, .file_size = FILE_SIZE, .merges_later = true});

    add_run(state, 1, false);
    if (!keeps_history)
        assert_int_equal(state_set_floor(state, UINT32_MAX), 0);
    add_run(state, 14, false);
    add_run(state, 301, true);
    state_close(state);
}

struct found {
    bool named[KEYS]; /* reported as saved, or as lacking its value */
    size_t saved;
};

static int check_key(void *data, struct bytes key, const struct state_record *record,
                     enum certainty certainty) {
    struct found *found = data;
    size_t number = 0;

    for (size_t i = 4; i < key.size; i++)
        number = 10 * number + key.data[i] - '0';
    if (certainty == RECORD_DOUBTFUL)
        return 0;
    assert_int_equal(record->modify_revision, revisions[number]);
    found->named[number] = true;
    if (certainty == RECORD_CURRENT) {
        assert_int_equal(record->value[record->value_size - 1], (uint8_t)revisions[number]);
        found->saved++;
    }
    return 0;
}

static bool is_in_gap(const struct gaps *gaps, size_t number) {
    char text[16];
    struct bytes key = key_of(number, text);

    for (const struct gap *gap = gaps->items; gap && gap < gaps->items + gaps->count; gap++)
        if (bytes_compare(key, buffer_bytes(&gap->low.key)) >= !gap->low.included &&
            bytes_compare(key, buffer_bytes(&gap->high.key)) <= 0)
            return true;
    return false;
}

/* Salvages the state, and returns how many keys are lost. */
static size_t salvage(const char *directory) {
    struct damaged_state *damaged;
    struct found found = {0};
    struct gaps gaps = {0};
    size_t total;

    assert_int_equal(damaged_state_open(&damaged, directory, &gaps, NULL), 0);
    assert_int_equal(damaged_state_walk(damaged, false, check_key, &found), 0);
    for (size_t i = 0; i < KEYS; i++)
        assert_true(revisions[i] == 0 || found.named[i] || is_in_gap(&gaps, i));
    total = damaged_state_total(damaged, false);
    damaged_state_close(damaged);
    gaps_deinit(&gaps);
    return total - found.saved;
}

static void flip(const char *path, off_t offset) {
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    uint8_t byte;

    assert_int_equal(pread(fd, &byte, 1, offset), 1);
    overwrite(path, offset, &(uint8_t){byte ^ 1}, 1);
}

/* Damages each page in turn. Returns the largest loss. */
static size_t damage_pages(const char *directory, const char *suffix) {
    _cleanup_free_ char *pattern = xasprintf("%s/state-1/*%s", directory, suffix);
    size_t worst = 0;
    glob_t files;

    assert_int_equal(glob(pattern, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        _cleanup_close_ int fd = open(files.gl_pathv[i], O_RDONLY | O_CLOEXEC);

        for (off_t at = 100; at < lseek(fd, 0, SEEK_END); at += PAGE) {
            size_t lost;

            flip(files.gl_pathv[i], at);
            lost = salvage(directory);
            flip(files.gl_pathv[i], at);
            assert_true(at > PAGE || lost == 0);
            worst = MAX(worst, lost);
        }
    }
    globfree(&files);
    return worst;
}

static bool has_library_checksum(const char *directory) {
    enum { FLAGS_AT = 26 };
    _cleanup_free_ char *path = find_file(directory, "state-1/*.keys");
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    uint8_t flags;

    assert_int_equal(pread(fd, &flags, 1, FLAGS_AT), 1);
    return flags != 0;
}

/* The test includes pages that hold an index, and pages that belong to a small run that spans all
 * keys. */
static void a_damaged_page_costs_only_its_own_keys(void **fixture) {
    make_state(*fixture, true);
    assert_false(has_library_checksum(*fixture));
    assert_int_equal(salvage(*fixture), 0);
    assert_in_range(damage_pages(*fixture, ".keys"), 1, KEYS_OF_A_PAGE_MAX);
    assert_in_range(damage_pages(*fixture, ".values"), 1, PAGE / LARGE + 1);
}

static void format_5_has_the_library_checksum_and_is_salvaged_too(void **fixture) {
    step_writes_format_5 = true;
    make_state(*fixture, true);
    assert_true(has_library_checksum(*fixture));
    assert_int_equal(salvage(*fixture), 0);
    assert_in_range(damage_pages(*fixture, ".values"), 1, PAGE / LARGE + 1);
}

static void shortened_keys_in_the_manifest_cause_no_gap_when_an_index_is_lost(void **fixture) {
    const struct state_record record = {1, 1, 1, 0, (const uint8_t *)"v", 1};
    struct state *state = open_state_with(&(struct state_options){
        .directory = *fixture, .file_size = FILE_SIZE, .merges_later = true});
    _cleanup_free_ char *path = NULL;
    struct damaged_state *damaged;
    struct gaps gaps = {0};
    uint8_t key[210] = {0};

    /* The rows end on the first page of content, and the root block on the second. */
    assert_int_equal(state_begin(state), 0);
    for (key[0] = 1; key[0] <= 2; key[0]++)
        assert_int_equal(state_put(state, key, sizeof key, &record), 0);
    assert_int_equal(state_commit(state, 1, 1), 0);
    state_close(state);
    path = find_file(*fixture, "state-1/*.keys");
    flip(path, 2 * PAGE + 100);
    assert_int_equal(damaged_state_open(&damaged, *fixture, &gaps, NULL), 0);
    assert_true(damaged_state_is_whole(damaged));
    damaged_state_close(damaged);
    gaps_deinit(&gaps);
}

static void without_history_older_versions_in_a_gap_are_doubtful(void **fixture) {
    _cleanup_free_ char *newest = NULL;

    make_state(*fixture, false);
    newest = find_file(*fixture, "state-1/*.keys");
    assert_int_equal(unlink(newest), 0);
    assert_in_range(salvage(*fixture), KEYS / 2, KEYS - 100);
}

static void damaged_history_proves_nothing(void **fixture) {
    _cleanup_free_ char *keys = NULL, *history = NULL;

    make_state(*fixture, true);
    keys = find_file(*fixture, "state-1/*.keys");
    history = find_file(*fixture, "state-1/*.history");
    assert_int_equal(unlink(keys), 0);
    assert_int_equal(salvage(*fixture), 5);
    assert_int_equal(unlink(history), 0);
    assert_true(salvage(*fixture) > KEYS / 2);
}

/* ---- the log ---- */

/* Appends `count` entries as one record. Returns the offset of the record's last byte. */
static off_t append(struct log_store *log, uint64_t first, size_t count, uint64_t term) {
    const struct log_entry entry = {
        .term = term, .type = ENTRY_COMMAND, .data = (const uint8_t *)"data", .size = 4};
    const struct log_entry entries[] = {entry, entry, entry, entry};

    assert_int_equal(log_store_append(log, first, entries, count), 0);
    assert_int_equal(log_store_flush(log), 0);
    return log_store_durable_end(log).offset - 1;
}

static void expect_entries(const char *directory, uint64_t after, uint64_t term, size_t count) {
    struct log_salvage found = log_salvage_read(directory, 7, after, term);

    assert_int_equal(found.count, count);
    assert_int_equal(found.last_index, 6);
    log_salvage_deinit(&found);
}

static void entries_of_two_leaders_are_not_mixed_across_a_lost_record(void **fixture) {
    const struct log_store_options options = {
        .directory = *fixture, .member_id = 7, .incarnation = 1, .file_size = 16384};
    _cleanup_free_ char *path = xasprintf("%s/log.0000000001", (char *)*fixture);
    struct log_recovery recovery;
    struct log_store *log;
    off_t replacing;

    assert_int_equal(log_store_open(&log, &options, &recovery, NULL), 0);
    append(log, 1, 4, 1);
    replacing = append(log, 3, 2, 2);
    append(log, 5, 2, 2);
    log_recovery_deinit(&recovery);
    log_store_close(log);
    expect_entries(*fixture, 0, 0, 6);
    expect_entries(*fixture, 3, 2, 3);
    flip(path, replacing);
    expect_entries(*fixture, 0, 0, 4);
    expect_entries(*fixture, 3, 2, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_damaged_page_costs_only_its_own_keys, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(format_5_has_the_library_checksum_and_is_salvaged_too,
                                        setup, directory_teardown),
        cmocka_unit_test_setup_teardown(
            shortened_keys_in_the_manifest_cause_no_gap_when_an_index_is_lost, setup,
            directory_teardown),
        cmocka_unit_test_setup_teardown(without_history_older_versions_in_a_gap_are_doubtful, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(damaged_history_proves_nothing, setup, directory_teardown),
        cmocka_unit_test_setup_teardown(entries_of_two_leaders_are_not_mixed_across_a_lost_record,
                                        setup, directory_teardown),
    };

    return cmocka_run_group_tests_name("state_salvage", tests, NULL, NULL);
}
