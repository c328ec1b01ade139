/* The retention of the history, on whole nodes in virtual time. */
#include "node_world.h"
#include "proto/bytes.h"

enum { MINUTE = 60 * 1000, NODES = 3 };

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
        world_node(i)->history.max_age = MINUTE;
    world_pass(1000);
}

static int stop(void **state) {
    (void)state;
    world_stop();
    return 0;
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

static void a_restarted_node_continues_with_the_stored_ages(void **state) {
    uint64_t first, second, third;

    (void)state;
    start(1);
    first = put(100);
    world_pass(MINUTE / 2);
    second = put(100);
    world_pass(MINUTE * 2 / 3);
    third = put(100);
    assert_true(world_shut_down(1));
    world_boot(1);
    world_node(1)->history.max_age = MINUTE;
    assert_int_equal(floor_of(1), first);
    world_pass(MINUTE * 2 / 3);
    assert_int_equal(floor_of(1), second);
    world_pass(MINUTE / 2);
    assert_int_equal(floor_of(1), third);
}

static void the_history_stays_within_its_size(void **state) {
    (void)state;
    start(NODES);
    world_node(1)->history.max_bytes = 50000;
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

static void set_protocol_of_peers(unsigned number, uint32_t protocol) {
    struct node *node = world_node(number);

    for (size_t i = 0; i < node->known_count; i++)
        node->known[i].protocol = protocol;
    node->common_protocol_of = 0;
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
    uint64_t first, recent, last;

    (void)state;
    start(NODES);
    for (unsigned i = 1; i <= NODES; i++)
        set_protocol_of_peers(i, PROTOCOL_OF_HISTORY - 1);
    first = put(2000);
    put(10);
    recent = put(10);
    last = put(10);
    world_pass(5000);
    world_node(3)->history.max_bytes = 1000;
    world_pass(5000);
    assert_int_equal(state_get_backlog(world_node(3)->state).weight, 0);
    assert_int_equal(world_applied(1), last);
    assert_int_equal(floor_of(1), 0);
    assert_int_equal(floor_of(3), first + 1);

    for (unsigned i = 1; i <= NODES; i++)
        set_protocol_of_peers(i, PROTOCOL_MAX);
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

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_idle_cluster_compacts_once_and_then_writes_nothing, stop),
        cmocka_unit_test_teardown(a_new_leader_knows_the_age_of_the_history, stop),
        cmocka_unit_test_teardown(a_restarted_node_continues_with_the_stored_ages, stop),
        cmocka_unit_test_teardown(the_history_stays_within_its_size, stop),
        cmocka_unit_test_teardown(low_disk_space_shortens_the_history, stop),
        cmocka_unit_test_teardown(
            members_that_trimmed_alone_agree_before_a_transaction_reads_the_past, stop),
    };

    journal_set_level(LOG_EMERG);
    return cmocka_run_group_tests_name("node history", tests, NULL, NULL);
}
