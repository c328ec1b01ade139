/*
 * Random leases, sessions and writes, compared with a simple model: a table of the keys with their
 * leases, and the result of every write. RAFTKV_KV_SEED=N runs one seed.
 */
#include "tests/support/store/latest.h"
#include "tests/support/store/kv_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "kv/mvcc/events.h"
#include "kv/kv.h"
#include "proto/bytes.h"
#include "store/state/stage.h"

enum { GROUPS = 3, GROUP = 4, KEYS = GROUPS * GROUP, SEEDS = 10, STEPS = 300, VALUE_MAX = 40 };

/* ---- the model ---- */

struct key {
    bool exists;
    uint64_t create_revision, modify_revision, version, lease;
    size_t value_size;
};

struct operation {
    enum { PUT, DELETE, DELETE_RANGE } kind;
    unsigned key; /* a range covers this key and all later ones in its group */
    size_t value_size;
    uint64_t lease;
};

struct write {
    enum { ONE, TRANSACTION, GRANT, END } kind; /* ONE: as PutCommand or DeleteCommand */
    struct operation operations[GROUPS];
    unsigned count;
    uint64_t ttl_ms, lease;
};

struct answer {
    enum error_code code;
    uint64_t revision, deleted;
    bool existed;
    uint8_t *transaction;
    size_t transaction_size;
};

struct lease {
    uint64_t id, ttl_ms;
    bool ended;
    uint64_t answered, last_number;
    struct write writes[STEPS]; /* by number */
    struct answer answers[STEPS];
};

struct world {
    struct kv_fixture kv;
    struct key keys[KEYS];
    struct lease *leases[STEPS];
    unsigned lease_count;
    struct buffer history;
    uint64_t history_from; /* revision */
};

static bool is_alive(const struct world *world, uint64_t lease) {
    for (unsigned i = 0; i < world->lease_count; i++)
        if (world->leases[i]->id == lease)
            return !world->leases[i]->ended;
    return false;
}

static void model_delete(struct key *key, bool *ret_existed) {
    *ret_existed = key->exists;
    *key = (struct key){0};
}

static void model_put(struct key *key, const struct operation *put, uint64_t revision,
                      bool *ret_existed) {
    *ret_existed = key->exists;
    if (!key->exists)
        key->create_revision = revision;
    key->exists = true;
    key->modify_revision = revision;
    key->version++;
    key->value_size = put->value_size;
    key->lease = put->lease;
}

/* Applies a write to the model's keys. */
static enum error_code model_write(struct world *world, const struct write *write,
                                   struct answer *ret) {
    bool existed = false;

    for (unsigned i = 0; i < write->count; i++)
        if (write->operations[i].lease && !is_alive(world, write->operations[i].lease))
            return ERROR_NOT_FOUND;
    for (unsigned i = 0; i < write->count; i++) {
        const struct operation *operation = &write->operations[i];
        unsigned end = (operation->key / GROUP + 1) * GROUP;

        if (operation->kind == PUT)
            model_put(&world->keys[operation->key], operation, world->kv.next, &existed);
        for (unsigned key = operation->key; operation->kind != PUT && key < end; key++) {
            model_delete(&world->keys[key], &existed);
            if (operation->kind == DELETE)
                break;
        }
    }
    ret->existed = write->kind == ONE && existed;
    return ERROR_OK;
}

static struct lease *new_lease(struct world *world, uint64_t ttl_ms) {
    struct lease *lease = xcalloc(1, sizeof *lease);

    lease->id = world->kv.next;
    lease->ttl_ms = ttl_ms;
    world->leases[world->lease_count++] = lease;
    return lease;
}

static enum error_code model_end(struct world *world, uint64_t lease, struct answer *ret) {
    bool existed;

    if (!is_alive(world, lease))
        return ERROR_NOT_FOUND;
    for (unsigned i = 0; i < KEYS; i++)
        if (world->keys[i].lease == lease) {
            model_delete(&world->keys[i], &existed);
            ret->deleted++;
        }
    for (unsigned i = 0; i < world->lease_count; i++)
        world->leases[i]->ended |= world->leases[i]->id == lease;
    return ERROR_OK;
}

static struct answer model_execute(struct world *world, const struct write *write) {
    struct answer answer = {.revision = world->kv.next};

    if (write->kind == GRANT)
        new_lease(world, write->ttl_ms);
    else if (write->kind == END)
        answer.code = model_end(world, write->lease, &answer);
    else
        answer.code = model_write(world, write, &answer);
    return answer;
}

/* ---- what is written ---- */

static uint64_t any_lease(struct world *world) {
    unsigned recent = world->lease_count < 5 ? world->lease_count : 5;

    return recent
               ? world->leases[world->lease_count - 1 - kv_fixture_random(&world->kv, recent)]->id
               : 1000000;
}

static struct write make_write(struct world *world) {
    struct write write = {.kind = kv_fixture_random(&world->kv, 8)
                                      ? kv_fixture_random(&world->kv, 2)
                                      : GRANT + kv_fixture_random(&world->kv, 2)};

    write.ttl_ms = 1000 + kv_fixture_random(&world->kv, 1000000);
    write.lease = any_lease(world);
    if (write.kind == ONE)
        write.count = 1;
    else if (write.kind == TRANSACTION)
        write.count = 1 + kv_fixture_random(&world->kv, GROUPS);
    for (unsigned i = 0; i < write.count; i++)
        write.operations[i] = (struct operation){
            .kind = kv_fixture_random(&world->kv, 3)
                        ? PUT
                        : DELETE + kv_fixture_random(&world->kv, write.kind == ONE ? 1 : 2),
            .key = i * GROUP + kv_fixture_random(&world->kv, GROUP),
            .value_size = kv_fixture_random(&world->kv, VALUE_MAX),
        };
    for (unsigned i = 0; i < write.count; i++)
        if (write.kind == TRANSACTION && write.operations[i].kind == PUT &&
            kv_fixture_random(&world->kv, 3))
            write.operations[i].lease = any_lease(world);
    return write;
}

static const uint8_t value[VALUE_MAX];

static ProtobufCBinaryData name_key(unsigned number) {
    static const char names[] = "abcdefghijklmnopqrstuvwxyz";

    return bytes_field(names + number, 1);
}

static void encode_transaction(const struct write *write, uint8_t **ret_data, size_t *ret_size) {
    Raftkv__V1__TransactionRequest request = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operations[GROUPS], *pointers[GROUPS];
    Raftkv__V1__DeleteRequest deletes[GROUPS];
    Raftkv__V1__KeyRange ranges[GROUPS];
    Raftkv__V1__PutRequest puts[GROUPS];

    for (unsigned i = 0; i < write->count; i++) {
        const struct operation *from = &write->operations[i];

        raftkv__v1__transaction_operation__init(&operations[i]);
        raftkv__v1__delete_request__init(&deletes[i]);
        raftkv__v1__key_range__init(&ranges[i]);
        raftkv__v1__put_request__init(&puts[i]);
        puts[i].key = deletes[i].key = ranges[i].from = name_key(from->key);
        ranges[i].to = name_key((from->key / GROUP + 1) * GROUP);
        puts[i].value = bytes_field(value, from->value_size);
        puts[i].lease = from->lease;
        deletes[i].range = from->kind == DELETE_RANGE ? &ranges[i] : NULL;
        operations[i].body_case = from->kind == PUT
                                      ? RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT
                                      : RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
        if (from->kind == PUT)
            operations[i].put = &puts[i];
        else
            operations[i].delete_ = &deletes[i];
        pointers[i] = &operations[i];
    }
    request.operations = pointers;
    request.n_operations = write->count;
    kv_encode_transaction(&request, ret_data, ret_size);
}

static void encode(const struct write *write, uint8_t **ret_data, size_t *ret_size) {
    const struct operation *first = &write->operations[0];
    ProtobufCBinaryData key = name_key(first->key);

    if (write->kind == GRANT)
        kv_encode_grant_lease(write->ttl_ms, 0, ret_data, ret_size);
    else if (write->kind == END)
        kv_encode_end_lease(write->lease, 0, ret_data, ret_size);
    else if (write->kind == TRANSACTION)
        encode_transaction(write, ret_data, ret_size);
    else if (first->kind == PUT)
        kv_encode_put(key.data, key.len, value, first->value_size, ret_data, ret_size);
    else
        kv_encode_delete(key.data, key.len, ret_data, ret_size);
}

/* ---- comparing ---- */

static struct answer take_answer(struct kv_result *result) {
    struct answer answer = {
        .code = result->code,
        .revision = result->revision,
        .deleted = result->deleted,
        .existed = result->existed,
    };

    if (result->transaction) {
        answer.transaction =
            xmalloc(raftkv__v1__transaction_response__get_packed_size(result->transaction) + 1);
        answer.transaction_size =
            raftkv__v1__transaction_response__pack(result->transaction, answer.transaction);
    }
    kv_result_deinit(result);
    return answer;
}

static void assert_same_answer(const struct answer *a, const struct answer *b) {
    assert_int_equal(a->code, b->code);
    assert_int_equal(a->revision, b->revision);
    assert_int_equal(a->deleted, b->deleted);
    assert_int_equal(a->existed, b->existed);
}

/* Watches must get the changes, and nothing else. */
static void check_changes(struct world *world, const struct key *before, uint64_t ended_lease,
                          const struct kv_changes *changes) {
    unsigned expected = 0, found = 0;

    for (unsigned i = 0; i < KEYS; i++)
        expected += before[i].modify_revision != world->keys[i].modify_revision;
    for (; found < changes->count; found++) {
        struct kv_change change = changes->events[found].change;
        unsigned at = (unsigned)(change.key.data[0] - 'a');

        assert_int_equal(change.revision, world->kv.next);
        assert_int_equal(change.number, found);
        assert_int_equal(change.deleted, !world->keys[at].exists);
        assert_int_equal(change.previous_revision, before[at].modify_revision);
        assert_int_equal(change.lease, change.deleted ? ended_lease : world->keys[at].lease);
        changes_encode(&change, &world->history);
    }
    assert_int_equal(found, expected);
}

static void check_keys(struct world *world) {
    for (unsigned i = 0; i < KEYS; i++) {
        const struct key *key = &world->keys[i];
        struct kv_item item = {0};
        uint64_t revision;
        int r = latest_get(world->kv.state, name_key(i).data, 1, &item, &revision);

        assert_int_equal(r, key->exists ? 0 : ERROR_NOT_FOUND);
        assert_int_equal(item.create_revision, key->create_revision);
        assert_int_equal(item.modify_revision, key->modify_revision);
        assert_int_equal(item.version, key->version);
        assert_int_equal(item.lease, key->lease);
        assert_int_equal(item.value_size, key->value_size);
        kv_item_deinit(&item);
    }
}

static void check_lease(struct world *world, const struct lease *lease,
                        const struct kv_lease *stored) {
    uint64_t count = 0, bytes = 0;
    struct kv_list list;

    assert_int_equal(stored->id, lease->id);
    assert_int_equal(stored->ttl_ms, lease->ttl_ms);
    assert_int_equal(kv_read_lease_keys(world->kv.state, lease->id, (struct bytes){0}, KEYS, &list),
                     0);
    for (unsigned i = 0; i < KEYS; i++) {
        if (world->keys[i].lease != lease->id)
            continue;
        assert_true(count < list.count);
        assert_memory_equal(list.items[count].key, name_key(i).data, 1);
        bytes += 1 + world->keys[i].value_size;
        count++;
    }
    assert_int_equal(list.count, count);
    assert_false(list.more);
    assert_int_equal(stored->keys, count);
    assert_int_equal(stored->bytes, bytes);
    kv_list_deinit(&list);
}

static void check_leases(struct world *world) {
    struct kv_lease leases[STEPS];
    size_t count, at = 0;

    assert_int_equal(kv_read_leases(world->kv.state, 0, STEPS, leases, &count), 0);
    for (unsigned i = 0; i < world->lease_count; i++) {
        if (world->leases[i]->ended)
            continue;
        assert_true(at < count);
        check_lease(world, world->leases[i], &leases[at++]);
    }
    assert_int_equal(at, count);
}

/* ---- a step ---- */

/* Applies an encoded command, and frees `data`. */
static struct answer apply(struct world *world, uint8_t *data, size_t size,
                           struct kv_changes *ret_changes) {
    struct log_entry entry = {.term = 1, .type = ENTRY_COMMAND, .data = data, .size = size};
    struct kv_result result;
    size_t done;

    assert_int_equal(kv_apply_some(world->kv.state, world->kv.next, &entry, 1, UINT64_MAX, true,
                                   &result, &done, ret_changes),
                     0);
    free(data);
    return take_answer(&result);
}

/* Chooses a session, a new or repeated write number, and the acknowledged numbers, and predicts the
 * result. Returns whether the write must be executed. */
static bool begin_session(struct world *world, struct write *write, struct lease **ret_session,
                          struct kv_session_write *ret, struct answer *ret_expected) {
    unsigned recent = world->lease_count < 4 ? world->lease_count : 4;
    struct lease *session =
        world->leases[world->lease_count - 1 - kv_fixture_random(&world->kv, recent)];
    bool again = session->last_number > 0 && kv_fixture_random(&world->kv, 2);
    uint64_t number =
        again ? 1 + kv_fixture_random(&world->kv, session->last_number) : ++session->last_number;

    *ret_session = session;
    *ret = (struct kv_session_write){session->id, number,
                                     kv_fixture_random(&world->kv, 2) ? session->answered : 0};
    if (kv_fixture_random(&world->kv, 4) == 0)
        ret->answered = kv_fixture_random(&world->kv, number);
    *ret_expected = (struct answer){.revision = world->kv.next};
    if (again)
        *write = session->writes[number];
    session->writes[number] = *write;
    if (session->ended)
        return ret_expected->code = ERROR_SESSION_ENDED, false;
    if (number <= session->answered)
        return ret_expected->code = ERROR_INVALID_ARGUMENT, false;
    if (ret->answered > session->answered)
        session->answered = ret->answered;
    if (again)
        *ret_expected = session->answers[number];
    return !again;
}

static void step(struct world *world) {
    struct write write = make_write(world);
    struct kv_session_write session_write = {0};
    struct kv_changes changes = {0};
    struct lease *session = NULL;
    struct key before[KEYS];
    struct answer expected, answer;
    bool is_new = true;
    uint8_t *data;
    size_t size;

    memcpy(before, world->keys, sizeof before);
    if (world->lease_count > 0 && kv_fixture_random(&world->kv, 2))
        is_new = begin_session(world, &write, &session, &session_write, &expected);
    if (is_new)
        expected = model_execute(world, &write);
    encode(&write, &data, &size);
    if (session)
        kv_encode_session(&session_write, &data, &size);
    answer = apply(world, data, size, &changes);
    assert_same_answer(&answer, &expected);
    if (!is_new && expected.transaction) {
        assert_int_equal(answer.transaction_size, expected.transaction_size);
        assert_memory_equal(answer.transaction, expected.transaction, answer.transaction_size);
    }
    check_changes(world, before, write.kind == END ? write.lease : 0, &changes);
    kv_changes_deinit(&changes);
    if (session && is_new)
        session->answers[session_write.number] = answer;
    else
        free(answer.transaction);
    world->kv.next++;
}

static struct world *world_new(uint64_t seed) {
    struct world *world = xcalloc(1, sizeof *world);

    kv_fixture_init(&world->kv);
    world->history_from = 1;
    world->kv.random = seed;
    return world;
}

static void world_free(struct world *world) {
    for (unsigned i = 0; i < world->lease_count; i++) {
        for (unsigned k = 0; k < STEPS; k++)
            free(world->leases[i]->answers[k].transaction);
        free(world->leases[i]);
    }
    buffer_deinit(&world->history);
    kv_fixture_deinit(&world->kv);
    free(world);
}

static void check_history(struct world *world) {
    _cleanup_(buffer_deinit) struct buffer history = BUFFER_NULL;
    struct kv_position from = {.revision = world->history_from};
    struct kv_event_slice slice = {0};
    struct kv_interest all = {0};

    assert_int_equal(kv_read_events(world->kv.state, from, &all, 1, &slice), 0);
    assert_int_equal(slice.next.revision, world->kv.next);
    for (size_t i = 0; i < slice.events.count; i++)
        changes_encode(&slice.events.events[i].change, &history);
    kv_changes_deinit(&slice.events);
    assert_int_equal(history.size, world->history.size);
    assert_memory_equal(history.data, world->history.data, history.size);
}

static void send_state(struct state *from, struct state *to, const char *directory) {
    _cleanup_(buffer_deinit) struct buffer chunk = BUFFER_NULL;
    struct snapshot *snapshot;
    struct stage *stage;
    bool last = false;

    assert_int_equal(snapshot_open(&snapshot, from), 0);
    assert_int_equal(stage_open(&stage, &(struct state_options){.directory = directory},
                                snapshot_header(snapshot)),
                     0);
    while (!last) {
        chunk.size = 0;
        assert_int_equal(snapshot_next(snapshot, 500, &chunk, &last), 0);
        assert_int_equal(stage_put_chunk(stage, chunk.data, chunk.size, NULL), 0);
    }
    snapshot_close(snapshot);
    assert_int_equal(stage_finish(stage, NULL), 0);
    assert_int_equal(state_switch(to, stage, NULL), 0);
    stage_discard(stage);
}

/* Transfers the state to another member, with which the test continues. That member's history
 * starts at the transfer. */
static void move_to_another_member(struct world *world) {
    char *directory = make_directory();
    struct state *state = open_state(directory, 0);
    uint64_t before, after;

    send_state(world->kv.state, state, directory);
    assert_int_equal(state_hash(world->kv.state, &before), 0);
    assert_int_equal(state_hash(state, &after), 0);
    assert_true(before == after);
    kv_fixture_deinit(&world->kv);
    world->kv.state = state;
    world->kv.directory = directory;
    world->history.size = 0;
    world->history_from = world->kv.next;
}

static void leases_and_sessions_do_what_the_model_does(void **state) {
    const char *wanted = getenv("RAFTKV_KV_SEED");
    uint64_t first = wanted ? strtoull(wanted, NULL, 0) : 1, count = wanted ? 1 : SEEDS;

    (void)state;
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct world *world = world_new(seed);

        print_message("RAFTKV_KV_SEED=%llu\n", (unsigned long long)seed);
        while (world->kv.next < STEPS) {
            step(world);
            check_keys(world);
            check_leases(world);
            if (world->kv.next == STEPS / 2)
                move_to_another_member(world);
        }
        check_history(world);
        world_free(world);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leases_and_sessions_do_what_the_model_does),
    };

    return cmocka_run_group_tests_name("kv leases and sessions, against a model", tests, NULL,
                                       NULL);
}
