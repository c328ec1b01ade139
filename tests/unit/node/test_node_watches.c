/*
 * Watches on whole nodes: a copy that starts from a list and then follows the changes must equal
 * the nodes' state, whatever the nodes and the readers do. Each event is also checked against the
 * copy: an unexpected version means that an event was skipped or repeated.
 */
#include "tests/support/as_root.h"
#include "base/crc32c.h"
#include "tests/defects/defects.h"
#include "service/core/core.h"
#include "service/watch/watches.h"
#include "tests/support/store/latest.h"
#include "tests/support/worlds/node_world.h"

enum { KEYS = 24, COPIES = 4, NODES = 3, STEPS = 250 };

struct item {
    uint64_t create_revision, modify_revision, version; /* all 0: the key does not exist */
    uint64_t value;                                     /* the value's checksum */
};

struct copy {
    struct watcher *watcher;   /* NULL: the watch has to be restarted or moved */
    unsigned node, first, end; /* the copy's node, and its keys: first <= key < end */
    /* The copy is complete up to `revision`. Its watch resumes at `resume`; 0: list again first. */
    uint64_t revision, resume;
    bool takes, previous;
    bool pauses;            /* it stops reading after each response with events */
    bool shares_connection; /* its pause stops all copies */
    struct item items[KEYS];
};

static struct copy copies[COPIES];
static const char *wrong; /* the first mismatch; NULL: none */
static uint64_t random_state, events;

static unsigned chance(unsigned of) {
    random_state = random_state * 6364136223846793005ULL + 1442695040888963407ULL;
    return (unsigned)(random_state >> 33) % of;
}

static void name_key(unsigned number, char name[static 16]) {
    snprintf(name, 16, "key-%02u", number);
}

static unsigned number_of(const uint8_t *key, size_t size) {
    assert_int_equal(size, 6);
    return (unsigned)((key[4] - '0') * 10 + key[5] - '0');
}

/* ---- copies ---- */

static void expect(bool condition, const char *reason) {
    if (!condition && !wrong)
        wrong = reason;
}

static void take_event(struct copy *copy, const Raftkv__V1__Event *event) {
    const Raftkv__V1__KeyValue *item = event->item;
    struct item *known = &copy->items[number_of(item->key.data, item->key.len)];
    bool deleted = event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE;

    events++;
    expect(item->modify_revision > copy->revision, "an event is from before what had come");
    expect(copy->previous && known->version > 0 ? event->previous != NULL : !event->previous,
           "a previous value is missing, or there");
    if (event->previous) {
        expect(event->previous->modify_revision == known->modify_revision &&
                   event->previous->version == known->version,
               "a previous value is another one's");
        expect(crc32c(0, event->previous->value.data, event->previous->value.len) == known->value,
               "a previous value is wrong");
    }
    if (deleted) {
        expect(known->version > 0, "a key was deleted that is not there");
        *known = (struct item){0};
        return;
    }
    expect(item->version == known->version + 1, "a change was skipped, or comes twice");
    *known = (struct item){item->create_revision, item->modify_revision, item->version,
                           crc32c(0, item->value.data, item->value.len)};
}

static void take_answer(void *data, const Raftkv__V1__Response *response) {
    struct copy *copy = data;

    if (response->error) {
        copy->resume = response->error->resume_revision;
        expect(copy->resume == 0 || copy->resume == copy->revision + 1,
               "a watch ends with another revision than it has come to");
        copy->revision = 0;
        return;
    }
    for (size_t i = 0; i < response->watch->n_events; i++)
        take_event(copy, response->watch->events[i]);
    expect(response->watch->revision >= copy->revision, "a watch goes back");
    copy->revision = response->watch->revision;
    if (copy->pauses && response->watch->n_events > 0)
        copy->takes = false;
    for (size_t i = 0; copy->shares_connection && i < COPIES; i++)
        copies[i].takes = copy->takes;
}

static bool takes_more(void *data) {
    return ((struct copy *)data)->takes;
}

static struct kv_list read_state(const struct copy *copy) {
    char first[16], end[16];
    struct kv_list_options options = {.limit = LIST_ITEMS_MAX, .max_bytes = LIST_BYTES_MAX};
    struct kv_list list = {0};

    name_key(copy->first, first);
    name_key(copy->end, end);
    options.range.from = (struct bytes){(uint8_t *)first, 6};
    options.range.to = (struct bytes){(uint8_t *)end, 6};
    assert_int_equal(latest_list(world_node(copy->node)->state, &options, &list), 0);
    return list;
}

static struct item item_of(const struct kv_item *item) {
    return (struct item){item->create_revision, item->modify_revision, item->version,
                         crc32c(0, item->value, item->value_size)};
}

static void make_copy(struct copy *copy) {
    struct kv_list list = read_state(copy);

    memset(copy->items, 0, sizeof copy->items);
    for (size_t i = 0; i < list.count; i++)
        copy->items[number_of(list.items[i].key, list.items[i].key_size)] = item_of(&list.items[i]);
    copy->resume = list.revision + 1;
    kv_list_deinit(&list);
}

static bool is_equal(const struct copy *copy) {
    struct kv_list list = read_state(copy);
    size_t there = 0;
    bool equal = true;

    for (unsigned i = 0; i < KEYS; i++)
        there += copy->items[i].version > 0;
    for (size_t i = 0; equal && i < list.count; i++) {
        struct item item = item_of(&list.items[i]);

        equal = memcmp(&item, &copy->items[number_of(list.items[i].key, 6)], sizeof item) == 0;
    }
    equal = equal && there == list.count;
    kv_list_deinit(&list);
    return equal;
}

/* ---- watching ---- */

static Raftkv__V1__Request *decode(const Raftkv__V1__Request *request) {
    ProtobufCMessage *message;
    const char *reason;
    size_t size;
    uint8_t *data = pack(&request->base, 0, &size);

    assert_int_equal(unpack(&raftkv__v1__request__descriptor, data, size, &unpack_client_limits,
                            &message, &reason),
                     0);
    free(data);
    return (Raftkv__V1__Request *)message;
}

static ProtobufCBinaryData bytes(char *name) {
    return (ProtobufCBinaryData){strlen(name), (uint8_t *)name};
}

/* Watches half of the copy's keys as a range, and the other half as single keys. */
static void watch(struct copy *copy) {
    struct watcher_options options = {.send = take_answer, .takes = takes_more, .data = copy};
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__WatchRequest watched = RAFTKV__V1__WATCH_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT, *ranges[] = {&range};
    unsigned middle = (copy->first + copy->end) / 2;
    ProtobufCBinaryData keys[KEYS];
    char names[KEYS][16], from[16];

    if (copy->resume == 0)
        make_copy(copy);
    name_key(copy->first, from);
    name_key(middle, names[0]);
    range.from = bytes(from);
    range.to = bytes(names[0]);
    for (unsigned i = middle; i < copy->end; i++) {
        name_key(i, names[i]);
        keys[watched.n_keys++] = bytes(names[i]);
    }
    watched.keys = keys;
    watched.ranges = ranges;
    watched.n_ranges = 1;
    watched.previous = copy->previous;
    watched.from_revision = copy->resume;
    copy->revision = copy->resume - 1;
    request.id = 7;
    request.body_case = RAFTKV__V1__REQUEST__BODY_WATCH;
    request.watch = &watched;
    copy->watcher = watcher_new(node_service(world_node(copy->node)), &options);
    watcher_handle(copy->watcher, decode(&request));
    node_flush(world_node(copy->node));
}

/* Resumes the watch at this node, from the copy's revision. */
static void move(struct copy *copy, unsigned node) {
    if (copy->watcher && copy->revision > 0)
        copy->resume = copy->revision + 1;
    copy->watcher = watcher_free(copy->watcher);
    copy->node = node;
    watch(copy);
}

static void go_on_with_ended(void) {
    for (size_t i = 0; i < COPIES; i++)
        if (copies[i].revision == 0)
            move(&copies[i], copies[i].node);
}

/* ---- what happens ---- */

static enum error_code answer_code;
static bool answered;

static void note_answer(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    answered = true;
    answer_code = response->error ? (enum error_code)response->error->code : ERROR_OK;
}

static bool is_answered(void) {
    return answered;
}

/* Puts one key and deletes some others at once. */
static void change_many(unsigned node) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation first = RAFTKV__V1__TRANSACTION_OPERATION__INIT,
                                     second = first, *operations[] = {&first, &second};
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;
    unsigned from = chance(KEYS - 1);
    char names[3][16];

    name_key(from, names[0]);
    name_key(from + 1, names[1]);
    name_key(from + 5, names[2]);
    put.key = put.value = bytes(names[0]);
    range.from = bytes(names[1]);
    range.to = bytes(names[2]);
    delete.range = &range;
    first.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    first.put = &put;
    second.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE;
    second.delete_ = &delete;
    transaction.operations = operations;
    transaction.n_operations = 2;
    request.body_case = RAFTKV__V1__REQUEST__BODY_TRANSACTION;
    request.transaction = &transaction;
    answered = false;
    handle_as_root(node_service(world_node(node)), decode(&request), note_answer, NULL);
    node_flush(world_node(node));
    assert_true(world_run(is_answered, 30000));
}

static void restart(unsigned node) {
    for (size_t i = 0; i < COPIES; i++)
        if (copies[i].node == node) {
            copies[i].resume = copies[i].revision ? copies[i].revision + 1 : copies[i].resume;
            copies[i].watcher = watcher_free(copies[i].watcher);
        }
    world_kill(node);
    for (size_t i = 0; i < COPIES; i++)
        if (copies[i].node == node)
            move(&copies[i], node % NODES + 1);
    world_boot(node);
    while (!world_leader())
        world_pass(100);
}

static void do_something(void) {
    unsigned what = chance(100), node = 1 + chance(NODES);
    struct copy *copy = &copies[chance(COPIES)];
    char key[16];

    name_key(chance(KEYS), key);
    if (what < 60) {
        world_put(node, key, chance(3) ? 10 : 3000);
    } else if (what < 70) {
        world_delete(node, key);
    } else if (what < 78) {
        change_many(node);
    } else if (what < 92) {
        copy->takes = !copy->takes;
        if (copy->watcher && copy->takes)
            watcher_resume(copy->watcher);
    } else if (what < 95) {
        world_compact(node);
    } else if (what < 99) {
        move(copy, node);
    } else {
        restart(node);
    }
}

static bool all_are_equal(void) {
    go_on_with_ended();
    for (size_t i = 0; i < COPIES; i++)
        if (!is_equal(&copies[i]))
            return false;
    return world_agrees();
}

static bool both_are_equal(void) {
    return is_equal(&copies[0]) && is_equal(&copies[1]);
}

/* Runs one seed. Returns the first mismatch, or NULL. */
static const char *run(uint64_t seed) {
    wrong = NULL;
    random_state = seed;
    world_start(NODES);
    for (unsigned i = 0; i < COPIES; i++) {
        copies[i] = (struct copy){.node = i % NODES + 1, .end = KEYS, .takes = true};
        copies[i].first = i * 4;
        copies[i].previous = i % 2;
        watch(&copies[i]);
    }
    for (unsigned step = 0; step < STEPS && !wrong; step++) {
        do_something();
        go_on_with_ended();
    }
    for (size_t i = 0; i < COPIES; i++) {
        copies[i].takes = true;
        watcher_resume(copies[i].watcher);
    }
    if (!wrong && !world_run(all_are_equal, 30000))
        wrong = "a copy is not what the nodes have";
    for (size_t i = 0; i < COPIES; i++)
        copies[i].watcher = watcher_free(copies[i].watcher);
    world_stop();
    return wrong;
}

static void a_list_and_a_watch_behind_it_make_an_exact_copy(void **state) {
    const char *wanted = getenv("RAFTKV_WATCH_SEED");
    uint64_t first = wanted ? strtoull(wanted, NULL, 0) : 1, count = wanted ? 1 : 4;

    (void)state;
    defects_turn_off();
    events = 0;
    for (uint64_t seed = first; seed < first + count; seed++)
        if (run(seed))
            fail_msg("RAFTKV_WATCH_SEED=%llu: %s.", (unsigned long long)seed, wrong);
    assert_true(events > 100 * count);
}

static void a_watch_that_skips_changes_when_it_becomes_live_is_found(void **state) {
    uint64_t seed = 1;

    (void)state;
    assert_true(defects_choose("watch-skips-at-the-switch"));
    while (seed < 20 && !strstr(run(seed) ?: "", "a change was skipped"))
        seed++;
    assert_true(seed < 20);
}

static void watches_that_are_far_apart_in_the_past_both_go_on(void **state) {
    enum { PUTS = 900, VALUE_SIZE = 3000 };
    char key[16];

    (void)state;
    defects_turn_off();
    wrong = NULL;
    random_state = 1;
    world_start(1);
    for (unsigned i = 0; i < PUTS; i++) {
        if (i % (PUTS / 2) == KEYS) {
            struct copy *copy = &copies[i / (PUTS / 2)];

            *copy = (struct copy){.node = 1, .end = KEYS, .takes = true, .previous = true};
            make_copy(copy);
        }
        name_key(i % KEYS, key);
        world_put(1, key, VALUE_SIZE);
    }
    /* Restart the node, so that it has to read the values from files. */
    world_kill(1);
    world_boot(1);
    while (!world_leader())
        world_pass(100);
    for (size_t i = 0; i < 2; i++)
        watch(&copies[i]);
    assert_true(world_run(both_are_equal, 30000));
    assert_null(wrong);
    for (size_t i = 0; i < 2; i++)
        copies[i].watcher = watcher_free(copies[i].watcher);
    world_stop();
}

/* ---- sharing the history ---- */

enum { LARGE_VALUE = 64 * 1024 };

/* Starts a node with a history. Returns a copy of all keys from before that history. */
static struct copy start_with_history(unsigned puts) {
    struct copy start = {.node = 1, .end = KEYS, .takes = true};
    char key[16];

    defects_turn_off();
    wrong = NULL;
    memset(copies, 0, sizeof copies);
    world_has_default_sizes = true;
    world_start(1);
    world_has_default_sizes = false;
    make_copy(&start);
    for (unsigned i = 0; i < puts; i++) {
        name_key(i % KEYS, key);
        assert_int_equal(world_put(1, key, LARGE_VALUE), ERROR_OK);
    }
    return start;
}

static void stop_copies(void) {
    assert_null(wrong);
    for (size_t i = 0; i < COPIES; i++)
        copies[i].watcher = watcher_free(copies[i].watcher);
    world_stop();
}

static const struct watches *watches_of_node(void) {
    return node_service(world_node(1))->watches;
}

static bool has_no_slices(void) {
    return watches_of_node()->slices.count == 0;
}

/* Lets the paused copies continue to read. Returns whether all copies that are reading have caught
 * up. */
static bool have_caught_up(void) {
    bool result = true;

    assert_true(watches_of_node()->slices.bytes <= 20 * 1024 * 1024);
    for (struct copy *copy = copies; copy < copies + COPIES; copy++) {
        if (!copy->watcher)
            continue;
        copy->takes |= copy->pauses;
        watcher_resume(copy->watcher);
        result &= !copy->takes || copy->revision == world_applied(1);
    }
    node_flush(world_node(1));
    return result;
}

/* Returns how many slices of the history are read until `count` copies have caught up. Each copy
 * starts one slice after the previous one. */
static uint64_t count_reads(struct copy start, size_t count) {
    uint64_t before = watches_of_node()->history.reads;

    assert_true(world_run(has_no_slices, 5000));
    for (size_t i = 0; i < count; i++) {
        copies[i] = start;
        copies[i].pauses = i % 2 == 1;
        copies[i].first = i > 0;
        watch(&copies[i]);
        world_run_job(1, LANE_STATE);
    }
    assert_true(world_run(have_caught_up, 30000));
    for (size_t i = 0; i < count; i++) {
        assert_true(is_equal(&copies[i]));
        copies[i].watcher = watcher_free(copies[i].watcher);
    }
    return watches_of_node()->history.reads - before;
}

static void watches_that_start_late_or_pause_share_the_reads_of_the_first(void **state) {
    struct copy start = start_with_history(200);
    uint64_t alone = count_reads(start, 1);

    (void)state;
    assert_in_range(alone, 3, 5);
    assert_int_equal(count_reads(start, COPIES), alone);
    stop_copies();
}

static void the_watches_of_a_slow_connection_read_each_slice_together(void **state) {
    struct copy start = start_with_history(100); /* enough for a small slice and a large one */
    uint64_t alone = count_reads(start, 1), before = watches_of_node()->history.reads;

    (void)state;
    assert_true(world_run(has_no_slices, 5000));
    start.pauses = start.shares_connection = true;
    start.takes = false; /* until all watches have started */
    for (unsigned i = 0; i < COPIES; i++) {
        copies[i] = start;
        copies[i].first = i * KEYS / COPIES;
        copies[i].end = (i + 1) * KEYS / COPIES;
        watch(&copies[i]);
    }
    assert_true(world_run(have_caught_up, 30000));
    for (size_t i = 0; i < COPIES; i++)
        assert_true(is_equal(&copies[i]));
    assert_int_equal(watches_of_node()->history.reads - before, alone);
    stop_copies();
}

static void a_watch_that_is_not_read_holds_up_no_other(void **state) {
    struct copy start = start_with_history(300);

    (void)state;
    copies[0] = copies[1] = start;
    watch(&copies[0]);
    watch(&copies[1]);
    copies[0].takes = false;
    assert_true(world_run(have_caught_up, 30000));
    assert_true(is_equal(&copies[1]) && copies[0].revision < start.resume);
    assert_true(world_run(has_no_slices, 5000));
    copies[0].takes = true;
    assert_true(world_run(have_caught_up, 30000));
    assert_true(is_equal(&copies[0]));
    stop_copies();
}

static void a_slice_serves_no_watch_that_wants_more_or_is_compacted(void **state) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__CompactRequest compact = RAFTKV__V1__COMPACT_REQUEST__INIT;
    struct copy start = start_with_history(2 * KEYS);

    (void)state;
    for (size_t i = 0; i < COPIES; i++)
        copies[i] = start;
    copies[0].end = KEYS / 2;
    copies[2].previous = true;
    for (size_t i = 0; i < 3; i++) {
        watch(&copies[i]);
        assert_true(world_run(have_caught_up, 30000));
        assert_true(is_equal(&copies[i]));
    }
    compact.revision = world_applied(1);
    request.body_case = RAFTKV__V1__REQUEST__BODY_COMPACT;
    request.compact = &compact;
    assert_int_equal(world_ask(1, &request), ERROR_OK);
    assert_false(has_no_slices());
    events = 0;
    watch(&copies[3]);
    world_pass(100);
    assert_true(events == 0 && copies[3].revision == 0 && copies[3].resume == 0);
    stop_copies();
}

static void a_watch_continues_across_a_state_transfer(void **state) {
    struct copy *copy = &copies[0];

    (void)state;
    defects_turn_off();
    wrong = NULL;
    events = 0;
    world_start(NODES);
    *copy = (struct copy){.node = 3, .first = 20, .end = KEYS, .takes = true, .previous = true};
    watch(copy);
    world_isolate(3, true);
    for (unsigned i = 0; i < 10; i++)
        world_put(1, "key-23", 3000);
    world_leave_behind(3, 0, 20);
    assert_true(world_run(world_agrees, 30000));
    world_pass(1000);
    assert_true(state_installed_index(world_node(3)->state) > 0);
    assert_int_equal(events, 10);
    assert_true(is_equal(copy));
    assert_null(wrong);
    copy->watcher = watcher_free(copy->watcher);
    world_stop();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_list_and_a_watch_behind_it_make_an_exact_copy),
        cmocka_unit_test(a_watch_that_skips_changes_when_it_becomes_live_is_found),
        cmocka_unit_test(a_watch_continues_across_a_state_transfer),
        cmocka_unit_test(watches_that_are_far_apart_in_the_past_both_go_on),
        cmocka_unit_test(watches_that_start_late_or_pause_share_the_reads_of_the_first),
        cmocka_unit_test(the_watches_of_a_slow_connection_read_each_slice_together),
        cmocka_unit_test(a_watch_that_is_not_read_holds_up_no_other),
        cmocka_unit_test(a_slice_serves_no_watch_that_wants_more_or_is_compacted),
    };

    journal_set_level(LOG_EMERG);
    return cmocka_run_group_tests_name("node watches", tests, NULL, NULL);
}
