/* What comes back after a crash, and what is said of a damaged state. */
#include "tests/support/store/state_fixture.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/memory.h"
#include "store/fs/sync.h"
#include "store/lsm/manifest.h"
#include "store/state/damaged.h"
#include "store/state/history.h"
#include "store/state/maintenance.h"

enum { VALUE_SIZE = 1000 };

static int setup(void **fixture) {
    *fixture = make_directory_in_memory();
    return 0;
}

static void assert_refused(const char *directory, enum error_code code, const char *what) {
    struct state_options options = {.directory = directory};
    struct failure failure = {0};
    struct state *state = NULL;

    assert_int_equal(state_open(&state, &options, &failure), code);
    assert_int_equal(failure.code, code);
    assert_null(state);
    if (!strstr(failure.message, what))
        fail_msg("'%s' is not in '%s'", what, failure.message);
    assert_non_null(strstr(failure.message, code == ERROR_INTERNAL ? "member add" : "newer version"));
}

static int flush(struct state *state, uint64_t *ret_durable) {
    uint64_t term;

    state_applied(state, ret_durable, &term);
    return state_flush(state);
}

/* Runs in a process of its own that ends without closing anything. */
static void apply_and_die(const char *directory, size_t before, size_t after) {
    struct state_options options = {.directory = directory};
    struct failure failure;
    struct state *state;
    uint64_t durable;
    int status;
    pid_t child = fork();

    assert_true(child >= 0);
    if (child == 0) {
        bool failed = state_open(&state, &options, &failure) != 0 ||
                      model_apply(state, before, VALUE_SIZE) != 0 ||
                      (before > 0 && flush(state, &durable) != 0) ||
                      model_apply(state, after, VALUE_SIZE) != 0;

        _exit(failed ? 1 : 0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

static void after_a_crash_the_state_stands_at_the_end_of_a_batch(void **fixture) {
    uint64_t last = 0;

    for (size_t i = 0; i < 12; i++) {
        struct state *state;
        uint64_t index;

        apply_and_die(*fixture, i % 3 == 0 ? 7 : 0, 5 + i * 10);
        state = open_state(*fixture, 0);
        index = model_verify(state, VALUE_SIZE);
        assert_true(index >= last + (i % 3 == 0 ? 70 : 0));
        assert_int_equal(model_apply(state, 2, VALUE_SIZE), 0);
        last = model_verify(state, VALUE_SIZE);
        assert_int_equal(last, index + 20);
        state_close(state);
    }
    assert_true(last > 500);
}

/* Applies batch after batch until it is killed; writes each durable index into the pipe. */
static void apply_until_killed(const char *directory, int pipe) {
    struct state_options options = {.directory = directory, .cache_size = 256 * 1024};
    struct failure failure;
    struct state *state;
    uint64_t durable;

    if (state_open(&state, &options, &failure) != 0)
        _exit(1);
    while (model_apply(state, 3, VALUE_SIZE) == 0 && flush(state, &durable) == 0)
        if (write(pipe, &durable, sizeof durable) != sizeof durable)
            _exit(1);
    _exit(1);
}

static void what_was_flushed_survives_a_kill(void **fixture) {
    for (size_t i = 0; i < 8; i++) {
        uint64_t durable = 0, index;
        struct state *state;
        int ends[2], status;
        pid_t child;

        assert_int_equal(pipe(ends), 0);
        child = fork();
        assert_true(child >= 0);
        if (child == 0) {
            close(ends[0]);
            apply_until_killed(*fixture, ends[1]);
        }
        close(ends[1]);
        for (size_t n = 0; n < 1 + i * 2; n++)
            assert_int_equal(read(ends[0], &durable, sizeof durable), sizeof durable);
        kill(child, SIGKILL);
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFSIGNALED(status));
        close(ends[0]);

        state = open_state(*fixture, 0);
        index = model_verify(state, VALUE_SIZE);
        assert_true(index >= durable);
        state_abandon(state);
    }
}

static const char *const files[] = {"state-1/*.keys", "state-1/*.history", "state-1/*.values",
                                    "state-1/manifest"};

enum { SORTED_FILES = 3, ALL_FILES = 4, PAGE = 512, PAGE_TYPE_AT = 25 };

static void make_small_files(const char *directory) {
    struct state *state = open_state_with(
        &(struct state_options){.directory = directory, .file_size = 1024, .merges_later = true});

    assert_int_equal(model_apply(state, 10, 50), 0);
    state_close(state);
}

static void assert_damage_is_named(const char *directory, const char *path) {
    struct state_summary summary;
    struct failure failure = {0};
    int r = state_verify(directory, NULL, NULL, &summary, &failure);
    const char *message = r == 0 ? summary.spare_damage : failure.message;

    assert_true(r == ERROR_INTERNAL || (r == 0 && !strstr(path, ".keys")));
    if (!strstr(message, path))
        fail_msg("'%s' is not in '%s'", path, message);
    if (r == 0)
        state_summary_deinit(&summary);
}

/* Berkeley DB skips its checksum for some types of page. The content has its own. */
static void assert_no_wrong_data(const char *directory) {
    struct state *state = open_state(directory, 0);
    uint64_t hash;

    if (state_hash(state, &hash) != -EIO)
        model_verify(state, 50);
    state_close(state);
}

static size_t read_file(const char *path, uint8_t *data, size_t capacity) {
    FILE *file = fopen(path, "re");
    size_t size;

    assert_non_null(file);
    size = fread(data, 1, capacity, file);
    assert_int_equal(fclose(file), 0);
    assert_true(size < capacity);
    return size;
}

static void a_flipped_bit_is_found_in_every_file(void **fixture) {
    make_small_files(*fixture);
    for (size_t i = 0; i < ALL_FILES; i++) {
        _cleanup_free_ char *path = find_file(*fixture, files[i]);
        uint8_t data[32 * PAGE];
        long size = (long)read_file(path, data, sizeof data);

        /* Every byte of the headers of the first two pages, and a sample of the rest. */
        for (long at = 0; at < size; at += i == 0 && at / PAGE < 2 && at % PAGE < 100 ? 1 : 61) {
            overwrite(path, at, &(uint8_t){data[at] ^ 1 << at % 8}, 1);
            if (i < SORTED_FILES && at % PAGE == PAGE_TYPE_AT)
                assert_no_wrong_data(*fixture);
            else
                assert_damage_is_named(*fixture, path);
            overwrite(path, at, &data[at], 1);
        }
    }
    assert_state_is_sound(*fixture);
}

static void a_zeroed_or_misplaced_page_is_found(void **fixture) {
    make_small_files(*fixture);
    for (size_t i = 0; i < SORTED_FILES; i++) {
        _cleanup_free_ char *path = find_file(*fixture, files[i]);
        uint8_t data[32 * PAGE], zeros[PAGE] = {0};
        long size = (long)read_file(path, data, sizeof data);

        for (long at = 0; at < size; at += PAGE) {
            overwrite(path, at, zeros, PAGE);
            assert_damage_is_named(*fixture, path);
            overwrite(path, at, data + (at + PAGE) % size, PAGE);
            assert_damage_is_named(*fixture, path);
            overwrite(path, at, data + at, PAGE);
        }
    }
}

static void assert_only_history_is_spared(const char *directory, const char *path) {
    if (strstr(path, ".history"))
        assert_damage_is_named(directory, path);
    else
        assert_refused(directory, ERROR_INTERNAL, path);
}

static void a_missing_or_truncated_file_prevents_a_start(void **fixture) {
    make_small_files(*fixture);
    for (size_t i = 0; i < ALL_FILES; i++) {
        _cleanup_free_ char *path = find_file(*fixture, files[i]);
        uint8_t data[32 * PAGE];
        size_t size = read_file(path, data, sizeof data);

        assert_int_equal(unlink(path), 0);
        assert_only_history_is_spared(*fixture, path);
        write_text(path, "");
        overwrite(path, 0, data, size - 1);
        assert_only_history_is_spared(*fixture, path);
        overwrite(path, 0, data, size);
    }
    assert_state_is_sound(*fixture);
}

static void a_file_of_another_state_is_found(void **fixture) {
    _cleanup_free_ char *other = xasprintf("%s/other", (char *)*fixture);
    _cleanup_free_ char *own = NULL, *foreign = NULL;

    make_small_files(*fixture);
    make_small_files(other);
    own = find_file(*fixture, files[0]);
    foreign = find_file(other, files[0]);
    assert_int_equal(rename(foreign, own), 0);
    assert_damage_is_named(*fixture, own);
}

static void an_earlier_format_is_reported_and_left_alone(void **fixture) {
    struct state *state = NULL;

    make_small_files(*fixture);
    assert_int_equal(store_replace_file(*fixture, "current", "format=1\ndirectory=state-2\n"), 0);
    assert_int_equal(state_open(&state, &(struct state_options){.directory = *fixture}, NULL),
                     ERROR_UNSUPPORTED);
    free(find_file(*fixture, files[0]));
}

static void a_damaged_page_is_an_error_and_no_crash(void **fixture) {
    _cleanup_free_ char *keys = NULL;
    struct state *state;
    char message[256] = "";
    uint64_t hash;

    make_small_files(*fixture);
    keys = find_file(*fixture, files[0]);
    overwrite(keys, PAGE + 100, "damage", 6);
    state = open_state(*fixture, 0);
    assert_int_equal(state_hash(state, &hash), -EIO);
    state_last_message(state, message, sizeof message);
    assert_non_null(strstr(message, "checksum"));
    assert_non_null(strstr(message, keys));
    assert_int_equal(model_apply(state, 10, 50), -EIO);
    assert_null(state_close(state));
}

static void expire_history(struct state *state, uint64_t floor) {
    int r;

    assert_int_equal(state_set_floor(state, floor), 0);
    assert_int_equal(state_flush(state), 0);
    do
        r = state_take_step(
            state, &(struct state_step_options){.mode = MERGE_TIGHT, .scratch = UINT64_MAX});
    while (r == 0 && state_wants_merge(state));
    assert_int_equal(r, 0);
}

/* The size of the files once all history has expired; page < 0: without damage. 0: no such page. */
static uint64_t size_after_expiry(const char *parent, long page) {
    _cleanup_free_ char *directory = xasprintf("%s/%ld", parent, page), *path = NULL;
    const struct state_options options = {directory, .file_size = 1024, .merges_later = true};
    struct state_stats stats;
    struct state *state;
    struct stat status;

    make_small_files(directory);
    path = find_file(directory, files[1]);
    assert_int_equal(stat(path, &status), 0);
    if (page * PAGE >= status.st_size)
        return 0;
    if (page >= 0)
        overwrite(path, page * PAGE + 100, "damage", 6);
    state = open_state_with(&options);
    expire_history(state, 60);
    assert_int_equal(model_apply(state, 5, 50), 0);
    expire_history(state, 150);
    assert_int_equal(model_verify(state, 50), 150);
    assert_int_equal(state_get_stats(state, &stats), 0);
    state_close(state);
    assert_state_is_sound(directory);
    return stats.bytes;
}

static void damaged_history_expires_and_frees_its_values(void **fixture) {
    uint64_t intact = size_after_expiry(*fixture, -1), size;
    long page = 0;

    while ((size = size_after_expiry(*fixture, page++)) > 0)
        assert_true(size <= intact + intact / 4);
    assert_true(page > 3);
}

static void a_damaged_value_file_is_left_out_of_merges(void **fixture) {
    _cleanup_free_ char *path = NULL;
    struct state *state;
    struct stat status;

    make_small_files(*fixture);
    path = find_file(*fixture, files[2]);
    assert_int_equal(stat(path, &status), 0);
    overwrite(path, PAGE + 100, "damage", 6); /* the oldest values */
    overwrite(path, status.st_size - 2 * PAGE + 100, "damage", 6);
    state = open_state_with(
        &(struct state_options){.directory = *fixture, .file_size = 1024, .merges_later = true});
    expire_history(state, 100);
    assert_int_not_equal(state_take_damaged_file(state), 0);
    assert_int_equal(access(path, F_OK), 0);
    state_close(state);
}

static void closing_replaces_a_lost_manifest(void **fixture) {
    _cleanup_free_ char *path = NULL;
    struct state *state;

    make_small_files(*fixture);
    path = find_file(*fixture, files[3]);
    state = open_state(*fixture, 0);
    assert_int_equal(unlink(path), 0);
    state_close(state);
    assert_state_is_sound(*fixture);
}

static void a_damaged_current_is_refused(void **fixture) {
    static const char *const torn[] = {"", "x", "format=5\n", "format=5\ndirectory=state-1\n",
                                       "format=5\ndirectory=state-1\nchecksum=00000000\n"};
    static const char *const whole[] = {
        "",
        "format=\ndirectory=state-1\n",
        "format=x\ndirectory=state-1\n",
        "directory=state-1\n",
        "format=5\n",
        "format=5\ndirectory=\n",
        "format=5\ndirectory=state-\n",
        "format=5\ndirectory=state-0\n",
        "format=5\ndirectory=state-01\n",
        "format=5\ndirectory=state-1x\n",
        "format=5\ndirectory=../state-1\n",
        "format=5\ndirectory=state-1/../state-1\n",
        "format=5\ndirectory=state-1111111111111111111111\n",
    };
    _cleanup_free_ char *current = xasprintf("%s/current", (char *)*fixture);
    struct state *state = open_state(*fixture, 0);

    assert_int_equal(model_apply(state, 1, 10), 0);
    state_close(state);
    for (size_t i = 0; i < sizeof torn / sizeof torn[0]; i++) {
        write_text(current, torn[i]);
        assert_refused(*fixture, ERROR_INTERNAL, "current is damaged");
    }
    for (size_t i = 0; i < sizeof whole / sizeof whole[0]; i++) {
        assert_int_equal(store_replace_file(*fixture, "current", whole[i]), 0);
        assert_refused(*fixture, ERROR_INTERNAL, "current is damaged");
    }
    assert_int_equal(store_replace_file(*fixture, "current", "format=5\ndirectory=state-2\n"), 0);
    assert_refused(*fixture, ERROR_INTERNAL, "state-2");
    assert_int_equal(store_replace_file(*fixture, "current", "format=99\nanything\n"), 0);
    assert_refused(*fixture, ERROR_INVALID_ARGUMENT, "format 99");
    assert_int_equal(unlink(current), 0);
    assert_refused(*fixture, ERROR_INTERNAL, "current is missing");

    assert_int_equal(store_replace_file(*fixture, "current", "format=5\ndirectory=state-1\n"), 0);
    state = open_state(*fixture, 0);
    assert_int_equal(model_verify(state, 10), 10);
    state_close(state);
}

static void a_first_start_that_was_cut_short_is_taken_up(void **fixture) {
    _cleanup_free_ char *current = xasprintf("%s/current", (char *)*fixture);
    _cleanup_free_ char *half = xasprintf("%s/current.new", (char *)*fixture);
    _cleanup_free_ char *making = xasprintf("%s/making-the-first", (char *)*fixture);
    _cleanup_free_ char *keys = xasprintf("%s/state-1/keys", (char *)*fixture);
    struct state *state = open_state(*fixture, 0);

    state_close(state);
    assert_int_equal(access(making, F_OK), -1);
    assert_int_equal(unlink(current), 0);
    write_text(half, "form");
    write_text(making, "");
    write_text(keys, "not what Berkeley DB can recover");
    state = open_state(*fixture, 0);
    assert_int_equal(access(current, F_OK), 0);
    assert_int_equal(access(making, F_OK), -1);
    assert_int_equal(model_apply(state, 3, 10), 0);
    state_close(state);
    state = open_state(*fixture, 0);
    assert_int_equal(model_verify(state, 10), 30);
    state_close(state);
}

static void an_emptied_directory_is_not_taken_for_a_new_state(void **fixture) {
    _cleanup_free_ char *environment = xasprintf("%s/state-1", (char *)*fixture);
    struct state *state = open_state(*fixture, 0);

    state_close(state);
    remove_directory(xstrdup(environment));
    assert_refused(*fixture, ERROR_INTERNAL, "state-1");
    assert_int_equal(mkdir(environment, 0700), 0);
    assert_refused(*fixture, ERROR_INTERNAL, "manifest cannot be read");
}

static void an_abandoned_state_comes_back_at_the_end_of_a_batch(void **fixture) {
    struct state *state = open_state(*fixture, 0);
    struct state_record record = {1, 1, 1, 0, (const uint8_t *)"x", 1};
    uint64_t durable;

    assert_int_equal(model_apply(state, 5, 100), 0);
    assert_int_equal(flush(state, &durable), 0);
    assert_int_equal(model_apply(state, 5, 100), 0);
    assert_int_equal(state_begin(state), 0);
    assert_int_equal(state_put(state, "new", 3, &record), 0);
    assert_null(state_abandon(state));
    state = open_state(*fixture, 0);
    assert_true(model_verify(state, 100) >= durable);
    state_close(state);
}

/* Returns the directory of the closed state's files. */
static char *make_state_of(const char *directory, size_t batches) {
    struct state *state = open_state(directory, 0);

    assert_int_equal(model_apply(state, batches, VALUE_SIZE), 0);
    state_close(state);
    return find_file(directory, "state-*");
}

/* Its checksum is correct, as after a fault in a merge. */
static void a_manifest_that_contradicts_the_files_is_found(void **fixture) {
    static const size_t fields[] = {
        offsetof(struct lsm_header, installed_index), offsetof(struct lsm_header, keys),
        offsetof(struct lsm_header, live_bytes), offsetof(struct lsm_header, history_bytes)};
    _cleanup_free_ char *path = make_state_of(*fixture, 10);
    struct layout *layout;

    assert_state_is_sound(*fixture);
    assert_int_equal(manifest_read(path, &layout), 0);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        uint64_t *field = (uint64_t *)((char *)&layout->header + fields[i]);
        struct state_summary summary;
        struct failure failure;

        *field += 1000;
        assert_int_equal(manifest_write(path, layout), 0);
        assert_int_equal(state_verify(*fixture, NULL, NULL, &summary, &failure), ERROR_INTERNAL);
        assert_non_null(strstr(failure.message, "manifest is damaged"));
        *field -= 1000;
    }
    layout_unref(layout);
}

static void without_current_the_newest_state_is_salvaged(void **fixture) {
    static const size_t batches[] = {2, 5, 3};
    struct damaged_state *damaged;
    struct failure failure;
    struct gaps gaps = {0};

    for (size_t i = 0; i < 3; i++) {
        char *other = make_directory_in_memory();
        _cleanup_free_ char *from = make_state_of(other, batches[i]);
        _cleanup_free_ char *to = xasprintf("%s/state-%zu", (char *)*fixture, i + 1);

        assert_int_equal(rename(from, to), 0);
        remove_directory(other);
    }
    assert_int_equal(damaged_state_open(&damaged, *fixture, &gaps, &failure), 0);
    assert_int_equal(gaps.count, 0);
    assert_int_equal(model_verify(damaged_state_get(damaged), VALUE_SIZE), 5 * MODEL_BATCH);
    damaged_state_close(damaged);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(after_a_crash_the_state_stands_at_the_end_of_a_batch, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(what_was_flushed_survives_a_kill, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_damaged_page_is_an_error_and_no_crash, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(damaged_history_expires_and_frees_its_values, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_damaged_value_file_is_left_out_of_merges, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(closing_replaces_a_lost_manifest, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_damaged_current_is_refused, setup, directory_teardown),
        cmocka_unit_test_setup_teardown(a_first_start_that_was_cut_short_is_taken_up, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(an_emptied_directory_is_not_taken_for_a_new_state, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(an_abandoned_state_comes_back_at_the_end_of_a_batch, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_flipped_bit_is_found_in_every_file, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_zeroed_or_misplaced_page_is_found, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_missing_or_truncated_file_prevents_a_start, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_file_of_another_state_is_found, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(an_earlier_format_is_reported_and_left_alone, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(a_manifest_that_contradicts_the_files_is_found, setup,
                                        directory_teardown),
        cmocka_unit_test_setup_teardown(without_current_the_newest_state_is_salvaged, setup,
                                        directory_teardown),
    };

    return cmocka_run_group_tests_name("state_damage", tests, NULL, NULL);
}
