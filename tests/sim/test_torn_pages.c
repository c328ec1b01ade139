/*
 * A state on a simulated disk, whose power fails at each of its writes and syncs in turn: what was
 * not synced is lost, kept, or torn sector by sector. It comes back at the end of a batch, with all
 * that was flushed, also in the middle of a merge.
 */
#include "tests/support/store/state_fixture.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/memory.h"
#include "disk.h"
#include "store/fs/checksum.h"
#include "store/state/history.h"
#include "store/state/maintenance.h"
#include "world.h"

#define DIRECTORY DISK_PREFIX "1/state"

enum { VALUE_SIZE = 200, CACHE_SIZE = 160 * 1024, WORKLOADS = 3 };

static unsigned crashes_in_merges;

static struct state *open_simulated(void) {
    struct state_options options = {
        .directory = DIRECTORY,
        .cache_size = CACHE_SIZE,
        .file_size = 512,
        .merges_later = true,
    };
    struct failure failure = {0};
    struct state *state = NULL;

    if (state_open(&state, &options, &failure) != 0)
        fail_msg("%s", failure.message);
    return state;
}

/* What has been said is durable before the disk crashed. */
static uint64_t work(struct disk *disk, struct state *state) {
    const struct state_step_options merge = {.mode = MERGE_TIGHT, .scratch = UINT64_MAX};
    uint64_t durable = 0, index, term;

    for (int i = 0; i < 3 && !disk_crashed(disk); i++) {
        assert_int_equal(model_apply(state, chance_between(1, 4), VALUE_SIZE), 0);
        state_applied(state, &index, &term);
        assert_int_equal(state_set_floor(state, index - MODEL_BATCH), 0);
        assert_int_equal(state_flush(state), 0);
        if (disk_crashed(disk))
            break;
        durable = index;
        while (state_wants_merge(state))
            assert_int_equal(state_take_step(state, &merge), 0);
        crashes_in_merges += disk_crashed(disk);
    }
    return durable;
}

/* Returns whether the disk came to crash at that operation. */
static bool crash_at(uint64_t operation, uint64_t seed) {
    struct disk *disk;
    struct state *state;
    uint64_t durable = 0, index;
    bool crashed;

    world_init(seed, false);
    disk = disk_new(1);
    /* A state that has been used already; then the workload with the crash, on top of it. */
    state = open_simulated();
    work(disk, state);
    state_close(state);
    disk_restart(disk);

    disk_crash_after(disk, operation);
    state = open_simulated();
    state_applied(state, &durable, &index);
    if (disk_crashed(disk))
        durable = 0;
    index = work(disk, state);
    if (index > durable)
        durable = index;
    crashed = disk_crashed(disk);
    disk_crash_after(disk, 0);
    state_close(state);
    disk_restart(disk);

    state = open_simulated();
    index = model_verify(state, VALUE_SIZE);
    if (index < durable)
        fail_msg("seed %lu, operation %lu: it ends with %lu, but %lu was durable",
                 (unsigned long)seed, (unsigned long)operation, (unsigned long)index,
                 (unsigned long)durable);
    assert_int_equal(model_apply(state, 2, VALUE_SIZE), 0);
    state_close(state);
    disk_restart(disk);

    state = open_simulated();
    assert_int_equal(model_verify(state, VALUE_SIZE), index + 2 * MODEL_BATCH);
    state_close(state);
    assert_state_is_sound(DIRECTORY);
    disk_free(disk);
    return crashed;
}

static void a_state_survives_a_power_failure_at_each_write(void **fixture) {
    unsigned crashes = 0;

    (void)fixture;
    for (uint64_t seed = 1; seed <= WORKLOADS; seed++)
        for (uint64_t operation = 1; crash_at(operation, seed); operation++)
            crashes++;
    print_message("%u power failures, %u during merges\n", crashes, crashes_in_merges);
    assert_true(crashes > 500);
    assert_true(crashes_in_merges > 50);
}

/* Otherwise nobody would see it: nodes in tests only read what they have written. */
static void the_own_checksum_is_that_of_berkeley_db(void **fixture) {
    uint32_t (*library)(void *tree, const void *data, uint32_t size);
    uint8_t data[1000];

    (void)fixture;
    *(void **)&library = dlsym(RTLD_NEXT, "__ham_func4");
    assert_non_null(library);
    assert_ptr_not_equal(library, store_checksum);
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)(i * 151 + 77);
    for (uint32_t from = 0; from < 8; from++)
        for (uint32_t size = 0; size < sizeof data - from; size++)
            assert_int_equal(store_checksum(NULL, data + from, size),
                             library(NULL, data + from, size));
}

static void a_crc_of_many_bytes_equals_that_of_one_after_the_other(void **fixture) {
    uint8_t data[2000];
    uint32_t crc = 7;

    (void)fixture;
    for (size_t i = 1; i < sizeof data; i++) {
        data[i] = (uint8_t)(i * i / 3);
        crc = crc32c(crc, &data[i], 1);
        assert_int_equal(crc32c(7, data + 1, i), crc);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_own_checksum_is_that_of_berkeley_db),
        cmocka_unit_test(a_crc_of_many_bytes_equals_that_of_one_after_the_other),
        cmocka_unit_test(a_state_survives_a_power_failure_at_each_write),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
