/* Two nodes with one identity: clones of machines, and images of them that were restored. */
#include "tests/support/worlds/node_world.h"

#include "raft/member_internal.h"

static int start_three(void **state) {
    (void)state;
    world_start(3);
    return 0;
}

static bool node_4_is_a_copy(void) {
    return node_exit(world_node(4)) == NODE_EXIT_COPY;
}

static bool node_3_is_a_copy(void) {
    return node_exit(world_node(3)) == NODE_EXIT_COPY;
}

static int admitted(unsigned by, const struct identity *from) {
    struct failure failure;

    return node_admit(world_node(by), from, node_identity(world_node(by))->member_id, &failure);
}

static int opened_again(unsigned number, struct failure *failure) {
    struct world_node *node = &world.nodes[number];
    struct directory directory;

    return directory_open(&directory, node->directory, node->name, 1, failure);
}

static void a_copy_beside_the_original_ends_before_it_takes_part(void **state) {
    struct failure failure;
    uint64_t term;
    struct member_view view;

    (void)state;
    member_get_view(node_member(world_node(1)), &view);
    term = view.term;
    world_copy(3, 4);
    world_boot(4);
    assert_true(world_run(node_4_is_a_copy, 10000));
    assert_int_equal(world.nodes[4].peer_count, 0);
    world_kill(4);
    assert_int_equal(opened_again(4, &failure), ERROR_ALREADY_EXISTS);
    assert_non_null(strstr(failure.message, "raftkvd --recover n3"));
    world_pass(10000);
    assert_true(world_run(world_agrees, 10000));
    member_get_view(node_member(world_node(3)), &view);
    assert_int_equal(view.term, term);
}

static void a_copy_ends_when_the_original_comes_back_to_its_address(void **state) {
    (void)state;
    world_copy(3, 4);
    world_kill(3);
    world_isolate(4, true);
    world_boot(4);
    world_pass(10000);
    assert_false(node_4_is_a_copy());
    world_boot(3);
    world_isolate(4, false);
    assert_true(world_run(node_4_is_a_copy, 10000));
    world_kill(4);
    assert_true(world_run(world_agrees, 10000));
}

static void a_member_that_moves_with_its_disk_is_no_copy(void **state) {
    (void)state;
    world_kill(3);
    world_copy(3, 4);
    world_boot(4);
    world_pass(10000);
    assert_false(node_4_is_a_copy());
    assert_true(world_run(world_agrees, 10000));
    assert_string_equal(
        configuration_find_name(member_configuration(node_member(world_node(1))), "n3")
            ->peer_address,
        world.nodes[4].address);
}

static void an_old_copy_in_the_place_of_the_original_is_refused(void **state) {
    struct identity identity;

    (void)state;
    world_copy(3, 4); /* copied in the first incarnation */
    world_kill(3);
    world_boot(3); /* the second incarnation */
    assert_true(world_run(world_agrees, 10000));
    world_kill(3);
    world_copy(4, 3); /* the copy knows nothing of the second incarnation */
    world_boot(3);
    identity = *node_identity(world_node(3));
    assert_int_equal(identity.incarnation, 2);
    assert_int_equal(admitted(1, &identity), ERROR_ALREADY_EXISTS);
    assert_int_equal(admitted(2, &identity), ERROR_ALREADY_EXISTS);
    assert_true(world_run(node_3_is_a_copy, 30000));
}

static void an_old_copy_is_refused_by_nodes_that_were_restarted_since(void **state) {
    struct identity identity;

    (void)state;
    world_copy(3, 4);
    world_kill(3);
    world_boot(3);
    assert_true(world_run(world_agrees, 10000));
    for (unsigned i = 1; i <= 3; i++)
        world_kill(i);
    world_copy(4, 3);
    for (unsigned i = 1; i <= 3; i++)
        world_boot(i);
    identity = *node_identity(world_node(3));
    assert_int_equal(admitted(1, &identity), ERROR_ALREADY_EXISTS);
    assert_int_equal(admitted(2, &identity), ERROR_ALREADY_EXISTS);
    assert_true(world_run(node_3_is_a_copy, 30000));
}

static void an_original_is_told_where_a_copy_has_taken_its_place(void **state) {
    struct failure failure;

    (void)state;
    world_fill(1, 10, 100);
    assert_true(world_run(world_agrees, 10000));
    world_copy(3, 4);
    world_kill(3);
    world_boot(4);
    world_pass(5000); /* until the leader has recorded its address */
    assert_true(world_run(world_agrees, 30000));
    world_boot(3);
    assert_true(world_run(node_3_is_a_copy, 30000));
    assert_int_equal(node_admit(world_node(1), node_identity(world_node(3)),
                                node_identity(world_node(1))->member_id, &failure),
                     ERROR_ALREADY_EXISTS);
    assert_non_null(strstr(failure.message, world.nodes[4].address));
    assert_false(node_4_is_a_copy());
    world_kill(3);
    assert_int_equal(world_put(4, "key", 10), ERROR_OK);
}

/* The next incarnation of the same directory, or of a copy of it. */
static struct identity next_incarnation(const struct identity *before, uint64_t id) {
    struct identity next = *before;

    next.incarnation++;
    memmove(&next.runs[1], &next.runs[0], (RUNS_KEPT - 1) * sizeof next.runs[0]);
    next.runs[0] = id;
    return next;
}

static void a_second_incarnation_is_let_in_when_the_first_has_ended(void **state) {
    const struct identity original = *node_identity(world_node(3));
    const struct identity copy = next_incarnation(&original, 4711),
                          later = next_incarnation(&copy, 4712);
    const struct identity restarted = next_incarnation(&original, 4713);

    (void)state;
    assert_int_equal(admitted(1, &copy), ERROR_BUSY);
    world_settle(); /* the original answers */
    assert_int_equal(admitted(1, &copy), ERROR_ALREADY_EXISTS);
    assert_int_equal(admitted(1, &later), ERROR_ALREADY_EXISTS);
    assert_int_equal(admitted(1, &original), 0);
    world_kill(3);
    assert_int_equal(admitted(1, &copy), ERROR_ALREADY_EXISTS);
    assert_int_equal(admitted(1, &restarted), 0);
    assert_int_equal(admitted(1, &original), ERROR_ALREADY_EXISTS);
}

static void the_leader_tells_a_copy_what_it_is(void **state) {
    struct identity copy = next_incarnation(node_identity(world_node(3)), 4711);
    struct announce_reply reply;

    (void)state;
    node_announced(world_node(2), &copy, &reply);
    assert_int_equal(reply.said.code, ERROR_NOT_LEADER);
    assert_false(reply.copy);
    node_announced(world_node(1), &copy, &reply);
    assert_int_equal(reply.said.code, ERROR_BUSY);
    assert_false(reply.copy);
    world_settle();
    node_announced(world_node(1), &copy, &reply);
    assert_int_equal(reply.said.code, ERROR_ALREADY_EXISTS);
    assert_true(reply.copy);
}

static void members_of_the_version_before_are_told_apart_by_their_incarnation(void **state) {
    struct identity old = *node_identity(world_node(3));

    (void)state;
    memset(old.runs, 0, sizeof old.runs);
    assert_int_equal(admitted(1, &old), 0);
    old.incarnation++;
    assert_int_equal(admitted(1, &old), ERROR_BUSY);
    world_kill(3);
    assert_int_equal(admitted(1, &old), 0);
    old.incarnation--;
    assert_int_equal(admitted(1, &old), ERROR_ALREADY_EXISTS);
}

static void a_disk_that_was_set_back_within_one_incarnation_is_noticed(void **state) {
    (void)state;
    world_fill(1, 20, 100);
    assert_true(world_run(world_agrees, 10000));
    world_copy(3, 4);
    world_fill(21, 20, 100);
    assert_true(world_run(world_agrees, 10000));
    world_kill(3);
    world_copy(4, 3);
    world_boot(3);
    assert_true(world_run(node_3_is_a_copy, 30000));
    world_kill(3);
    assert_int_equal(world_put(1, "key", 10), ERROR_OK);
}

/* Nodes 1 and 3 acknowledge writes that node 2 and the copy of node 3 lack. Node 2 and the copy
 * would be a majority. */
static void a_copy_elects_nobody_before_a_leader_has_moved_it(void **state) {
    uint64_t end;

    (void)state;
    world_copy(3, 4);
    world_isolate(2, true);
    world_fill(1, 5, 100);
    world_kill(3);
    world_isolate(2, false);
    world_isolate(1, true);
    world_boot(4);
    for (end = world.now + 9 * WORLD_ELECTION_MS; world.now < end;) {
        world_pass(100);
        assert_true(world_leader() <= 1);
    }
}

/* Lets node 3 meet a member that is not in its list, and that has other writes and a later member
 * list. Returns whether node 3 then suspects a rollback. */
static bool is_stopped_by_stranger(bool others_have_moved) {
    static const uint8_t term_99_from_30[] = {0, 99, 2, 30, 30};
    struct identity stranger = *node_identity(world_node(1));
    struct standing *standing = &stranger.standing;

    stranger.member_id++;
    strcpy(stranger.peer_address, "192.0.2.9:4712");
    standing->last_index = standing->commit_index = standing->configuration_index = 100;
    standing->lineage_size = sizeof term_99_from_30;
    memcpy(standing->lineage, term_99_from_30, sizeof term_99_from_30);
    standing->members[standing->member_count++] = UINT64_MAX;
    for (size_t i = 0; i < 2 && others_have_moved; i++)
        standing->members[i] ^= 2;
    node_meet(world_node(3), &stranger);
    return rollback_is_suspected(world_node(3));
}

static void a_later_membership_stops_a_member_unless_it_is_of_a_clone(void **state) {
    (void)state;
    world_fill(1, 40, 10);
    assert_true(world_run(world_agrees, 10000));
    assert_false(is_stopped_by_stranger(true));
    assert_true(is_stopped_by_stranger(false));
}

static void fill_known_members(void) {
    struct identity other = {.incarnation = 1, .protocol = PROTOCOL_MAX};

    world_pass(1000);
    for (other.member_id = 1; other.member_id <= KNOWN_MEMBERS_MAX; other.member_id++)
        known_remember(world_node(1), &other);
}

static void a_member_stays_known_however_many_other_nodes_come_and_go(void **state) {
    (void)state;
    fill_known_members();
    assert_int_equal(known_common_protocol(world_node(1)), PROTOCOL_MAX);
}

static bool has_farewell;

static bool note_farewell(unsigned from, unsigned to, Raftkv__V1__PeerMessage *message) {
    has_farewell |=
        from == 1 && to == 4 && message->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_FAREWELL;
    return true;
}

static void a_member_that_is_added_after_many_others_gets_a_farewell(void **state) {
    (void)state;
    fill_known_members();
    world_boot(4);
    assert_int_equal(world_add_voter(1, 4), ERROR_OK);
    assert_true(world_run(world_agrees, 5000));
    assert_int_equal(world_put(4, "key", 10), ERROR_OK);
    world.filter = note_farewell;
    assert_true(world_shut_down(1));
    world_settle();
    assert_true(has_farewell);
}

/* Node 3 learns that a voter has committed entries of this term, from index 100 on. */
static void meet_with_later_writes(unsigned number, uint8_t term) {
    const uint8_t lineage[] = {0, term, 2, 100, 100};
    struct identity voter = *node_identity(world_node(number));

    voter.standing.last_term = term;
    voter.standing.last_index = voter.standing.commit_index = 110;
    voter.standing.lineage_size = sizeof lineage;
    memcpy(voter.standing.lineage, lineage, sizeof lineage);
    node_meet(world_node(3), &voter);
}

static void a_member_waits_for_later_writes_unless_another_voter_contradicts_them(void **state) {
    const struct witnesses *witnesses = &world_node(3)->peers->witnesses;

    (void)state;
    meet_with_later_writes(1, 99);
    meet_with_later_writes(2, 99);
    assert_int_not_equal(witnesses->awaited, 0);
    meet_with_later_writes(2, 98);
    assert_int_equal(witnesses->awaited, 0);
}

/* Some files were set aside before the crash, so the remaining ones no longer show that writes were
 * lost. */
static void a_resumed_repair_keeps_lost_writes_in_the_same_place(void **state) {
    const struct announce_reply grant = {.outdated = true, .fork_index = 50};
    struct repair repair = {.wanted = {.granted_at = 8, .diverged_at = 7}};
    struct node node = {.host = world_node(3)->host, .repair = &repair};

    (void)state;
    lost_writes_judge(&node, &grant);
    assert_int_equal(repair.wanted.diverged_at, 7);
    repair.holdings.last_write = UINT64_MAX;
    lost_writes_judge(&node, &grant);
    assert_int_equal(repair.wanted.diverged_at, 7);

    repair = (struct repair){.wanted.diverged_at = 7}; /* no file has been moved */
    lost_writes_judge(&node, &grant);
    assert_int_equal(repair.wanted.diverged_at, 0);
}

static void demote(unsigned number) {
    Raftkv__V1__DemoteVoterRequest body;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    raftkv__v1__demote_voter_request__init(&body);
    body.name = world.nodes[number].name;
    request.body_case = RAFTKV__V1__REQUEST__BODY_DEMOTE_VOTER;
    request.demote_voter = &body;
    assert_int_equal(world_ask(1, &request), ERROR_OK);
    assert_true(world_run(world_agrees, 10000));
}

static unsigned count_voters_in_log(unsigned number) {
    const struct raft_configuration *newest = &node_member(world_node(number))->raft.configuration;
    unsigned voters = 0;

    for (unsigned i = 0; i < newest->n; i++)
        voters += newest->servers[i].role == RAFT_VOTER;
    return voters;
}

static bool hide_promotion(unsigned from, unsigned to, Raftkv__V1__PeerMessage *message) {
    (void)from, (void)message;
    return to != 2 || (world_node(1) && count_voters_in_log(1) == 1);
}

/* Node 2 is a non-voter that misses a promotion. Then node 1, the only voter that it knows, is
 * restored from an image, and node 3 is down. */
static void restore_after_promoting(unsigned promoted) {
    demote(3);
    demote(2);
    world.filter = hide_promotion;
    (void)world_add_voter(1, promoted); /* node 2's promotion cannot be committed */
    assert_int_equal(count_voters_in_log(1), 2);
    world_kill(3);
    world_kill(1);
    world_copy(1, 4);
    world_boot(1);
    world_pass(3000);
    world_kill(1);
    world_copy(4, 1);
    world_boot(1);
    world.filter = NULL;
    assert_int_equal(count_voters_in_log(2), 1);
    assert_int_equal(admitted(2, node_identity(world_node(1))), ERROR_ALREADY_EXISTS);
    world_pass(10000);
}

static void a_member_that_missed_its_promotion_votes_for_a_restored_voter(void **state) {
    (void)state;
    restore_after_promoting(2);
    assert_int_equal(world_leader(), 1);
    assert_int_equal(world_put(2, "key", 10), ERROR_OK);
}

static void a_non_voter_refuses_a_restored_voter_while_another_is_missing(void **state) {
    (void)state;
    restore_after_promoting(3);
    assert_int_equal(admitted(2, node_identity(world_node(1))), ERROR_ALREADY_EXISTS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_three, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_old_copy_is_refused_by_nodes_that_were_restarted_since),
        TEST(a_member_stays_known_however_many_other_nodes_come_and_go),
        TEST(a_member_that_is_added_after_many_others_gets_a_farewell),
        TEST(an_original_is_told_where_a_copy_has_taken_its_place),
        TEST(a_copy_beside_the_original_ends_before_it_takes_part),
        TEST(a_copy_ends_when_the_original_comes_back_to_its_address),
        TEST(a_member_that_moves_with_its_disk_is_no_copy),
        TEST(an_old_copy_in_the_place_of_the_original_is_refused),
        TEST(a_second_incarnation_is_let_in_when_the_first_has_ended),
        TEST(a_later_membership_stops_a_member_unless_it_is_of_a_clone),
        TEST(the_leader_tells_a_copy_what_it_is),
        TEST(a_disk_that_was_set_back_within_one_incarnation_is_noticed),
        TEST(a_copy_elects_nobody_before_a_leader_has_moved_it),
        TEST(members_of_the_version_before_are_told_apart_by_their_incarnation),
        TEST(a_member_waits_for_later_writes_unless_another_voter_contradicts_them),
        TEST(a_resumed_repair_keeps_lost_writes_in_the_same_place),
        TEST(a_member_that_missed_its_promotion_votes_for_a_restored_voter),
        TEST(a_non_voter_refuses_a_restored_voter_while_another_is_missing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
