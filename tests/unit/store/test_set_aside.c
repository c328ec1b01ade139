/* A repair keeps diverged files, which may be the only copy of acknowledged writes. */
#include "tests/support/store/state_fixture.h"

#include <errno.h>
#include <limits.h>

#include "cluster/repair.h"
#include "store/repair/repair.h"
#include "tests/support/store/system_calls.h"

enum { MEMBER = 12345, BATCHES = 3, VALUE_SIZE = 1000 };

static struct {
    /* The number of calls needing space that succeed before the disk is full; negative once one has
     * failed. */
    int calls_left;
    bool is_copying;
} disk;

/* Simulates a state on another file system: renaming an entry fails with EXDEV, and renaming its
 * copy then succeeds. */
static int on_two_disks(const struct system_call *call) {
    if (system_call_syncs(call)) /* a failed sync would end the process */
        return SYSTEM_CALL_IS_LEFT_OUT;
    if (strcmp(call->name, "rename") == 0 && system_call_is_below(call, "/diverged/1/state/")) {
        disk.is_copying = !disk.is_copying;
        if (disk.is_copying)
            return EXDEV;
    }
    return system_call_needs_space(call) && --disk.calls_left < 0 ? ENOSPC : SYSTEM_CALL_IS_MADE;
}

static int set_aside(const struct directory *directory, int calls) {
    const struct last_repair record = {
        .request = {.damage = DAMAGE_MEMBER, .member_id = successor_id(MEMBER, 1), .cause = "test"},
        .time = 1,
        .diverged_at = 1,
    };
    int r;

    disk.calls_left = calls;
    disk.is_copying = false;
    system_call_hook = on_two_disks;
    r = repair_set_aside(directory, "nodeA", &record);
    system_call_hook = NULL;
    return r;
}

static void a_copy_to_a_disk_that_fills_up_at_any_step_is_completed_later(void **fixture) {
    bool was_full = true;

    (void)fixture;
    for (int calls = 0; was_full; calls++) {
        char *path = make_directory_in_memory();
        _cleanup_free_ char *kept = xasprintf("%s/diverged/1/state", path);
        struct directory directory;
        struct failure failure;
        struct state *state;

        assert_int_equal(directory_open(&directory, path, "nodeA", MEMBER, &failure), 0);
        state = open_state(directory.state_path, 0);
        assert_int_equal(model_apply(state, BATCHES, VALUE_SIZE), 0);
        state_close(state);
        was_full = set_aside(&directory, calls) != 0;
        assert_int_equal(was_full, disk.calls_left < 0);
        if (was_full)
            assert_int_equal(set_aside(&directory, INT_MAX), 0);
        state = open_state(kept, 0);
        assert_int_equal(model_verify(state, VALUE_SIZE), BATCHES * MODEL_BATCH);
        state_close(state);
        directory_deinit(&directory);
        remove_directory(path);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_to_a_disk_that_fills_up_at_any_step_is_completed_later),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
