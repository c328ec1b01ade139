/* Random transactions, flushes, merges, crashes and bulk loads on tiny files. Every kind of read is
 * compared with a list of all versions. The argument is the number of seeds. */
#include "tests/support/store/state_fixture.h"

#include <errno.h>
#include <stdio.h>

#include "base/limits.h"
#include "store/lsm/merge/step.h"
#include "store/state/loader.h"
#include "store/state/maintenance.h"
#include "store/state/view.h"
#include "tests/support/store/system_calls.h"

enum { KEYS = 120, NAMES = 8, ROUNDS = 500, VERSIONS_MAX = 8192, VALUE_MAX = 700 };
enum { FORMAT_6_FROM = 300 }; /* the first revision that uses format 6 */

struct version {
    uint64_t key, modify, end, size;
};

struct model {
    uint64_t applied, floor;
    uint64_t shared[NAMES]; /* 0: absent */
    size_t count;
    struct version versions[VERSIONS_MAX]; /* by key and end */
};

static struct {
    unsigned random;
    struct state_options options;
    struct state *state, *view;
    struct model now, frozen, durable, viewed;
    uint64_t pinned, view_pinned, merges;
    enum { IDLE, PREPARED, RAN } phase;
    bool flushes;
} test;

static unsigned seeds = 6;

static uint64_t below(uint64_t limit) {
    return (uint64_t)rand_r(&test.random) % limit;
}

static void copy_model(struct model *to, const struct model *from) {
    memcpy(to, from, offsetof(struct model, versions) + from->count * sizeof *from->versions);
}

/* Some keys are long enough for the manifest to shorten them. */
static struct bytes key_of(uint64_t key) {
    static char names[KEYS + 1][32];

    snprintf(names[key], sizeof names[key], "k/%03u/with/a/long/\xff\xff/end",
             (unsigned)key % 1000);
    return (struct bytes){(const uint8_t *)names[key], key % 3 ? strlen(names[key]) : 5};
}

static const uint8_t *value_of(const struct version *version) {
    static uint8_t noise[2 * VALUE_MAX];

    for (size_t i = noise[0] ? 0 : sizeof noise; i-- > 0;)
        noise[i] = (uint8_t)(i * i / 7 + 1);
    return noise + (version->key + version->modify) % VALUE_MAX;
}

/* ---- writing ---- */

static void write_key(uint64_t key, uint64_t revision) {
    struct version added = {key, revision, STATE_CURRENT, below(below(2) ? 32 : VALUE_MAX)};
    struct state_record record = {1, revision, 1, key % 2, value_of(&added), added.size}, ignored;
    struct version *first = test.now.versions, *next = first, *old = NULL;

    for (; next < first + test.now.count && next->key <= key; next++)
        old = next->key == key && next->end == STATE_CURRENT ? next : NULL;
    if (below(2))
        assert_int_equal(state_get_at(test.state, key_of(key), 0, below(2), &ignored),
                         old ? 0 : ERROR_NOT_FOUND);
    if (below(3) == 0) {
        if (old && below(4) == 0)
            revision -= below(revision - old->modify + 1);
        assert_int_equal(state_delete(test.state, key_of(key).data, key_of(key).size, revision),
                         old ? 0 : ERROR_NOT_FOUND);
    } else {
        assert_int_equal(state_put(test.state, key_of(key).data, key_of(key).size, &record), 0);
        assert_true(test.now.count < VERSIONS_MAX);
        memmove(next + 1, next, (size_t)(first + test.now.count++ - next) * sizeof *next);
        *next = added;
    }
    if (old)
        old->end = revision;
}

static void write_shared(uint64_t name, uint64_t revision) {
    uint64_t *data = &test.now.shared[name];
    bool deletes = *data != 0 && below(2);

    *data = deletes ? 0 : revision;
    assert_int_equal(deletes ? state_delete_shared(test.state, key_of(name))
                             : state_put_shared(test.state, key_of(name),
                                                (struct bytes){(uint8_t *)data, sizeof *data}),
                     0);
}

/* Key 0 is hot, and the others are written in clusters, so that some files do not overlap. */
static void write_revision(uint64_t revision) {
    static struct model before;
    bool keep = below(10) > 0;

    if (!keep)
        copy_model(&before, &test.now);
    state_begin_part(test.state);
    for (uint64_t i = below(5); i > 0; i--)
        write_key(below(5) == 0 ? 0 : (revision / 4 + below(30)) % KEYS, revision);
    write_shared(below(NAMES), revision);
    if (below(100) == 0) {
        test.now.floor += below(revision - test.now.floor);
        assert_int_equal(state_set_floor(test.state, test.now.floor), 0);
    }
    state_end_part(test.state, keep);
    if (!keep)
        copy_model(&test.now, &before);
    state_add_changes(test.state, (struct change_place){revision, 1}, &revision, sizeof revision);
}

/* ---- reading ---- */

struct expectation {
    const struct version *versions[VERSIONS_MAX];
    size_t count, seen;
    struct state_scan scan;
};

static void check_record(const struct version *version, const struct state_record *record,
                         bool headers_only) {
    assert_int_equal(record->modify_revision, version->modify);
    assert_int_equal(record->lease, version->key % 2);
    assert_int_equal(record->value_size, version->size);
    assert_true(headers_only ? !record->value
                             : memcmp(record->value, value_of(version), version->size) == 0);
}

static bool see_version(void *data, struct bytes key, const struct state_record *record,
                        uint64_t end) {
    struct expectation *expected = data;
    size_t index = expected->seen++;
    const struct version *version;

    assert_true(index < expected->count);
    version = expected->versions[expected->scan.backwards ? expected->count - 1 - index : index];
    assert_int_equal(bytes_compare(key, key_of(version->key)), 0);
    assert_true(end == 0 || end == version->end);
    check_record(version, record, expected->scan.headers_only);
    return true;
}

static bool see_key(void *data, const uint8_t *key, size_t size,
                    const struct state_record *record) {
    return see_version(data, (struct bytes){key, size}, record, 0);
}

static bool is_visible(const struct version *version, uint64_t revision) {
    return revision == 0 ? version->end == STATE_CURRENT
                         : version->modify <= revision && revision < version->end;
}

static bool is_old(const struct version *version, uint64_t floor) {
    return version->end != STATE_CURRENT && version->end > floor && version->end > version->modify;
}

static void check_scan(struct state *state, const struct model *model, uint64_t revision,
                       bool all_versions) {
    static struct expectation expected;
    uint64_t from = below(2) ? 0 : below(KEYS), before = from + 1 + below(KEYS - from);
    struct state_scan *scan = &expected.scan;
    struct state_budget budget = {0};

    *scan = (struct state_scan){key_of(from), key_of(before), revision, .budget = &budget};
    scan->backwards = below(2);
    scan->headers_only = below(2);
    scan->old_only = all_versions && below(2);
    expected.count = expected.seen = 0;
    for (const struct version *v = model->versions; v < model->versions + model->count; v++)
        if (v->key >= from && v->key < before &&
            ((all_versions && is_old(v, model->floor)) ||
             (!scan->old_only && is_visible(v, revision))))
            expected.versions[expected.count++] = v;
    do {
        budget.work = below(400);
        assert_int_equal(all_versions ? state_scan_versions(state, scan, see_version, &expected)
                                      : state_scan(state, scan, see_key, &expected),
                         0);
        *(scan->backwards ? &scan->before : &scan->from) = buffer_bytes(&budget.resume);
        scan->start_end = budget.resume_end;
    } while (budget.exhausted);
    assert_int_equal(expected.seen, expected.count);
    buffer_deinit(&budget.resume);
}

static void check_get(struct state *state, const struct model *model, uint64_t revision) {
    uint64_t key = below(KEYS), name = below(NAMES);
    struct state_record record;
    struct bytes data;
    int r = state_get_shared(state, key_of(name), &data);

    assert_int_equal(r, model->shared[name] ? 0 : ERROR_NOT_FOUND);
    assert_true(r != 0 || memcmp(data.data, &model->shared[name], sizeof(uint64_t)) == 0);
    r = state_get_at(state, key_of(key), revision, false, &record);
    for (const struct version *v = model->versions; v < model->versions + model->count; v++)
        if (v->key == key && is_visible(v, revision)) {
            assert_int_equal(r, 0);
            check_record(v, &record, false);
            return;
        }
    assert_int_equal(r, ERROR_NOT_FOUND);
}

static bool see_changes(void *data, struct change_place last, const uint8_t *changes, size_t size) {
    uint64_t *next = data;

    assert_memory_equal(changes, next, size);
    assert_int_equal(last.revision, (*next)++);
    return true;
}

static uint64_t history_bytes(const struct model *model, uint64_t floor) {
    uint64_t bytes = 0;

    for (const struct version *v = model->versions; v < model->versions + model->count; v++)
        bytes += is_old(v, floor) ? state_version_bytes(key_of(v->key).size, v->size) : 0;
    return bytes;
}

static void check_reads(struct state *state, const struct model *model, uint64_t pinned) {
    uint64_t oldest = pinned && pinned < model->floor ? pinned : model->floor;
    uint64_t revision = below(3) ? oldest + below(model->applied - oldest + 1) : 0;
    uint64_t next = model->floor + 1 + below(model->applied - model->floor + 1);
    struct state_record record;

    check_scan(state, model, revision, false);
    check_scan(state, model, 0, true);
    for (int i = 0; i < 5; i++)
        check_get(state, model, revision);
    if (oldest > 1)
        assert_int_equal(state_get_at(state, key_of(0), oldest - 1, true, &record),
                         ERROR_COMPACTED);
    assert_int_equal(state_walk_changes(state, (struct change_place){next, 0}, see_changes, &next),
                     0);
    assert_int_equal(next, model->applied + 1);
    assert_int_equal(state_history_bytes(state), history_bytes(model, model->floor));
}

static void check_floor_for_bytes(void) {
    uint64_t bytes = below(state_history_bytes(test.state) + 1), floor;

    assert_int_equal(state_floor_for_bytes(test.state, bytes, &floor), 0);
    assert_true(history_bytes(&test.now, floor) <= bytes);
    assert_true(floor == test.now.floor || history_bytes(&test.now, floor - 1) > bytes);
}

/* ---- events ---- */

static void transact(void) {
    assert_int_equal(state_begin(test.state), 0);
    step_writes_format_5 = test.now.applied <= FORMAT_6_FROM;
    for (uint64_t i = 1 + below(6); i > 0; i--)
        write_revision(++test.now.applied);
    if (below(8) == 0)
        check_reads(test.state, &test.now, test.pinned);
    assert_int_equal(state_commit(test.state, test.now.applied, 1), 0);
}

static void advance_step(void) {
    if (test.phase == IDLE) {
        test.flushes = below(5) == 0;
        copy_model(&test.frozen, &test.now);
        state_prepare_step(test.state,
                           &(struct state_step_options){test.flushes, below(3), UINT64_MAX});
    } else if (test.phase == PREPARED) {
        state_run_step(test.state);
        if (test.flushes)
            copy_model(&test.durable, &test.frozen);
    } else {
        assert_int_equal(state_finish_step(test.state), 0);
        test.merges += !test.flushes && state_wants_merge(test.state);
    }
    test.phase = (test.phase + 1) % 3;
}

static int refuse_writes(const struct system_call *call) {
    return system_call_writes(call) ? ENOSPC : SYSTEM_CALL_IS_MADE;
}

/* A flush finds no space, the floor rises, and both tables are flushed in one step. */
static void flush_after_a_full_disk(void) {
    while (test.phase != IDLE)
        advance_step();
    transact();
    system_call_hook = refuse_writes;
    assert_int_equal(state_flush(test.state), -ENOSPC);
    transact();
    test.now.floor += 1 + below(test.now.applied - test.now.floor);
    assert_int_equal(state_begin(test.state), 0);
    assert_int_equal(state_set_floor(test.state, test.now.floor), 0);
    write_revision(++test.now.applied);
    assert_int_equal(state_commit(test.state, test.now.applied, 1), 0);
    assert_int_equal(state_flush_without_expired(test.state), -ENOSPC);
    system_call_hook = NULL;
    check_reads(test.state, &test.now, test.pinned);
    assert_int_equal(state_flush_without_expired(test.state), 0);
    check_reads(test.state, &test.now, test.pinned);
    copy_model(&test.durable, &test.now);
}

static void crash(void) {
    test.state = state_abandon(test.state);
    test.view = state_view_close(test.view);
    assert_state_is_sound(test.options.directory);
    test.state = open_state_with(&test.options);
    copy_model(&test.now, &test.durable);
    test.phase = IDLE;
    test.pinned = 0;
}

static bool load_version(void *loader, struct bytes key, const struct state_record *record,
                         uint64_t end) {
    return loader_add_version(loader, key, record, end) == 0;
}

static bool load_shared(void *loader, struct bytes name, struct bytes data) {
    return loader_add_shared(loader, name, data) == 0;
}

static bool load_changes(void *loader, struct change_place last, const uint8_t *data, size_t size) {
    return loader_add_changes(loader, last, (struct bytes){data, size}) == 0;
}

/* Replaces the state with a bulk-loaded copy of itself. This may happen in the middle of a step. */
static void replace_by_a_copy(void) {
    struct loader_summary summary = {.applied_index = test.now.applied, .floor = test.now.floor};
    struct change_place first = {.revision = test.now.floor + 1};
    struct loader *loader;

    assert_int_equal(loader_open(&loader, &test.options), 0);
    if (below(4) > 0)
        loader_announce(loader, state_protocol(test.state), first.revision, test.now.applied);
    assert_int_equal(state_scan_versions(test.state, &(struct state_scan){0}, load_version, loader),
                     0);
    assert_int_equal(state_walk_shared(test.state, (struct bytes){0}, load_shared, loader), 0);
    assert_int_equal(state_walk_changes(test.state, first, load_changes, loader), 0);
    assert_int_equal(loader_finish(loader, &summary), 0);
    assert_int_equal(loader_switch(loader, test.state, NULL), 0);
    loader_free(loader);
    test.view = state_view_close(test.view);
    copy_model(&test.durable, &test.now);
    test.flushes = false;
    test.pinned = 0;
}

static void play_round(void) {
    uint64_t event = below(200);

    transact();
    for (uint64_t i = below(5); i > 0; i--)
        advance_step();
    if (event == 0) {
        replace_by_a_copy();
    } else if (event < 4) {
        crash();
    } else if (event < 10) {
        state_view_close(test.view);
        test.view = state_view_open(test.state);
        copy_model(&test.viewed, &test.now);
        test.view_pinned = test.pinned;
    } else if (event < 16) {
        test.pinned = below(2) ? test.now.floor : 0;
        state_pin(test.state, test.pinned);
    } else if (event < 26) {
        check_floor_for_bytes();
    } else if (event < 50 && test.view) {
        check_reads(test.view, &test.viewed, test.view_pinned);
    } else if (event < 120) {
        check_reads(test.state, &test.now, test.pinned);
    } else if (event < 122) {
        flush_after_a_full_disk();
        if (below(2))
            crash();
    }
}

static void all_reads_follow_the_model(void **fixture) {
    (void)fixture;
    for (unsigned seed = 1; seed <= seeds; seed++) {
        char *directory = make_directory_in_memory();

        print_message("seed %u\n", seed);
        memset(&test, 0, sizeof test);
        test.random = seed;
        test.options = (struct state_options){directory, 8192U << seed % 5, 512U << seed % 6, true};
        test.state = open_state_with(&test.options);
        for (int round = 0; round < ROUNDS; round++)
            play_round();
        crash();
        assert_true(test.merges > 20);
        state_close(test.state);
        remove_directory(directory);
    }
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_reads_follow_the_model)};

    if (argc > 1)
        seeds = (unsigned)strtoul(argv[1], NULL, 10);
    return cmocka_run_group_tests_name("state_model", tests, NULL, NULL);
}
