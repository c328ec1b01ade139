/* Members with a slow disk, wrong data or a damaged file leave leadership to others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "raft/restrictions.h"
#include "tests/support/worlds/stable_world.h"

/* The n-th of three members after the first leader. */
static uint64_t other(unsigned n) {
    return (first_leader - 1 + n) % 3 + 1;
}

static struct member *member_of(uint64_t id) {
    return world_node(id)->member;
}

static struct member_view view_of(uint64_t id) {
    struct member_view view;

    member_get_view(member_of(id), &view);
    return view;
}

/* Reports, as the node would, that the member's disk has not responded for this long. */
static void report_stall(uint64_t id, uint32_t ms) {
    member_set_impairment(member_of(id), IMPAIRMENT_DISK_SLOW, true);
    member_set_disk(member_of(id), &(struct member_disk){.stall_ms = ms,
                                                         .delay_ms = ms,
                                                         .blocks_writes = ms >= 2 * ELECTION_MS});
}

static void hang_with_a_write(void) {
    world_node(first_leader)->hold_writes = true;
    world_propose(first_leader, &proposals[0]);
    world_pass(ELECTION_MS);
    report_stall(first_leader, ELECTION_MS);
}

static void assert_leadership_stays(void) {
    uint64_t leader = world_leader(), term = view_of(leader).term;

    world_pass(30 * ELECTION_MS);
    assert_int_equal(world_leader(), leader);
    assert_int_equal(view_of(leader).term, term);
}

static void all_members_report_their_sync_times_alike_on_a_busy_machine(void **) {
    for (unsigned n = 0; n < 3; n++) {
        for (unsigned write = 0; write < 5; write++)
            member_time_write(member_of(other(n)), 2000, 5000);
        assert_int_equal(member_measured_sync_time(member_of(other(n))), 2000);
    }
    assert_int_equal(member_sync_time(member_of(first_leader)), 1);
}

static void a_leader_whose_disk_hangs_hands_over_and_ends_its_requests(void **state) {
    (void)state;
    member_delay_transfers(member_of(first_leader), true); /* as when leases exist */
    hang_with_a_write();
    world_propose(first_leader, &proposals[1]);
    assert_true(world_run(another_leads, ELECTION_MS / 2));
    assert_int_equal(proposals[1].failure.code, ERROR_NOT_LEADER);
    assert_false(proposals[0].done);

    report_stall(first_leader, 2 * ELECTION_MS);
    world_pass(2 * HEARTBEAT_MS);
    assert_true(view_of(first_leader).stalled);
    assert_int_equal(proposals[0].failure.code, ERROR_UNAVAILABLE);
    assert_true(proposals[0].failure.outcome_unknown);
    assert_leadership_stays();

    world_node(first_leader)->hold_writes = false;
    world_pass(ELECTION_MS);
    assert_false(view_of(first_leader).stalled);
    assert_int_equal(view_of(first_leader).applied_index, view_of(world_leader()).applied_index);
}

static void a_leader_whose_disk_hangs_hands_over_while_a_voter_waits_for_its_state(void **state) {
    (void)state;
    member_set_impairment(member_of(other(2)), IMPAIRMENT_NO_STATE, true);
    world_pass(ELECTION_MS);
    hang_with_a_write();
    assert_true(member_needs_snapshot(member_of(first_leader), other(2)));
    world_pass(ELECTION_MS);
    assert_int_equal(view_of(other(1)).state, MEMBER_LEADER);
}

static void a_leader_that_cannot_store_a_change_steps_down(void **state) {
    (void)state;
    world_node(first_leader)->hold_writes = true;
    world_force_change(first_leader, &change, CHANGE_DEMOTE, world_node(other(1))->identity.name);
    world_pass(2 * ELECTION_MS);
    report_stall(first_leader, 2 * ELECTION_MS);
    assert_true(world_run(another_leads, 5 * ELECTION_MS));
    world_pass(ELECTION_MS);
    assert_true(change.done);
    assert_true(change.failure.outcome_unknown);
}

static void a_leader_stays_if_no_majority_exists_without_its_disk(void **state) {
    (void)state;
    hang_with_a_write();
    report_stall(first_leader, 10 * ELECTION_MS);
    assert_leadership_stays();
    assert_false(proposals[0].done);
}

static void a_slow_disk_counts_only_against_much_faster_ones(void **state) {
    (void)state;
    report_stall(other(1), 2 * ELECTION_MS);
    report_stall(other(2), 2 * ELECTION_MS);
    world_pass(ELECTION_MS);
    report_stall(first_leader, 3 * ELECTION_MS);
    assert_leadership_stays();
    report_stall(first_leader, 5 * ELECTION_MS);
    assert_true(world_run(another_leads, ELECTION_MS));
    assert_leadership_stays();
}

static void write_at_followers(unsigned count, uint64_t each_ms) {
    for (unsigned i = 0; i < count; i++) {
        world_node(other(1))->hold_writes = world_node(other(2))->hold_writes = true;
        world_propose(first_leader, &proposals[0]);
        world_pass(each_ms);
        world_node(other(1))->hold_writes = world_node(other(2))->hold_writes = false;
        world_pass(2 * HEARTBEAT_MS);
        assert_true(proposals[0].done);
    }
}

static void only_a_long_stall_counts_against_disks_that_are_always_slow(void **state) {
    (void)state;
    write_at_followers(10, ELECTION_MS / 4);
    report_stall(first_leader, 3 * ELECTION_MS / 2);
    assert_leadership_stays();
    report_stall(first_leader, 5 * ELECTION_MS / 2);
    assert_true(world_run(another_leads, ELECTION_MS));
}

static void disks_count_as_slow_from_their_first_slow_write(void **state) {
    (void)state;
    write_at_followers(1, ELECTION_MS / 4);
    report_stall(first_leader, 3 * ELECTION_MS / 2);
    assert_leadership_stays();
}

static void disks_that_are_fast_again_take_over_without_delay(void **state) {
    (void)state;
    write_at_followers(10, ELECTION_MS / 4);
    hang_with_a_write();
    assert_true(world_run(another_leads, 2 * HEARTBEAT_MS));
}

static void followers_that_report_nothing_must_have_stored_the_write_sooner(void **state) {
    (void)state;
    world_node(other(1))->hold_writes = world_node(other(2))->hold_writes = true;
    hang_with_a_write();
    report_stall(first_leader, 3 * ELECTION_MS);
    world_pass(2 * ELECTION_MS);
    world_node(other(1))->hold_writes = world_node(other(2))->hold_writes = false;
    assert_false(world_run(another_leads, 3 * HEARTBEAT_MS));
    assert_true(world_run(another_leads, ELECTION_MS));
}

static void leadership_goes_to_the_mildest_impairment_and_stays_there(void **state) {
    (void)state;
    member_set_impairment(member_of(other(1)), IMPAIRMENT_FILE_DAMAGED, true);
    member_set_capacity(member_of(other(2)), 0);
    world_pass(ELECTION_MS);
    member_set_impairment(member_of(first_leader), IMPAIRMENT_DATA_DIFFERS, true);
    assert_true(view_of(first_leader).withdrawing);
    assert_true(world_run(another_leads, ELECTION_MS));
    assert_int_equal(world_leader(), other(1));
    assert_leadership_stays();

    member_set_impairment(member_of(first_leader), IMPAIRMENT_DATA_DIFFERS, false);
    world_pass(ELECTION_MS);
    assert_int_equal(world_leader(), first_leader);
}

static void one_of_two_voters_hands_over_because_of_its_data(void **state) {
    (void)state;
    member_set_impairment(member_of(first_leader), IMPAIRMENT_FILE_DAMAGED, true);
    assert_true(world_run(another_leads, ELECTION_MS));
}

static void a_transfer_to_an_impaired_voter_is_refused(void **state) {
    (void)state;
    report_stall(other(1), ELECTION_MS);
    world_pass(ELECTION_MS);
    world_change(first_leader, &change, CHANGE_TRANSFER, world_node(other(1))->identity.name);
    assert_int_equal(change.failure.code, ERROR_UNAVAILABLE);
    assert_non_null(strstr(change.failure.message, "its disk is slow"));
}

static void an_impaired_voter_lets_the_other_one_run_first(void **state) {
    uint64_t impaired = other(1);

    (void)state;
    member_set_impairment(member_of(impaired), IMPAIRMENT_DATA_DIFFERS, true);
    for (int i = 0; i < 10; i++) {
        first_leader = world_leader();
        world_crash(first_leader);
        assert_true(world_run(another_leads, 3 * ELECTION_MS));
        world_restart(first_leader);
        world_pass(3 * ELECTION_MS);
    }
    assert_int_equal(member_of(impaired)->statistics.elections, 0);
}

static void an_impaired_voter_with_the_only_complete_log_is_elected_and_hands_over(void **state) {
    (void)state;
    member_set_impairment(member_of(other(1)), IMPAIRMENT_DATA_DIFFERS, true);
    world_node(other(2))->cut = true;
    world_propose(first_leader, &proposals[0]);
    world_pass(HEARTBEAT_MS);
    assert_true(proposals[0].applied);
    world_crash(first_leader);
    world_node(other(2))->cut = false;
    world_pass(8 * ELECTION_MS);
    assert_int_equal(member_of(other(1))->statistics.elections_won, 1);
    assert_int_equal(world_leader(), other(2));
}

static void the_state_is_not_sent_while_a_healthier_voter_can_send_its_own(void **state) {
    (void)state;
    world_node(other(1))->cut = true;
    world_propose(first_leader, &proposals[0]);
    world_propose(first_leader, &proposals[1]);
    world_pass(ELECTION_MS);
    world_compact(first_leader, 0);
    member_restrict(member_of(other(2)), RESTRICTION_MOVED, true); /* so that the transfer fails */
    member_set_impairment(member_of(first_leader), IMPAIRMENT_DATA_DIFFERS, true);
    world_node(other(1))->cut = false;
    world_pass(5 * ELECTION_MS);
    assert_int_equal(world_leader(), first_leader);
    assert_int_equal(world_node(first_leader)->snapshots_wanted, 0);

    world_crash(other(2));
    world_pass(5 * ELECTION_MS);
    assert_true(world_node(first_leader)->snapshots_wanted > 0);
}

static void avoid(uint64_t id) {
    member_set_impairment(member_of(id), IMPAIRMENT_AVOIDS, true);
}

static void a_tie_breaker_hands_over_and_is_no_target(void **state) {
    (void)state;
    avoid(first_leader);
    assert_true(world_run(another_leads, 3 * ELECTION_MS));
    for (int i = 0; i < 4; i++) {
        world_pass(ELECTION_MS);
        world_change(world_leader(), &change, CHANGE_TRANSFER, "");
        world_pass(ELECTION_MS);
        assert_true(change.succeeded && world_leader() != first_leader);
    }
    world_change(world_leader(), &change, CHANGE_TRANSFER, world_node(first_leader)->identity.name);
    assert_non_null(strstr(change.failure.message, "it has Leadership=avoid"));
}

static void leadership_stays_if_all_avoid_it(void **state) {
    (void)state;
    avoid(other(1));
    avoid(other(2));
    world_pass(ELECTION_MS);
    avoid(first_leader);
    assert_leadership_stays();
    world_crash(first_leader);
    assert_true(world_run(another_leads, 6 * ELECTION_MS));
}

static void a_tie_breaker_leads_long_enough_to_remove_its_predecessor(void **state) {
    uint64_t tie_breaker = world_other_than(first_leader);
    const char *name = world_node(first_leader)->identity.name;

    (void)state;
    avoid(tie_breaker);
    world_change(first_leader, &change, CHANGE_REMOVE, name);
    assert_true(world_run(another_leads, ELECTION_MS));
    world_pass(ELECTION_MS);
    assert_int_equal(change.failure.code, ERROR_NOT_LEADER);
    world_change(tie_breaker, &change, CHANGE_REMOVE, name);
    world_pass(ELECTION_MS);
    assert_true(change.succeeded);
}

static void a_tie_breaker_with_the_only_complete_log_runs_at_once(void **state) {
    (void)state;
    avoid(other(1));
    world_node(other(2))->cut = true;
    world_propose(first_leader, &proposals[0]);
    world_pass(HEARTBEAT_MS);
    world_crash(first_leader);
    world_node(other(2))->cut = false;
    assert_true(world_run(another_leads, 2 * ELECTION_MS + HEARTBEAT_MS));
    assert_int_equal(world_leader(), other(1));
    world_pass(3 * ELECTION_MS);
    assert_int_equal(world_leader(), other(2));
}

static void a_tie_breaker_waits_longer_after_each_failed_transfer(void **state) {
    (void)state;
    member_restrict(member_of(other(1)), RESTRICTION_MOVED, true);
    member_restrict(member_of(other(2)), RESTRICTION_MOVED, true);
    avoid(first_leader);
    world_pass(100 * ELECTION_MS); /* attempts pause for 10, 20, 40 and 80 timeouts */
    assert_int_equal(member_of(first_leader)->statistics.transfers_failed, 4);
}

static void L38_a_leader_is_elected_although_votes_take_longer_than_the_timeout(void **state) {
    (void)state;
    world_node(other(1))->write_ms = 3 * ELECTION_MS;
    world_node(other(2))->write_ms = 4 * ELECTION_MS;
    world_crash(first_leader);
    assert_true(world_run(another_leads, 30 * ELECTION_MS));
}

static void L39_followers_get_heartbeats_while_a_change_waits_for_the_disk(void **state) {
    (void)state;
    world_node(first_leader)->hold_writes = true;
    world_force_change(first_leader, &change, CHANGE_DEMOTE, world_node(other(1))->identity.name);
    world_node(first_leader)->cut = true; /* long enough for libraft to start probing */
    world_pass(3 * HEARTBEAT_MS);
    world_node(first_leader)->cut = false;
    assert_leadership_stays();
}

static void
L41_a_follower_that_lost_confirmed_entries_gets_them_from_the_same_leader(void **state) {
    uint64_t forgetful = other(1);

    (void)state;
    world_node(forgetful)->hold_applies = true;
    world_propose(first_leader, &proposals[0]);
    world_pass(ELECTION_MS);
    world_crash(forgetful);
    free(world_node(forgetful)->log[world_node(forgetful)->last--].data);
    world_node(forgetful)->hold_applies = false;
    world_restart(forgetful);
    world_pass(3 * ELECTION_MS);
    assert_true(member_is_answering(member_of(first_leader), forgetful));
    assert_int_equal(view_of(forgetful).applied_index, view_of(other(2)).applied_index);
}

static bool first_has_no_leader(void) {
    return view_of(first_leader).leader == 0;
}

/* A leader that steps down has an expired election timer, but its impairment defers the
 * election. */
static void an_impaired_voter_keeps_its_leader_after_an_election_that_never_began(void **state) {
    uint64_t elections = member_of(first_leader)->statistics.elections;

    (void)state;
    world_node(first_leader)->cut = true;
    member_set_impairment(member_of(first_leader), IMPAIRMENT_DISK_SLOW, true);
    assert_true(world_run(first_has_no_leader, 5 * ELECTION_MS));
    assert_true(world_run(another_leads, 5 * ELECTION_MS));
    world_node(first_leader)->cut = false;
    world_pass(ELECTION_MS);
    assert_int_equal(member_of(first_leader)->statistics.elections, elections);
    assert_false(world_run(first_has_no_leader, 10 * ELECTION_MS));
}

#define WITH(voters, test) cmocka_unit_test_setup_teardown(test, start_##voters, world_teardown)

static void L41_late_rejections_are_not_taken_for_lost_entries(void **state) {
    const struct raft_append_entries_result late = {.term = view_of(first_leader).term,
                                                    .rejected = 1};

    (void)state;
    world_propose(first_leader, &proposals[0]);
    world_pass(ELECTION_MS);
    world_node(other(1))->cut = true;
    for (int burst = 0; burst < 2; burst++) {
        for (int i = 0; i < 20; i++)
            send_check_match(member_of(first_leader), other(1), &late);
        world_pass(2 * ELECTION_MS);
    }
    assert_int_equal(follower_lag(member_of(first_leader), other(1)), 0);
}

static void the_end_of_one_restriction_does_not_lift_another(void **state) {
    struct member *leader = member_of(first_leader), *follower = member_of(other(1));

    (void)state;
    member_restrict(leader, RESTRICTION_MAY_BE_COPY, true);
    member_restrict(leader, RESTRICTION_SECOND_CLUSTER, true);
    member_restrict(leader, RESTRICTION_MAY_BE_COPY, false);
    assert_false(view_of(first_leader).serving);
    assert_true(member_has_right(leader, MAY_LINK));

    member_restrict(follower, RESTRICTION_MOVED, true);
    member_restrict(follower, RESTRICTION_OUTDATED, true);
    member_restrict(follower, RESTRICTION_MOVED, false);
    assert_false(member_has_right(follower, MAY_VOTE));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH(three, a_leader_whose_disk_hangs_hands_over_and_ends_its_requests),
        WITH(three, a_leader_whose_disk_hangs_hands_over_while_a_voter_waits_for_its_state),
        WITH(three, a_leader_that_cannot_store_a_change_steps_down),
        WITH(one, a_leader_stays_if_no_majority_exists_without_its_disk),
        WITH(two, a_leader_stays_if_no_majority_exists_without_its_disk),
        WITH(three, a_slow_disk_counts_only_against_much_faster_ones),
        WITH(three, only_a_long_stall_counts_against_disks_that_are_always_slow),
        WITH(three, disks_count_as_slow_from_their_first_slow_write),
        WITH(three, disks_that_are_fast_again_take_over_without_delay),
        WITH(three, followers_that_report_nothing_must_have_stored_the_write_sooner),
        WITH(three, leadership_goes_to_the_mildest_impairment_and_stays_there),
        WITH(two, one_of_two_voters_hands_over_because_of_its_data),
        WITH(three, a_transfer_to_an_impaired_voter_is_refused),
        WITH(three, an_impaired_voter_lets_the_other_one_run_first),
        WITH(three, an_impaired_voter_with_the_only_complete_log_is_elected_and_hands_over),
        WITH(three, an_impaired_voter_keeps_its_leader_after_an_election_that_never_began),
        WITH(three, the_state_is_not_sent_while_a_healthier_voter_can_send_its_own),
        WITH(three, a_tie_breaker_hands_over_and_is_no_target),
        WITH(three, leadership_stays_if_all_avoid_it),
        WITH(three, all_members_report_their_sync_times_alike_on_a_busy_machine),
        WITH(two, a_tie_breaker_leads_long_enough_to_remove_its_predecessor),
        WITH(three, a_tie_breaker_with_the_only_complete_log_runs_at_once),
        WITH(three, a_tie_breaker_waits_longer_after_each_failed_transfer),
        WITH(three, the_end_of_one_restriction_does_not_lift_another),
        WITH(three, L41_a_follower_that_lost_confirmed_entries_gets_them_from_the_same_leader),
        WITH(three, L41_late_rejections_are_not_taken_for_lost_entries),
        WITH(three, L38_a_leader_is_elected_although_votes_take_longer_than_the_timeout),
        WITH(three, L39_followers_get_heartbeats_while_a_change_waits_for_the_disk),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
