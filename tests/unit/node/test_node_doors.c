/* Whom a node lets in at the door for other nodes. */
#include "tests/support/worlds/node_world.h"

static int start_four(void **state) {
    (void)state;
    world_start(4);
    return 0;
}

static int admitted(unsigned by, const struct identity *from) {
    struct failure failure;

    return node_admit(world_node(by), from, node_identity(world_node(by))->member_id, &failure);
}

/* Node 3 loses its disk and comes back as another member; node 2 was down meanwhile, and has on its
 * disk what was before. */
static void replace_3_without_2(void) {
    assert_int_equal(world_compact(2), ERROR_OK);
    world_kill(2);
    assert_int_equal(world_remove(1, 3), ERROR_OK);
    world_wipe(3);
    world_boot(3);
    assert_int_equal(world_add_voter(1, 3), ERROR_OK);
    world_isolate(2, true);
    world_boot(2);
}

/* Otherwise neither could lead when they are needed for a majority. */
static void a_replaced_member_is_let_in_by_who_has_not_heard_of_it(void **state) {
    const struct configuration *configuration;

    (void)state;
    replace_3_without_2();
    configuration = member_configuration(node_member(world_node(2)));
    assert_non_null(configuration_find_name(configuration, "n3"));
    assert_null(configuration_find(configuration, node_identity(world_node(3))->member_id));
    assert_int_equal(admitted(2, node_identity(world_node(3))), 0);
    world_isolate(2, false);
    world_kill(1);
    assert_true(world_run(world_agrees, 30000));
}

static void a_new_directory_is_not_let_in_under_a_name_that_is_taken(void **state) {
    struct identity stranger;

    (void)state;
    stranger = *node_identity(world_node(3));
    stranger.member_id++;
    stranger.cluster_id = 0;
    assert_int_equal(admitted(1, &stranger), ERROR_INVALID_ARGUMENT);
    assert_int_equal(admitted(2, &stranger), ERROR_INVALID_ARGUMENT);
}

static struct identity moved;
static unsigned moves_begun;

static void announce_at(const char *address, enum error_code expected) {
    bool was_moving = world_node(1)->peers->replies.moving;
    struct announce_reply reply;

    strcpy(moved.peer_address, address);
    node_announced(world_node(1), &moved, &reply);
    assert_int_equal(reply.said.code, expected);
    moves_begun += !was_moving && world_node(1)->peers->replies.moving;
    world_pass(1000);
}

/* Each attempt keeps all other changes waiting. */
static void a_member_at_an_address_where_nobody_answers_is_asked_rarely(void **state) {
    (void)state;
    moves_begun = 0;
    moved = *node_identity(world_node(3));
    world_kill(3);
    announce_at("192.0.2.1:1", ERROR_OK);
    assert_int_equal(moves_begun, 1);
    for (int i = 0; i < UNREACHED_MS / 1000 / 2; i++)
        announce_at("192.0.2.1:1", ERROR_UNAVAILABLE);
    assert_int_equal(moves_begun, 1);
    assert_int_equal(world_remove(1, 4), ERROR_OK);
    announce_at("192.0.2.2:1", ERROR_OK); /* another address is asked at once */
    assert_int_equal(moves_begun, 2);
    for (int i = 0; i < UNREACHED_MS / 1000 + 1; i++)
        announce_at("192.0.2.2:1", ERROR_UNAVAILABLE);
    assert_int_equal(moves_begun, 3);
}

static bool no_question_to_1_arrives(unsigned from, unsigned to, Raftkv__V1__PeerMessage *message) {
    (void)from;
    return to != 1 || message->body_case != RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_REQUEST;
}

static bool is_answered(void) {
    return world_answer() >= 0;
}

/* It would be unknown what became of it, were it only seen that the link has broken. */
static void a_write_on_its_way_to_a_leader_that_stops_goes_to_the_next_one(void **state) {
    (void)state;
    assert_int_equal(world_put(2, "before", 10), ERROR_OK);
    world.filter = no_question_to_1_arrives;
    world_begin_put(2, "key", 10);
    world_settle();
    assert_int_equal(world_answer(), -1);
    assert_true(world_shut_down(1));
    world.filter = NULL;
    assert_true(world_run(is_answered, 30000));
    assert_int_equal(world_answer(), ERROR_OK);
    world_boot(1);
    assert_true(world_run(world_agrees, 30000));
}

/* Node 1 votes for its successor, and then all others are gone. */
static bool all_end_when_1_has_voted(unsigned from, unsigned to, Raftkv__V1__PeerMessage *message) {
    (void)to;
    if (from != 1 || message->body_case != RAFTKV__V1__PEER_MESSAGE__BODY_REQUEST_VOTE_RESULT)
        return true;
    world_isolate(1, true);
    return false;
}

static void a_leader_that_stops_does_not_wait_for_a_successor_that_nobody_can_elect(void **state) {
    uint64_t begun;

    (void)state;
    world_settle();
    begun = world.now;
    world.filter = all_end_when_1_has_voted;
    assert_true(world_shut_down(1));
    world.filter = NULL;
    assert_true(world.now - begun < WORLD_ELECTION_MS);
    world_isolate(1, false);
    world_boot(1);
    assert_true(world_run(world_agrees, 30000));
}

static void farewell_of_1(uint64_t incarnation) {
    Raftkv__V1__PeerMessage message = RAFTKV__V1__PEER_MESSAGE__INIT;
    Raftkv__V1__Farewell farewell = RAFTKV__V1__FAREWELL__INIT;
    _cleanup_free_ uint8_t *data = NULL;
    const char *reason = "";
    size_t size;

    farewell.incarnation = incarnation;
    message.body_case = RAFTKV__V1__PEER_MESSAGE__BODY_FAREWELL;
    message.farewell = &farewell;
    data = pack(&message.base, 0, &size);
    assert_int_equal(
        node_receive(world_node(2), node_identity(world_node(1))->member_id, data, size, &reason),
        0);
}

/* What was under way then may have arrived since. */
static void a_farewell_of_a_former_run_says_nothing_about_this_one(void **state) {
    uint64_t incarnation = node_identity(world_node(1))->incarnation;

    (void)state;
    assert_int_equal(world_put(2, "before", 10), ERROR_OK);
    farewell_of_1(incarnation - 1);
    farewell_of_1(incarnation + 1);
    assert_int_equal(world_put(2, "key", 10), ERROR_OK);
    farewell_of_1(incarnation);
    world_begin_put(2, "another key", 10);
    world_pass(5000);
    assert_int_equal(world_answer(), -1);
    world_isolate(1, true); /* for the next leader */
    assert_true(world_run(is_answered, 30000));
    assert_int_equal(world_answer(), ERROR_OK);
}

/* From now on only the user with the account 1 may do everything. */
static void make_administrator(void) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SetUserRequest set_user;
    Raftkv__V1__SetRoleRequest set_role = RAFTKV__V1__SET_ROLE_REQUEST__INIT;
    Raftkv__V1__AccessRole role;
    Raftkv__V1__User user;
    char name[] = "admin", *roles[] = {name};

    raftkv__v1__set_user_request__init(&set_user);
    raftkv__v1__user__init(&user);
    raftkv__v1__access_role__init(&role);
    user.name = role.name = name;
    user.account = 1;
    user.roles = roles;
    user.n_roles = 1;
    role.administer = true;
    set_user.user = &user;
    set_role.role = &role;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_USER;
    request.set_user = &set_user;
    assert_int_equal(world_ask(1, &request), ERROR_OK);
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_ROLE;
    request.set_role = &set_role;
    assert_int_equal(world_ask(1, &request), ERROR_OK);
    assert_true(world_run(world_agrees, 30000));
}

/* Has a node say to node 2 that its root wants a snapshot. Returns how many node 2 has begun. */
static size_t forward_snapshot_for_root(uint64_t from) {
    struct service_operation operations[OPERATIONS_MAX];
    Raftkv__V1__PeerMessage message = RAFTKV__V1__PEER_MESSAGE__INIT;
    Raftkv__V1__ForwardRequest forward = RAFTKV__V1__FORWARD_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__SnapshotRequest snapshot = RAFTKV__V1__SNAPSHOT_REQUEST__INIT;
    Raftkv__V1__Asker root;
    _cleanup_free_ uint8_t *data = NULL;
    const char *reason = "";
    size_t size;

    raftkv__v1__asker__init(&root);
    root.machine = true;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SNAPSHOT;
    request.snapshot = &snapshot;
    forward.forward_id = 1;
    forward.request = &request;
    forward.asker = &root;
    message.body_case = RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_REQUEST;
    message.forward_request = &forward;
    data = pack(&message.base, 0, &size);
    assert_int_equal(node_receive(world_node(2), from, data, size, &reason), 0);
    world_settle();
    return service_local_operations(node_service(world_node(2)), operations);
}

static void only_members_vouch_for_those_who_ask(void **state) {
    uint64_t removed = node_identity(world_node(3))->member_id;

    (void)state;
    make_administrator();
    assert_int_equal(forward_snapshot_for_root(removed), 1);
    world_kill(3);
    assert_int_equal(world_remove(1, 3), ERROR_OK);
    assert_true(world_run(world_agrees, 30000));
    assert_int_equal(forward_snapshot_for_root(removed), 1);
}

/* A certificate proves only the name, but votes and acknowledgements count by the id. */
static void a_member_cannot_take_the_id_of_another(void **state) {
    struct identity from = *node_identity(world_node(3));
    struct failure failure;

    (void)state;
    assert_int_equal(node_check_welcome(world_node(1), &from, from.member_id, &failure), 0);
    assert_int_equal(
        node_check_welcome(world_node(1), node_identity(world_node(4)), from.member_id, &failure),
        ERROR_NOT_FOUND);
    strcpy(from.name, "n4");
    assert_int_equal(admitted(1, &from), ERROR_INVALID_ARGUMENT);
    assert_int_equal(admitted(2, &from), ERROR_INVALID_ARGUMENT);
}

static void a_follower_refuses_a_node_that_has_not_joined(void **state) {
    struct identity from = *node_identity(world_node(3));

    (void)state;
    strcpy(from.name, "n5");
    from.member_id++;
    from.cluster_id = 0;
    assert_int_equal(admitted(2, &from), ERROR_NOT_FOUND);
}

static void assert_repair_is_refused(const struct identity *from, const char *reason) {
    struct announce_reply reply;

    node_announced(world_node(1), from, &reply);
    assert_int_equal(reply.said.code, ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(reply.said.message, reason));
}

static void a_repair_needs_the_directory_and_address_of_the_member(void **state) {
    struct identity from = *node_identity(world_node(3));

    (void)state;
    world_kill(3);
    from.repair =
        (struct repair_request){.damage = DAMAGE_MEMBER, .stands_in = true, .by_name = true};
    from.certified = true;
    from.cluster_id = 0;
    from.member_id++;
    from.repair.member_id = node_identity(world_node(4))->member_id;
    assert_repair_is_refused(&from, "belongs to member n4");
    from.repair.member_id = 0;
    strcpy(from.peer_address, "192.0.2.1:1");
    assert_repair_is_refused(&from, "Start it there");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_replaced_member_is_let_in_by_who_has_not_heard_of_it,
                                        start_four, world_teardown),
        cmocka_unit_test_setup_teardown(a_new_directory_is_not_let_in_under_a_name_that_is_taken,
                                        start_four, world_teardown),
        cmocka_unit_test_setup_teardown(a_member_at_an_address_where_nobody_answers_is_asked_rarely,
                                        start_four, world_teardown),
        cmocka_unit_test_setup_teardown(only_members_vouch_for_those_who_ask, start_four,
                                        world_teardown),
        cmocka_unit_test_setup_teardown(a_farewell_of_a_former_run_says_nothing_about_this_one,
                                        start_four, world_teardown),
        cmocka_unit_test_setup_teardown(
            a_write_on_its_way_to_a_leader_that_stops_goes_to_the_next_one, start_four,
            world_teardown),
        cmocka_unit_test_setup_teardown(
            a_leader_that_stops_does_not_wait_for_a_successor_that_nobody_can_elect, start_four,
            world_teardown),
        cmocka_unit_test_setup_teardown(a_member_cannot_take_the_id_of_another,
                                        start_four, world_teardown),
        cmocka_unit_test_setup_teardown(a_follower_refuses_a_node_that_has_not_joined,
                                        start_four, world_teardown),
        cmocka_unit_test_setup_teardown(a_repair_needs_the_directory_and_address_of_the_member,
                                        start_four, world_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
