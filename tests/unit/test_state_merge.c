/* A state whose changes wait in tables: it reads the same wherever a merge is, and a crash leaves
 * whole merges. */
#include <endian.h>
#include <errno.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "store/state/table.h"
#include "system_calls.h"
#include "test_state_fixture.h"

enum { KEYS = 60, KEY_SIZE = 3, VALUE_MAX = 9000, SMALL_CACHE = 1024 * 1024 };

struct fixture {
    char *directory;
    struct state *state;
};

static void open_fixture(struct fixture *f) {
    struct state_options options = {
        .directory = f->directory, .cache_size = SMALL_CACHE, .merges_later = true};
    struct failure failure;

    assert_int_equal(state_open(&f->state, &options, &failure), 0);
}

static int setup(void **data) {
    struct fixture *f = xcalloc(1, sizeof *f);

    f->directory = make_directory_in_memory();
    open_fixture(f);
    *data = f;
    return 0;
}

static int teardown(void **data) {
    struct fixture *f = *data;

    system_call_hook = NULL;
    state_close(f->state);
    remove_directory(f->directory);
    free(f);
    return 0;
}

static void finish_merge(struct state *state) {
    do
        assert_int_equal(state_merge_step(state, 10), 0);
    while (state_get_backlog(state).rows > 0);
}

/* The index that a start finds when the process is killed now. */
static uint64_t index_after_kill(const struct fixture *f, size_t value_size) {
    char *copy = make_directory_in_memory();
    struct state *state;
    uint64_t index;

    copy_directory(f->directory, copy);
    state = open_state(copy, 0);
    index = model_verify(state, value_size);
    state_close(state);
    remove_directory(copy);
    return index;
}

/* ---- against a model ---- */

/* A value follows from its stamp; 0: there is no such key. */
struct stamps {
    unsigned of[KEYS];
};

static unsigned draw(unsigned limit) {
    static unsigned seed = 1;

    return (unsigned)rand_r(&seed) % limit;
}

static const char *name_of(int key) {
    static char name[16];

    snprintf(name, sizeof name, "k%02d", key);
    return name;
}

static struct state_record record_of(unsigned stamp) {
    static uint8_t value[VALUE_MAX];
    size_t size = stamp % (stamp % 7 == 0 ? VALUE_MAX : 40);

    memset(value, (int)stamp, size);
    return (struct state_record){.modify_revision = stamp, .value = value, .value_size = size};
}

static void assert_record(const struct state_record *record, unsigned stamp) {
    struct state_record expected = record_of(stamp);

    assert_int_equal(record->modify_revision, stamp);
    assert_int_equal(record->value_size, expected.value_size);
    assert_memory_equal(record->value, expected.value, expected.value_size);
}

struct walk {
    struct stamps *stamps;
    int at, direction, left;
    bool deletes;
};

static bool expects_more(struct walk *walk) {
    while (walk->at >= 0 && walk->at < KEYS && walk->stamps->of[walk->at] == 0)
        walk->at += walk->direction;
    return walk->at >= 0 && walk->at < KEYS;
}

static bool visit(void *data, const uint8_t *key, size_t key_size,
                  const struct state_record *record) {
    struct walk *walk = data;

    assert_true(expects_more(walk));
    assert_int_equal(key_size, KEY_SIZE);
    assert_memory_equal(key, name_of(walk->at), KEY_SIZE);
    assert_record(record, walk->stamps->of[walk->at]);
    if (walk->left-- == 0)
        return false;
    if (walk->deletes)
        walk->stamps->of[walk->at] = 0;
    walk->at += walk->direction;
    return true;
}

static void compare(struct state *state, struct stamps *stamps) {
    int key = (int)draw(KEYS);
    size_t from_size = draw(4) == 0 ? 0 : KEY_SIZE;
    struct walk up = {stamps, from_size ? key : 0, 1, KEYS, false};
    struct walk down = {stamps, (from_size ? key : KEYS) - 1, -1, KEYS, false};
    struct state_record record;

    assert_int_equal(state_get(state, name_of(key), KEY_SIZE, &record),
                     stamps->of[key] ? 0 : ERROR_NOT_FOUND);
    if (stamps->of[key])
        assert_record(&record, stamps->of[key]);
    assert_int_equal(state_walk(state, name_of(key), from_size, visit, &up), 0);
    assert_false(expects_more(&up));
    assert_int_equal(state_walk_back(state, name_of(key), from_size, visit, &down), 0);
    assert_false(expects_more(&down));
}

static void change(struct state *state, struct stamps *stamps, int key) {
    struct walk walk = {stamps, key, 1, 3, true};
    struct state_record record;

    switch (draw(8)) {
    case 0:
        assert_int_equal(state_walk_deleting(state, name_of(key), KEY_SIZE, visit, &walk), 0);
        break;
    case 1:
        assert_int_equal(state_delete(state, name_of(key), KEY_SIZE),
                         stamps->of[key] ? 0 : ERROR_NOT_FOUND);
        stamps->of[key] = 0;
        break;
    default:
        stamps->of[key] = 1 + draw(1000000);
        record = record_of(stamps->of[key]);
        assert_int_equal(state_put(state, name_of(key), KEY_SIZE, &record), 0);
    }
}

/* Of few keys, so that one changes several times. */
static void transact(struct state *state, struct stamps *stamps, uint64_t index) {
    struct stamps before = *stamps;
    unsigned first = draw(KEYS - 2);

    assert_int_equal(state_begin(state), 0);
    for (unsigned parts = draw(4); parts > 0; parts--) {
        struct stamps before_part = *stamps;
        bool keep = draw(3) > 0;

        state_begin_part(state);
        for (unsigned changes = draw(4); changes > 0; changes--)
            change(state, stamps, (int)(first + draw(3)));
        state_end_part(state, keep);
        if (!keep)
            *stamps = before_part;
        compare(state, stamps);
    }
    if (draw(5) > 0) {
        assert_int_equal(state_commit(state, index, 1), 0);
        return;
    }
    state_abort(state);
    *stamps = before;
}

static void reads_follow_a_model_wherever_a_merge_is(void **data) {
    struct fixture *f = *data;
    struct stamps stamps = {0};
    unsigned within_merges = 0;

    for (uint64_t index = 1; index <= 3000; index++) {
        transact(f->state, &stamps, index);
        if (draw(3) == 0)
            assert_int_equal(state_merge_step(f->state, 1 + draw(5)), 0);
        within_merges += state_get_backlog(f->state).rows > 0;
        if (index % 500 == 0) {
            assert_int_equal(state_merge_all(f->state), 0);
            state_close(f->state);
            open_fixture(f);
        }
        compare(f->state, &stamps);
    }
    assert_in_range(within_merges, 1000, 2900);
}

/* ---- merges ---- */

static void a_checkpoint_within_a_merge_keeps_the_merge_before(void **data) {
    struct fixture *f = *data;
    uint64_t durable;

    assert_int_equal(model_apply(f->state, 10, 100), 0);
    finish_merge(f->state);
    assert_int_equal(model_apply(f->state, 10, 100), 0);
    assert_int_equal(state_merge_step(f->state, 20), 0);
    assert_int_equal(model_apply(f->state, 10, 100), 0);
    assert_int_equal(state_checkpoint(f->state, &durable), 0);
    assert_int_equal(durable, 10 * MODEL_BATCH);
    assert_int_equal(index_after_kill(f, 100), durable);
    finish_merge(f->state);
    assert_int_equal(state_checkpoint(f->state, &durable), 0);
    assert_int_equal(durable, 20 * MODEL_BATCH);
    assert_int_equal(index_after_kill(f, 100), durable);
}

static int fill_the_log(const struct system_call *call) {
    return system_call_writes(call) && system_call_is_below(call, "/log.") ? ENOSPC
                                                                           : SYSTEM_CALL_IS_MADE;
}

static void a_merge_that_finds_no_space_goes_on_later(void **data) {
    struct fixture *f = *data;
    uint64_t durable;
    int r = 0;

    assert_int_equal(model_apply(f->state, 10, VALUE_MAX), 0);
    system_call_hook = fill_the_log;
    for (int i = 0; r == 0 && i < MODEL_KEYS; i++)
        r = state_merge_step(f->state, 1);
    assert_int_equal(r, -ENOSPC);
    assert_true(state_get_backlog(f->state).rows_done > 0);
    system_call_hook = NULL;
    assert_int_equal(model_verify(f->state, VALUE_MAX), 10 * MODEL_BATCH);
    finish_merge(f->state);
    assert_int_equal(state_checkpoint(f->state, &durable), 0);
    assert_int_equal(index_after_kill(f, VALUE_MAX), 10 * MODEL_BATCH);
}

static void put_all(struct state *state, unsigned stamp) {
    struct state_record record = record_of(stamp);

    assert_int_equal(state_begin(state), 0);
    for (int key = 0; key < KEYS; key++)
        assert_int_equal(state_put(state, name_of(key), KEY_SIZE, &record), 0);
    assert_int_equal(state_commit(state, 1, 1), 0);
}

static void keys_that_are_put_again_weigh_no_more(void **data) {
    struct fixture *f = *data;
    uint64_t weight;

    put_all(f->state, 30);
    weight = state_weight(f->state);
    put_all(f->state, 110);
    assert_int_equal(state_weight(f->state), weight);
}

static void deleted_keys_weigh_as_their_values_and_slow_walks_down(void **data) {
    struct fixture *f = *data;
    struct stamps none = {0};

    put_all(f->state, 7000);
    finish_merge(f->state);
    assert_int_equal(state_begin(f->state), 0);
    for (int key = 0; key < KEYS; key++)
        assert_int_equal(state_delete(f->state, name_of(key), KEY_SIZE), 0);
    assert_int_equal(state_commit(f->state, 2, 1), 0);
    assert_true(state_get_backlog(f->state).weight / KEYS >= 7000);
    assert_false(state_get_backlog(f->state).slows_walks);
    for (int i = 0; i < 100; i++)
        compare(f->state, &none);
    assert_true(state_get_backlog(f->state).slows_walks);
    assert_int_equal(state_merge_step(f->state, KEYS), 0);
    assert_in_range(state_get_backlog(f->state).rows_done, 1,
                    KEYS * 2 / 3); /* a step ends by their bytes */
}

/* Bytes that end with their own checksum all have the same one. */
static void keys_with_equal_hashes_are_all_found(void **data) {
    struct table *table = table_new();
    uint32_t words[2];
    struct table_key key = {.bytes = {(const uint8_t *)words, sizeof words}};

    (void)data;
    for (uint32_t i = 0; i < 400; i++) {
        words[0] = i % 200;
        words[1] = htole32(crc32c(0, words, sizeof *words));
        assert_int_equal(crc32c(0, words, sizeof words), 0x48674bc7);
        if (i < 200)
            assert_null(table_find(table, key));
        else
            assert_memory_equal(table_find(table, key)->value, words, sizeof words);
        table_put(table, key, key.bytes);
    }
    assert_int_equal(table_rows(table), 200);
    table_free(table);
}

#define MERGE_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        MERGE_TEST(reads_follow_a_model_wherever_a_merge_is),
        MERGE_TEST(a_checkpoint_within_a_merge_keeps_the_merge_before),
        MERGE_TEST(a_merge_that_finds_no_space_goes_on_later),
        MERGE_TEST(keys_that_are_put_again_weigh_no_more),
        MERGE_TEST(deleted_keys_weigh_as_their_values_and_slow_walks_down),
        cmocka_unit_test(keys_with_equal_hashes_are_all_found),
    };

    return cmocka_run_group_tests_name("state_merge", tests, NULL, NULL);
}
