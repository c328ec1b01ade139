/* CreateCluster on a running node: while a leader adds that node, after a lost disk, and on a full
 * disk. */
#include "tests/support/worlds/node_world.h"

static int outcome;
static bool outcome_unknown;

static void note_outcome(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    outcome = response->error ? (int)response->error->code : ERROR_OK;
    outcome_unknown = response->error && response->error->outcome_unknown;
}

static bool has_outcome(void) {
    return outcome >= 0;
}

static void begin_create(unsigned number, struct asker asker) {
    Raftkv__V1__Request *request = xmalloc(sizeof *request);

    raftkv__v1__request__init(request);
    request->body_case = RAFTKV__V1__REQUEST__BODY_CREATE_CLUSTER;
    request->create_cluster = xmalloc(sizeof *request->create_cluster);
    raftkv__v1__create_cluster_request__init(request->create_cluster);
    outcome = -1;
    service_handle_for(node_service(world_node(number)), request,
                       &(struct service_caller){.door = "", .asker = asker, .reply = note_outcome});
    node_flush(world_node(number));
}

static int create(unsigned number) {
    begin_create(number, (struct asker){.machine = true});
    assert_true(world_run(has_outcome, 10000));
    return outcome;
}

static uint64_t cluster_of(unsigned number) {
    return node_identity(world_node(number))->cluster_id;
}

/* Node 1 is a cluster, and node 2 is empty. */
static int start(void **state) {
    (void)state;
    world_start(1);
    world_boot(2);
    return 0;
}

static void a_client_on_another_machine_is_refused(void **state) {
    (void)state;
    begin_create(2, (struct asker){.user = "admin", .outsider = true});
    assert_int_equal(outcome, ERROR_PERMISSION_DENIED);
    world_pass(1000);
    assert_int_equal(cluster_of(2), 0);
}

static void a_full_disk_leaves_the_node_empty(void **state) {
    (void)state;
    world_fill_disk(2, "/", 0);
    assert_int_equal(create(2), ERROR_NO_SPACE);
    assert_int_equal(cluster_of(2), 0);
    world_empty_disk(2);
    assert_int_equal(create(2), ERROR_OK);
}

static void a_creation_that_times_out_has_an_unknown_outcome(void **state) {
    (void)state;
    world.nodes[2].host.lanes[LANE_LOG].held = true;
    begin_create(2, (struct asker){.machine = true});
    assert_true(world_run(has_outcome, 2 * REQUEST_TIMEOUT_DEFAULT_MS));
    world.nodes[2].host.lanes[LANE_LOG].held = false;
    world.breach_expected = true;
    world_pass(1000);
    assert_int_not_equal(cluster_of(2), 0);
    assert_int_equal(outcome, ERROR_TIMEOUT);
    assert_true(outcome_unknown);
}

static void ignore_end(struct change *change, const struct failure *failure, uint64_t index,
                       const char *leader) {
    (void)change, (void)failure, (void)index, (void)leader;
}

static void begin_adding(void) {
    static struct change change;

    change =
        (struct change){.kind = CHANGE_ADD_NONVOTER, .deadline = UINT64_MAX, .done = ignore_end};
    strcpy(change.name, world.nodes[2].name);
    strcpy(change.peer_address, world.nodes[2].address);
    member_change(node_member(world_node(1)), &change);
    node_flush(world_node(1));
}

static void a_leader_does_not_take_a_node_that_is_writing_its_own_cluster(void **state) {
    (void)state;
    world.nodes[2].host.lanes[LANE_LOG].held = true;
    begin_create(2, (struct asker){.machine = true});
    begin_adding();
    world_pass(2000);
    assert_int_equal(member_configuration(node_member(world_node(1)))->count, 2);
    assert_int_equal(cluster_of(2), 0);
    world.nodes[2].host.lanes[LANE_LOG].held = false;
    world.breach_expected = true;
    assert_true(world_run(has_outcome, 10000));
    assert_int_equal(outcome, ERROR_OK);
    assert_int_not_equal(cluster_of(2), cluster_of(1));
    assert_int_equal(world_put(2, "key", 1), ERROR_OK);
}

/* Turns the leader's messages into heartbeats, which do not make a node a member. */
static bool withhold_entries(unsigned from, unsigned to, Raftkv__V1__PeerMessage *message) {
    (void)from, (void)to;
    return message->body_case != RAFTKV__V1__PEER_MESSAGE__BODY_APPEND_ENTRIES ||
           message->append_entries->n_entries == 0;
}

static void a_node_that_is_being_added_refuses_until_that_leader_is_gone(void **state) {
    struct member_view view;

    (void)state;
    world.filter = withhold_entries;
    begin_adding();
    world_pass(1000);
    assert_int_equal(create(2), ERROR_CONFIGURATION_CONFLICT);
    world_kill(1);
    world_pass(3 * WORLD_ELECTION_MS);
    assert_int_equal(create(2), ERROR_OK);
    assert_int_equal(world_put(2, "key", 1), ERROR_OK);
    member_get_view(node_member(world_node(2)), &view);
    assert_true(view.term > 2);
    world_kill(2);
    world_boot(2);
    assert_int_equal(world_put(2, "key", 1), ERROR_OK);
}

static void a_node_that_is_called_as_a_lost_member_refuses(void **state) {
    struct peer expected = {.member_id = 77};

    (void)state;
    strcpy(expected.name, world.nodes[2].name);
    node_misdialled(world_node(2), node_identity(world_node(1)), &expected);
    assert_int_equal(create(2), ERROR_CONFIGURATION_CONFLICT);
    world_pass(10000);
    assert_int_equal(create(2), ERROR_OK);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, start, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_client_on_another_machine_is_refused),
        TEST(a_full_disk_leaves_the_node_empty),
        TEST(a_creation_that_times_out_has_an_unknown_outcome),
        TEST(a_leader_does_not_take_a_node_that_is_writing_its_own_cluster),
        TEST(a_node_that_is_being_added_refuses_until_that_leader_is_gone),
        TEST(a_node_that_is_called_as_a_lost_member_refuses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
