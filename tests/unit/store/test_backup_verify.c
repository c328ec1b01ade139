/* Verification reads all of a state, and says which file is damaged. */
#include "tests/support/store/state_fixture.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "store/state/state.h"

/* What a test was told while a state was verified. */
struct told {
    uint64_t bytes, percent;
};

static void note_progress(void *data, uint64_t done, uint64_t total) {
    struct told *told = data;

    if (total == 0) {
        assert_true(done > told->bytes && told->percent == 0);
        told->bytes = done;
        return;
    }
    assert_int_equal(total, 100);
    assert_true(done <= total);
    told->percent = done;
}

static void a_sound_state_is_verified(void **fixture) {
    struct state *state = open_state(*fixture, 0);
    struct state_summary summary;
    struct failure failure = {0};
    struct told told = {0};
    uint64_t hash;

    assert_int_equal(model_apply(state, 60, 20000), 0);
    assert_int_equal(state_hash(state, &hash), 0);
    state_close(state);
    if (state_verify(*fixture, note_progress, &told, &summary, &failure) != 0)
        fail_msg("%s", failure.message);
    assert_int_equal(summary.applied_index, 600);
    assert_int_equal(summary.applied_term, 6);
    assert_int_equal(summary.configuration_index, 600);
    assert_int_equal(summary.installed_index, 0);
    assert_true(summary.hash == hash);
    assert_int_equal(summary.shared_records, 1);
    assert_int_equal(summary.bytes, summary.records * 20006);
    assert_true(told.percent > 0 && told.bytes <= summary.bytes);
    assert_int_equal(summary.configuration_size, sizeof(uint64_t));
    state_summary_deinit(&summary);
    state = open_state(*fixture, 0);
    assert_int_equal(model_verify(state, 20000), 600);
    state_close(state);
}

static void no_state_is_not_a_sound_one(void **fixture) {
    struct state_summary summary;
    struct failure failure = {0};

    assert_int_equal(state_verify(*fixture, NULL, NULL, &summary, &failure), ERROR_NOT_FOUND);
    assert_int_equal(rmdir(*fixture), 0);
    assert_int_equal(mkdir(*fixture, 0700), 0);
}

static void a_wrong_record_is_found(void **fixture) {
    static const struct state_record wrong[] = {
        {.create_revision = 1, .modify_revision = 3, .version = 1},
        {.create_revision = 2, .modify_revision = 1, .version = 1},
        {.create_revision = 0, .modify_revision = 1, .version = 1},
        {.create_revision = 1, .modify_revision = 1, .version = 0},
    };
    struct state *state;

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct state_summary summary;
        struct failure failure = {0};

        state = open_state(*fixture, 0);
        assert_int_equal(state_begin(state), 0);
        assert_int_equal(state_put(state, "key", 3, &wrong[i]), 0);
        assert_int_equal(state_commit(state, 2, 1), 0);
        state_close(state);
        assert_int_equal(state_verify(*fixture, NULL, NULL, &summary, &failure), ERROR_INTERNAL);
        assert_non_null(strstr(failure.message, "state-1 is damaged: record 1"));
    }
}

/* Each page of each kind of file. */
static void damage_on_every_page_is_found(void **fixture) {
    static const char *const files[] = {"state-1/*.keys", "state-1/*.history", "state-1/*.values"};
    struct state *state = open_state(*fixture, 0);

    assert_int_equal(model_apply(state, 8, 3000), 0);
    state_close(state);

    for (size_t i = 0; i < 3; i++) {
        _cleanup_free_ char *original = find_file(*fixture, files[i]);
        struct stat status;

        assert_int_equal(stat(original, &status), 0);
        for (long page = 0; page < status.st_size / 8192; page++) {
            _cleanup_free_ char *path = NULL;
            char *copy = make_directory();
            struct state_summary summary;
            struct failure failure = {0};
            int r;

            copy_directory(*fixture, copy);
            path = find_file(copy, files[i]);
            overwrite(path, page * 8192 + (page == 0 ? 100 : 4000), "damage", 6);
            r = state_verify(copy, NULL, NULL, &summary, &failure);
            /* Damage that spares all current keys is reported with the summary. */
            assert_true(r == ERROR_INTERNAL || (r == 0 && i > 0));
            assert_non_null(strstr(r == 0 ? summary.spare_damage : failure.message, path));
            if (r == 0)
                state_summary_deinit(&summary);
            remove_directory(copy);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_DIRECTORY(a_sound_state_is_verified),
        WITH_DIRECTORY(no_state_is_not_a_sound_one),
        WITH_DIRECTORY(a_wrong_record_is_found),
        WITH_DIRECTORY(damage_on_every_page_is_found),
    };

    return cmocka_run_group_tests_name("backup_verify", tests, NULL, NULL);
}
