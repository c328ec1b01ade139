/* The retention of the history, on whole nodes in virtual time. */
#include <errno.h>

#include "tests/support/as_root.h"
#include "tests/support/worlds/node_world.h"
#include "proto/bytes.h"
#include "proto/copy.h"
#include "service/watch/watcher.h"

enum { MINUTE = 60 * 1000, DAY = 24 * 60 * MINUTE, NODES = 3 };

static uint64_t floor_of(unsigned node) {
    return state_floor(world_node(node)->state);
}

/* Returns the revision. */
static uint64_t put(size_t size) {
    assert_int_equal(world_put(world_leader(), "key", size), ERROR_OK);
    return world_applied(world_leader());
}

static void start(unsigned nodes) {
    world_start(nodes);
    for (unsigned i = 1; i <= nodes; i++)
        world_node(i)->storage->history.max_age = MINUTE;
    world_pass(1000);
}

static void an_idle_cluster_compacts_once_and_then_writes_nothing(void **state) {
    uint64_t last, growths;

    (void)state;
    start(NODES);
    put(100);
    last = put(100);
    world_pass(MINUTE - 1000);
    assert_int_equal(floor_of(1), 0);
    world_pass(MINUTE);
    growths = world_disks[1].growths;
    world_pass(3 * MINUTE);
    assert_int_equal(world_disks[1].growths, growths);
    for (unsigned i = 1; i <= NODES; i++) {
        assert_int_equal(world_applied(i), last + 1);
        assert_int_equal(floor_of(i), last);
        assert_int_equal(state_history_bytes(world_node(i)->state), 0);
        assert_int_equal(kv_check_revision(world_node(i)->state, last, false), 0);
    }
}

static void a_new_leader_knows_the_age_of_the_history(void **state) {
    uint64_t old;

    (void)state;
    start(NODES);
    old = put(100);
    world_pass(MINUTE / 2);
    put(100);
    world_kill(1);
    world_pass(MINUTE * 2 / 3);
    assert_int_equal(floor_of(2), old);
    assert_int_equal(floor_of(3), old);
}

static void restart(unsigned node, bool killed) {
    if (killed)
        world_kill(node);
    else
        assert_true(world_shut_down(node));
    world_boot(node);
    world_node(node)->storage->history.max_age = MINUTE;
}

static void the_history_expires_despite_frequent_restarts(void **state) {
    (void)state;
    start(1);
    for (unsigned killed = 0; killed < 2; killed++) {
        uint64_t old = put(100), recent = 0;

        for (unsigned round = 0; round < 4; round++) {
            assert_true(floor_of(1) < old);
            restart(1, killed);
            world_pass(MINUTE * 3 / 10);
            recent = recent ?: put(100);
        }
        assert_in_range(floor_of(1), old, recent - 1);
    }
}

static void a_wall_clock_that_jumps_expires_nothing(void **state) {
    (void)state;
    start(1);
    put(100);
    restart(1, false);
    world_pass(1000);
    world.nodes[1].host.wall_clock_error = DAY;
    put(100);
    world_pass(MINUTE / 2);
    assert_int_equal(floor_of(1), 0);
}

static void a_member_whose_clock_is_ahead_ages_the_history_by_the_leaders(void **state) {
    (void)state;
    start(NODES);
    put(100);
    world_pass(2000);
    world.nodes[2].host.wall_clock_error = world.nodes[3].host.wall_clock_error = DAY;
    restart(2, false);
    restart(3, false);
    world_pass(5000);
    assert_int_equal(world_leader(), 1);
    put(100);
    world_pass(1000);
    world_kill(1);
    world_pass(MINUTE / 2);
    assert_int_not_equal(world_leader(), 0);
    assert_int_equal(floor_of(world_leader()), 0);
}

static uint64_t time_of(uint64_t revision) {
    struct kv_moment moment;

    assert_int_equal(kv_moment_after(world_node(1)->state, revision - 1, &moment), 0);
    assert_int_equal(moment.revision, revision);
    return moment.time;
}

static void a_step_of_the_clock_makes_earlier_times_void(void **state) {
    struct host *host = &world.nodes[1].host.base;
    struct kv_found_moment found = {0};
    uint64_t right;

    (void)state;
    start(1);
    world.nodes[1].host.wall_clock_error = DAY;
    put(100);
    world.nodes[1].host.wall_clock_error = 0;
    world_pass(MINUTE / 2);
    right = put(100);
    assert_in_range(host->wall_clock(host) / 1000 - time_of(right), 0, 1);
    assert_int_equal(kv_find_time(world_node(1)->state, time_of(right), &found), ERROR_NOT_FOUND);
    assert_int_equal(kv_find_time(world_node(1)->state, time_of(right) + 1, &found), 0);
    assert_int_equal(found.moment.revision, right);
}

static void a_clock_that_is_ahead_at_the_start_expires_nothing(void **state) {
    uint64_t old;

    (void)state;
    start(1);
    old = put(100);
    world.nodes[1].host.wall_clock_error = DAY;
    restart(1, false);
    world_pass(MINUTE / 4);
    put(100);
    world_pass(MINUTE / 2);
    assert_int_equal(floor_of(1), 0);
    world_pass(MINUTE / 3 + 2000);
    assert_int_equal(floor_of(1), old);
}

static void a_time_after_the_last_discarded_change_has_a_revision(void **state) {
    struct kv_found_moment found = {0};
    uint64_t old, old_time, recent;

    (void)state;
    start(1);
    old = put(100);
    old_time = time_of(old);
    assert_int_equal(kv_find_time(world_node(1)->state, old_time, &found), 0);
    assert_int_equal(found.moment.revision, old - 1);
    world_pass(3 * MINUTE);
    assert_int_equal(floor_of(1), old);
    recent = put(100);

    assert_int_equal(kv_find_time(world_node(1)->state, old_time, &found), ERROR_NOT_FOUND);
    assert_int_equal(found.earliest_time, old_time + 1);
    assert_int_equal(kv_find_time(world_node(1)->state, old_time + 1, &found), 0);
    assert_int_equal(found.moment.revision, recent - 1);
    assert_int_equal(kv_find_time(world_node(1)->state, time_of(recent) + 1, &found), 0);
    assert_int_equal(found.moment.revision, recent);
}

static void the_newest_changes_outlast_their_age(void **state) {
    uint64_t revisions[30], growths;

    (void)state;
    start(1);
    world_node(1)->storage->history.min_changes = 20;
    for (unsigned i = 0; i < 30; i++) {
        revisions[i] = put(1000);
        if (i != 9 && i != 24 && i != 29)
            continue;
        world_pass(2 * MINUTE);
        assert_in_range(floor_of(1), i < 20 ? 0 : revisions[i - 20],
                        i < 20 ? 0 : revisions[i - 19] - 1);
    }
    growths = world_disks[1].growths;
    world_pass(3 * MINUTE);
    assert_int_equal(world_applied(1), revisions[29] + 1);
    assert_int_equal(world_disks[1].growths, growths);
    world_node(1)->storage->history.max_bytes = 5000;
    world_pass(2000);
    assert_in_range(floor_of(1), revisions[24], revisions[28]);
}

static void a_restarted_node_continues_with_the_stored_ages(void **state) {
    uint64_t first, second, third;

    (void)state;
    start(1);
    first = put(100);
    world_pass(MINUTE / 2);
    second = put(100);
    world_pass(MINUTE * 2 / 3);
    third = put(100);
    restart(1, false);
    assert_int_equal(floor_of(1), first);
    world_pass(MINUTE * 2 / 3);
    assert_int_equal(floor_of(1), second);
    world_pass(MINUTE / 2);
    assert_int_equal(floor_of(1), third);
}

static void the_history_stays_within_its_size(void **state) {
    (void)state;
    start(NODES);
    world_node(1)->storage->history.max_bytes = 50000;
    for (unsigned i = 0; i < 100; i++)
        put(1000);
    world_pass(1000);
    for (unsigned i = 1; i <= NODES; i++) {
        assert_in_range(state_history_bytes(world_node(i)->state), 40000, 50000);
        assert_int_equal(floor_of(i), floor_of(1));
    }
}

static void low_disk_space_shortens_the_history(void **state) {
    (void)state;
    start(1);
    for (unsigned i = 0; i < 100; i++)
        put(10000);
    member_set_capacity(world_node(1)->member, 0);
    node_flush(world_node(1));
    world_pass(1000);
    assert_in_range(state_history_bytes(world_node(1)->state), 1, 256 * 1024);
}

static void a_full_disk_keeps_a_history_that_is_too_small_to_matter(void **state) {
    (void)state;
    start(1);
    put(100);
    put(100);
    world_fill_disk(1, "/nothing/", 0);
    world_pass(10000);
    assert_true(world_node(1)->storage->space.alarm);
    assert_int_equal(floor_of(1), 0);
    world_pass(MINUTE);
    assert_true(floor_of(1) > 0);
}

static void failed_writes_leave_the_history_alone_while_space_is_free(void **state) {
    static const struct {
        int error;
        bool lacks_inodes;
        const char *cause;
    } causes[] = {{ENOSPC, true, "inodes"}, {EDQUOT, false, "quota"}, {ENOSPC, false, "is free"}};

    (void)state;
    start(NODES);
    for (unsigned i = 0; i < 100; i++)
        put(10000);
    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
        put(10000);
        for (unsigned node = 1; node <= NODES; node++) {
            world_fill_disk(node, "/state/", 0);
            world_disks[node].looks_free = true;
            world_disks[node].lacks_inodes = causes[i].lacks_inodes;
            world_disks[node].error = causes[i].error;
        }
        world_pass(8000);
        for (unsigned node = 1; node <= NODES; node++) {
            assert_true(world_node(node)->storage->space.alarm);
            assert_non_null(strstr(space_explain(world_node(node)), causes[i].cause));
            world_empty_disk(node);
        }
        world_pass(3000);
        assert_int_equal(floor_of(1), 0);
    }
}

static uint64_t unset_clock(struct host *host) {
    (void)host;
    return 0;
}

/* Writes a command without the leader's time, as 0.1.0 did. Returns the revision. */
static uint64_t put_untimed(size_t size) {
    struct fake_host *host = &world.nodes[world_leader()].host;
    typeof(host->base.wall_clock) wall_clock = host->base.wall_clock;
    uint64_t revision;

    host->base.wall_clock = unset_clock;
    revision = put(size);
    host->base.wall_clock = wall_clock;
    return revision;
}

static enum error_code write_and_read_at(uint64_t revision) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation first = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation second = first, *operations[] = {&first, &second};
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    Raftkv__V1__PutRequest write = RAFTKV__V1__PUT_REQUEST__INIT;

    get.key = write.key = bytes_field_of("key");
    get.revision = revision;
    first.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET;
    first.get = &get;
    second.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    second.put = &write;
    transaction.operations = operations;
    transaction.n_operations = 2;
    request.body_case = RAFTKV__V1__REQUEST__BODY_TRANSACTION;
    request.transaction = &transaction;
    return world_ask(2, &request);
}

static void members_that_trimmed_alone_agree_before_a_transaction_reads_the_past(void **state) {
    uint64_t first, recent;

    (void)state;
    start(NODES);
    first = put_untimed(2000);
    put_untimed(10);
    recent = put_untimed(10);
    put_untimed(10);
    assert_int_equal(state_set_floor(world_node(3)->state, first + 1), 0); /* as 0.1.0 could */
    assert_true(world_shut_down(3));
    world_boot(3);
    world_node(3)->storage->history.max_age = MINUTE;
    assert_true(world_run(world_agrees, 30000));
    assert_int_equal(floor_of(1), 0);
    assert_int_equal(floor_of(3), first + 1);

    world_isolate(3, true);
    assert_int_equal(write_and_read_at(recent), ERROR_UNAVAILABLE);
    world_isolate(3, false);
    assert_true(world_run(world_agrees, 30000));
    assert_int_equal(write_and_read_at(first), ERROR_COMPACTED);
    assert_int_equal(write_and_read_at(recent), ERROR_OK);
    assert_true(world_run(world_agrees, 30000));
    world_pass(2 * MINUTE);
    assert_int_equal(floor_of(1), floor_of(3));
}

static void a_quiet_cluster_reads_the_past_in_transactions_while_a_member_is_down(void **state) {
    uint64_t revision;

    (void)state;
    start(NODES);
    for (unsigned i = 1; i <= NODES; i++)
        world_node(i)->storage->history.min_changes = 20;
    put(10);
    world_pass(2 * MINUTE);
    revision = put(10);
    for (unsigned i = 1; i <= NODES; i++) {
        restart(i, false);
        world_node(i)->storage->history.min_changes = 20;
        assert_true(world_run(world_agrees, 30000));
    }
    world_isolate(3, true);
    world_pass(10000);
    assert_int_equal(floor_of(1), 0);
    assert_int_equal(write_and_read_at(revision), ERROR_OK);
}

static void note_code(void *data, const Raftkv__V1__Response *response) {
    *(int *)data = response->error ? (int)response->error->code : ERROR_OK;
}

static void a_follower_answers_a_history_compaction_after_applying_it(void **state) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__CompactRequest compact = RAFTKV__V1__COMPACT_REQUEST__INIT;
    int code = -1;

    (void)state;
    start(NODES);
    compact.revision = put(100);
    request.body_case = RAFTKV__V1__REQUEST__BODY_COMPACT;
    request.compact = &compact;
    world.nodes[2].host.lanes[LANE_STATE].held = true;
    handle_as_root(node_service(world_node(2)), message_copy(&request.base), note_code, &code);
    world_pass(1000);
    assert_int_equal(floor_of(1), compact.revision - 1);
    assert_int_equal(code, -1);
    world.nodes[2].host.lanes[LANE_STATE].held = false;
    world_pass(100);
    assert_int_equal(code, ERROR_OK);
}

static bool takes_all(void *data) {
    (void)data;
    return true;
}

static int watch_from(unsigned node, uint64_t revision) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__WatchRequest watch = RAFTKV__V1__WATCH_REQUEST__INIT;
    ProtobufCBinaryData key = bytes_field_of("key");
    int code = -1;
    const struct watcher_options options = {
        .asker.machine = true, .send = note_code, .takes = takes_all, .data = &code};
    struct watcher *watcher = watcher_new(node_service(world_node(node)), &options);

    watch.keys = &key;
    watch.n_keys = 1;
    watch.from_revision = revision;
    request.timeout_ms = 500;
    request.body_case = RAFTKV__V1__REQUEST__BODY_WATCH;
    request.watch = &watch;
    watcher_handle(watcher, message_copy(&request.base));
    world_pass(1000);
    watcher_free(watcher);
    return code;
}

static bool withhold_entries(unsigned from, unsigned to, Raftkv__V1__PeerMessage *message) {
    Raftkv__V1__AppendEntries *append = message->append_entries;

    (void)from;
    if (to != 3 || message->body_case != RAFTKV__V1__PEER_MESSAGE__BODY_APPEND_ENTRIES)
        return true;
    while (append->n_entries > 0)
        protobuf_c_message_free_unpacked(&append->entries[--append->n_entries]->base, NULL);
    return true;
}

static void a_lagging_follower_calls_only_future_revisions_invalid(void **state) {
    uint64_t last;

    (void)state;
    start(NODES);
    world.filter = withhold_entries;
    put(100);
    put(100);
    last = put(100);
    assert_int_equal(watch_from(3, last + 1), ERROR_UNAVAILABLE);
    for (unsigned node = 1; node <= NODES; node++)
        assert_int_equal(watch_from(node, last + 2), ERROR_INVALID_ARGUMENT);
}

static void delete_more_than_the_default_size(uint64_t max_age, uint64_t kept_for) {
    struct node_history *history;
    uint64_t before;

    start(1);
    history = &world_node(1)->storage->history;
    history->max_age = max_age;
    history->max_bytes = 5000;
    history->min_changes = HISTORY_CHANGES_DEFAULT;
    history->keeps_recent = true;
    before = put(10000);
    assert_int_equal(world_delete(1, "key"), ERROR_OK);
    put(100);
    world_pass(kept_for - 2000);
    assert_int_equal(kv_check_revision(world_node(1)->state, before, false), 0);
    world_pass(kept_for / 4);
    assert_int_equal(floor_of(1), before + 1);
}

static void a_large_delete_stays_for_its_time_and_no_longer(void **state) {
    (void)state;
    delete_more_than_the_default_size(MINUTE, MINUTE);
}

static void a_large_delete_stays_for_the_default_time_if_nothing_expires(void **state) {
    (void)state;
    delete_more_than_the_default_size(UINT64_C(36500) * DAY, HISTORY_MS_DEFAULT);
}

/* A change that seemed older than it is would leave the history too early. In this test, each
 * revision equals its time. */
static void a_full_timeline_makes_no_change_older_than_it_is(void **state) {
    enum { COUNT = TIMELINE_MARKS_MAX + 100 };
    static struct timeline timeline;

    (void)state;
    for (int64_t time = 1; time <= COUNT; time++)
        timeline_add(&timeline, (struct timeline_mark){(uint64_t)time, time}, 0);
    for (int64_t time = 1; time <= COUNT; time++)
        assert_in_range(timeline_revision_at(&timeline, time), time - 1, time);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_idle_cluster_compacts_once_and_then_writes_nothing,
                                  world_teardown),
        cmocka_unit_test_teardown(a_large_delete_stays_for_the_default_time_if_nothing_expires,
                                  world_teardown),
        cmocka_unit_test_teardown(a_large_delete_stays_for_its_time_and_no_longer, world_teardown),
        cmocka_unit_test_teardown(a_new_leader_knows_the_age_of_the_history, world_teardown),
        cmocka_unit_test_teardown(a_restarted_node_continues_with_the_stored_ages, world_teardown),
        cmocka_unit_test_teardown(the_history_expires_despite_frequent_restarts, world_teardown),
        cmocka_unit_test_teardown(a_wall_clock_that_jumps_expires_nothing, world_teardown),
        cmocka_unit_test_teardown(a_member_whose_clock_is_ahead_ages_the_history_by_the_leaders,
                                  world_teardown),
        cmocka_unit_test_teardown(a_step_of_the_clock_makes_earlier_times_void, world_teardown),
        cmocka_unit_test_teardown(a_clock_that_is_ahead_at_the_start_expires_nothing,
                                  world_teardown),
        cmocka_unit_test_teardown(a_time_after_the_last_discarded_change_has_a_revision,
                                  world_teardown),
        cmocka_unit_test_teardown(the_newest_changes_outlast_their_age, world_teardown),
        cmocka_unit_test_teardown(a_full_disk_keeps_a_history_that_is_too_small_to_matter,
                                  world_teardown),
        cmocka_unit_test_teardown(failed_writes_leave_the_history_alone_while_space_is_free,
                                  world_teardown),
        cmocka_unit_test_teardown(a_follower_answers_a_history_compaction_after_applying_it,
                                  world_teardown),
        cmocka_unit_test_teardown(a_lagging_follower_calls_only_future_revisions_invalid,
                                  world_teardown),
        cmocka_unit_test_teardown(the_history_stays_within_its_size, world_teardown),
        cmocka_unit_test_teardown(low_disk_space_shortens_the_history, world_teardown),
        cmocka_unit_test_teardown(
            members_that_trimmed_alone_agree_before_a_transaction_reads_the_past, world_teardown),
        cmocka_unit_test_teardown(
            a_quiet_cluster_reads_the_past_in_transactions_while_a_member_is_down, world_teardown),
        cmocka_unit_test(a_full_timeline_makes_no_change_older_than_it_is),
    };

    journal_set_level(LOG_EMERG);
    return cmocka_run_group_tests_name("node history", tests, NULL, NULL);
}
