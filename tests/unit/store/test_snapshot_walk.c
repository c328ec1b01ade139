/* A snapshot holds the state at its index, whatever is applied while the snapshot is read. */
#include "tests/support/store/state_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "store/state/snapshot.h"

/* ---- a model: a pool of names, each of which may exist as a key and as a shared record ---- */

enum { POOL = 300, LARGE = 20000, SNAPSHOTS_MAX = 6 };

struct pool_key {
    uint8_t data[64];
    size_t size;
};

/* A key and a shared record of the model. The key is absent if its version is 0, and the record if
 * its revision is 0. Their contents follow from their last revisions. */
struct item {
    struct state_record record;
    uint64_t shared_revision;
    size_t shared_size;
};

struct model {
    struct item items[POOL];
};

static struct pool_key pool[POOL];
static uint64_t chance;

/* xorshift64 */
static uint64_t draw(uint64_t below) {
    chance ^= chance << 13;
    chance ^= chance >> 7;
    chance ^= chance << 17;
    return chance % below;
}

static int order(const void *left, const void *right) {
    const struct pool_key *a = left, *b = right;
    size_t common = a->size < b->size ? a->size : b->size;
    int result = memcmp(a->data, b->data, common);

    if (result != 0)
        return result;
    return a->size < b->size ? -1 : a->size > b->size;
}

/* Fills the pool with keys of all lengths. They consist of only a few letters, so that many are
 * prefixes of others. */
static void fill_pool(void) {
    for (size_t i = 0; i < POOL; i++) {
        char number[8];

        pool[i].size = (size_t)draw(20);
        for (size_t k = 0; k < pool[i].size; k++)
            pool[i].data[k] = (uint8_t)"\0a\xff"[draw(3)];
        snprintf(number, sizeof number, "%03zu", i);
        memcpy(pool[i].data + pool[i].size, number, 3);
        pool[i].size += 3;
    }
    qsort(pool, POOL, sizeof pool[0], order);
}

static void fill_value(uint8_t *value, size_t size, uint64_t revision) {
    for (size_t i = 0; i < size; i++)
        value[i] = (uint8_t)(revision * 31 + i * 7 + i / 256);
}

/* Puts or deletes a random shared record. Some records are empty, which differs from being
 * absent. */
static void change_shared(struct state *state, struct model *model, uint64_t index) {
    static uint8_t data[LARGE];
    size_t i = (size_t)draw(POOL);
    struct bytes name = {pool[i].data, pool[i].size};
    struct item *item = &model->items[i];

    if (draw(3) == 0) {
        assert_int_equal(state_delete_shared(state, name),
                         item->shared_revision ? 0 : ERROR_NOT_FOUND);
        item->shared_revision = 0;
        return;
    }
    item->shared_revision = index;
    item->shared_size = (size_t)draw(draw(20) == 0 ? LARGE : 4);
    fill_value(data, item->shared_size, index);
    assert_int_equal(state_put_shared(state, name, (struct bytes){data, item->shared_size}), 0);
}

static void change(struct state *state, struct model *model, uint64_t index) {
    static uint8_t value[LARGE];
    size_t i = (size_t)draw(POOL);
    struct state_record *record = &model->items[i].record;

    if (draw(3) == 0) {
        assert_int_equal(state_delete(state, pool[i].data, pool[i].size, index),
                         record->version ? 0 : ERROR_NOT_FOUND);
        *record = (struct state_record){0};
        return;
    }
    if (record->version++ == 0)
        record->create_revision = index;
    record->modify_revision = index;
    record->lease = draw(2) == 0 ? draw(index) : 0;
    record->value_size = (size_t)draw(draw(20) == 0 ? LARGE : 200);
    record->value = value;
    fill_value(value, record->value_size, index);
    assert_int_equal(state_put(state, pool[i].data, pool[i].size, record), 0);
}

/* One transaction, which may be aborted. */
static void transact(struct state *state, struct model *model, uint64_t *index) {
    struct model copy = *model;
    uint64_t count = 1 + draw(20);

    assert_int_equal(state_begin(state), 0);
    for (uint64_t i = 1; i <= count; i++)
        (draw(3) == 0 ? change_shared : change)(state, &copy, *index + i);
    if (draw(4) == 0) {
        state_abort(state);
        return;
    }
    *model = copy;
    *index += count;
    assert_int_equal(state_commit(state, *index, 1), 0);
}

/* ---- reading a snapshot against the model ---- */

struct reading {
    struct snapshot *snapshot;
    struct model model; /* as it was when the snapshot began */
    struct snapshot_reader reader;
    size_t next; /* an index into the pool */
    size_t next_shared;
    bool done;
};

static void begin_reading(struct reading *reading, struct state *state, const struct model *model) {
    *reading = (struct reading){.model = *model};
    assert_int_equal(snapshot_open(&reading->snapshot, state), 0);
    snapshot_reader_init(&reading->reader, snapshot_header(reading->snapshot)->index);
}

static void end_reading(struct reading *reading) {
    snapshot_close(reading->snapshot);
    snapshot_reader_deinit(&reading->reader);
    *reading = (struct reading){0};
}

static void skip_missing(struct reading *reading) {
    while (reading->next < POOL && reading->model.items[reading->next].record.version == 0)
        reading->next++;
}

static void skip_missing_shared(struct reading *reading) {
    while (reading->next_shared < POOL &&
           reading->model.items[reading->next_shared].shared_revision == 0)
        reading->next_shared++;
}

static void compare_bytes(const void *found, size_t size, size_t expected_size, uint64_t revision) {
    static uint8_t expected[LARGE];

    assert_int_equal(size, expected_size);
    fill_value(expected, size, revision);
    if (size > 0)
        assert_memory_equal(found, expected, size);
}

static void compare_shared(struct reading *reading, const struct snapshot_shared *shared) {
    const struct item *expected;

    skip_missing_shared(reading);
    assert_true(reading->next_shared < POOL);
    assert_int_equal(shared->name.size, pool[reading->next_shared].size);
    assert_memory_equal(shared->name.data, pool[reading->next_shared].data, shared->name.size);
    expected = &reading->model.items[reading->next_shared++];
    compare_bytes(shared->data.data, shared->data.size, expected->shared_size,
                  expected->shared_revision);
}

static void compare_record(struct reading *reading, const struct snapshot_record *record) {
    const struct state_record *expected;

    skip_missing(reading);
    assert_true(reading->next < POOL);
    assert_int_equal(record->key_size, pool[reading->next].size);
    assert_memory_equal(record->key, pool[reading->next].data, record->key_size);
    expected = &reading->model.items[reading->next++].record;
    assert_int_equal(record->record.create_revision, expected->create_revision);
    assert_int_equal(record->record.modify_revision, expected->modify_revision);
    assert_int_equal(record->record.version, expected->version);
    assert_int_equal(record->record.lease, expected->lease);
    compare_bytes(record->record.value, record->record.value_size, expected->value_size,
                  expected->modify_revision);
}

static void read_step(struct reading *reading, size_t max_bytes) {
    struct buffer bytes = BUFFER_NULL;
    struct snapshot_chunk chunk;
    struct failure failure;
    bool last;

    assert_int_equal(snapshot_next(reading->snapshot, max_bytes, &bytes, &last), 0);
    if (snapshot_reader_decode(&reading->reader, bytes.data, bytes.size, &chunk, &failure) != 0)
        fail_msg("%s", failure.message);
    assert_int_equal(chunk.last, last);
    for (size_t i = 0; i < chunk.count; i++)
        compare_record(reading, &chunk.records[i]);
    for (size_t i = 0; i < chunk.shared_count; i++)
        compare_shared(reading, &chunk.shared[i]);
    snapshot_reader_accept(&reading->reader, &chunk);
    snapshot_chunk_deinit(&chunk);
    buffer_deinit(&bytes);
    reading->done = last;
    if (last) {
        skip_missing(reading);
        skip_missing_shared(reading);
        assert_int_equal(reading->next, POOL);
        assert_int_equal(reading->next_shared, POOL);
    }
}

static void run_seed(struct state *state, struct model *model, uint64_t *index, uint64_t seed) {
    struct reading readings[SNAPSHOTS_MAX] = {0};
    unsigned finished = 0;

    chance = seed * 0x9e3779b97f4a7c15ULL + 1;
    while (finished < 12) {
        struct reading *reading = &readings[draw(SNAPSHOTS_MAX)];

        transact(state, model, index);
        if (draw(3) != 0)
            continue;
        if (!reading->snapshot) {
            begin_reading(reading, state, model);
            continue;
        }
        read_step(reading, 1 + (size_t)draw(draw(2) ? 20000 : 300));
        if (reading->done || draw(40) == 0) {
            finished += reading->done;
            end_reading(reading);
        }
    }
    for (size_t i = 0; i < SNAPSHOTS_MAX; i++)
        if (readings[i].snapshot)
            end_reading(&readings[i]);
}

static void the_stream_is_the_state_at_its_index(void **fixture) {
    struct state *state = open_state(*fixture, 0);
    struct model model = {0};
    uint64_t index = 0;

    chance = 1;
    fill_pool();
    transact(state, &model, &index);
    for (uint64_t seed = 1; seed <= 12; seed++)
        run_seed(state, &model, &index, seed);
    state_close(state);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_DIRECTORY(the_stream_is_the_state_at_its_index),
    };

    return cmocka_run_group_tests_name("snapshot_walk", tests, NULL, NULL);
}
