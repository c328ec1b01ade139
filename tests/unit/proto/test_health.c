/* The rules for the health of a cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "base/without_const.h"
#include "proto/health.h"
#include "proto/reason.h"

enum { COUNT = 5, APPLIED = 100 };

static Raftkv__V1__MemberStatus members[COUNT], *pointers[COUNT];
static Raftkv__V1__StatusResponse status;

/* Five voters, led by the first. */
static int setup(void **state) {
    static char names[COUNT][2] = {"a", "b", "c", "d", "e"};

    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        raftkv__v1__member_status__init(pointers[i] = &members[i]);
        members[i].name = names[i];
        members[i].id = i + 1;
        members[i].leader = names[0];
        members[i].role = RAFTKV__V1__ROLE__ROLE_VOTER;
        members[i].answers = true;
        members[i].applied_index = APPLIED;
    }
    members[0].state = RAFTKV__V1__STATE__STATE_LEADER;
    raftkv__v1__status_response__init(&status);
    status.self = &members[0];
    status.members = pointers;
    status.n_members = COUNT;
    return 0;
}

static void raise_alarm(size_t member, enum alarm kind) {
    static Raftkv__V1__Alarm alarms[COUNT], *lists[COUNT];

    raftkv__v1__alarm__init(lists[member] = &alarms[member]);
    members[member].alarm = alarms[member].name = without_const(alarm_name(kind));
    members[member].alarms = &lists[member];
    members[member].n_alarms = 1;
}

static void assert_health(const char *state, uint32_t tolerated, const char *first_problem) {
    Raftkv__V1__Health *health = health_judge(&status, 0);

    assert_string_equal(health_state_name(health->state), state);
    assert_int_equal(health->tolerated_failures, tolerated);
    assert_int_equal(health->n_problems > 0, first_problem != NULL);
    if (first_problem)
        assert_non_null(strstr(health->problems[0], first_problem));
    raftkv__v1__health__free_unpacked(health, NULL);
}

static void only_voters_count_toward_the_tolerated_failures(void **state) {
    (void)state;
    assert_health("healthy", 2, NULL);
    members[4].role = RAFTKV__V1__ROLE__ROLE_NONVOTER;
    assert_health("healthy", 1, NULL);
    members[4].answers = false;
    assert_health("degraded", 1, "e does not answer");
    members[3].answers = false;
    assert_health("degraded", 0, "d does not answer");
    members[2].answers = false;
    assert_health("unavailable", 0, "2 of 4 voters answer");
}

static void every_alarm_degrades_and_the_severe_ones_cost_a_voter(void **state) {
    (void)state;
    for (enum alarm alarm = 0; alarm < ALARM_COUNT; alarm++) {
        bool warns = alarm == ALARM_CERTIFICATE_ENDS || alarm == ALARM_NO_SPACE_FOR_SNAPSHOT ||
                     alarm == ALARM_OVERLOADED || alarm == ALARM_QUOTA_REACHED ||
                     alarm == ALARM_OTHER_CLUSTER || alarm == ALARM_OLD_CA_TRUSTED ||
                     alarm == ALARM_WRITES_LOST;

        if (alarm == ALARM_REPAIRED || alarm == ALARM_QUOTA_NEAR) /* only warnings */
            continue;
        raise_alarm(1, alarm);
        assert_health("degraded", warns ? 2 : 1, alarm_name(alarm));
    }
}

static void the_clock_that_differs_from_most_is_named(void **state) {
    const uint64_t in_2030 = UINT64_C(1893456000000);

    (void)state;
    for (size_t i = 0; i < COUNT - 1; i++) /* the last member runs an earlier release */
        members[i].clock = in_2030 + i * 10000;
    assert_health("healthy", 2, NULL);
    members[0].clock = in_2030 + 3600000;
    assert_health("degraded", 2, "the clock of a shows 2030-01-01T01:00:00Z, but that of b");
    members[0].clock = members[1].clock = members[2].clock = 60000;
    assert_health("degraded", 2, "the clock of a shows 1970-01-01T00:01:00Z, but that of d");
    members[3].clock = 60000;
    assert_health("degraded", 2, "the clock of a shows 1970-01-01T00:01:00Z, which is wrong");
}

static void slow_disks_everywhere_are_no_outage_but_full_ones_are(void **state) {
    (void)state;
    for (size_t i = 0; i < COUNT; i++)
        raise_alarm(i, ALARM_DISK_SLOW);
    assert_health("degraded", 0, "disk-slow");
    for (size_t i = 0; i < 3; i++)
        raise_alarm(i, ALARM_NO_SPACE);
    assert_health("unavailable", 0, "disk space");
}

static void one_new_member_suffices_to_see_that_older_ones_are_stuck(void **state) {
    (void)state;
    members[1].due_index = APPLIED;
    members[2].applied_index--;
    assert_health("degraded", 1, "c is behind");
    members[0].applied_index--;
    assert_health("unavailable", 0, "writes do not complete");
}

static void a_deposed_leader_and_its_log_do_not_count(void **state) {
    (void)state;
    members[0].due_index = APPLIED + 1;
    for (size_t i = 1; i < COUNT; i++) {
        members[i].leader = members[1].name;
        members[i].term = 1;
    }
    assert_health("unavailable", 0, "only 1 of 5 voters follow");
    members[1].state = RAFTKV__V1__STATE__STATE_LEADER;
    assert_health("degraded", 1, "a has no contact with the leader");
}

static void a_member_that_is_not_ready_is_not_relied_on(void **state) {
    (void)state;
    members[1].not_ready = without_const("the node is stopping");
    assert_health("degraded", 1, "b is not ready (the node is stopping)");
}

static void the_tolerated_failures_follow_from_the_links(void **state) {
    uint64_t followers[] = {3, 4, 5};

    (void)state;
    members[1].unlinked = followers;
    members[1].n_unlinked = 1;
    assert_health("degraded", 2, "b cannot reach c");
    members[1].n_unlinked = 2;
    assert_health("degraded", 1, "b cannot reach c");
    for (size_t i = 1; i < COUNT - 1; i++) {
        members[i].unlinked = &followers[i - 1];
        members[i].n_unlinked = COUNT - 1 - i;
    }
    assert_health("degraded", 0, "b cannot reach c");
}

static void make_late(size_t first, size_t end) {
    for (size_t i = first; i < end; i++) {
        members[i].answers = false;
        members[i].is_late = true;
    }
}

static void late_answers_prove_no_outage_while_a_leader_is_known(void **state) {
    (void)state;
    status.self = &members[4];
    make_late(0, 1);
    assert_health("unknown", 0, "too few answers");
    make_late(0, 4);
    assert_health("unknown", 0, "too few answers");
    members[4].leader = without_const("");
    assert_health("unavailable", 0, "1 of 5 voters answer");
}

static void a_node_of_0_13_marks_late_answers_only_in_the_text(void **) {
    status.self = &members[4];
    members[0].answers = false;
    assert_health("unavailable", 0, "there is no leader");
    members[0].error = without_const(HEALTH_ANSWER_IS_LATE);
    assert_health("unknown", 0, "too few answers");
}

static void a_slow_write_and_late_followers_prove_no_outage(void **state) {
    (void)state;
    make_late(1, COUNT);
    assert_health("unknown", 0, "too few answers");
    members[0].due_index = APPLIED + 1;
    assert_health("unknown", 0, "too few answers");
}

static void the_leader_may_reach_voters_that_this_node_does_not(void **state) {
    uint64_t silent[] = {3, 4, 5};

    (void)state;
    status.self = &members[1];
    members[2].answers = members[3].answers = members[4].answers = false;
    assert_health("unknown", 0, "too few answers");
    members[0].unlinked = silent;
    members[0].n_unlinked = 3;
    assert_health("unavailable", 0, "2 of 5 voters answer");
}

static void settings_are_compared_among_the_members_that_report_them(void **state) {
    Raftkv__V1__Health *health;

    (void)state;
    members[1].settings = without_const("AllowJoin=ask HistorySec=1d Newer=1 QuotaBytes=0");
    members[3].settings = without_const("HistorySec= AllowJoin=ask QuotaBytes=\033[2J");
    members[1].local_revocations = members[2].local_revocations = without_const("none");
    assert_health("healthy", 2, NULL);
    health = health_judge(&status, 0);
    assert_int_equal(health->n_warnings, 1);
    assert_non_null(strstr(health->warnings[0], "values of HistorySec= (b: 1d, d: not set)"));
    raftkv__v1__health__free_unpacked(health, NULL);
    members[4].local_revocations = without_const("1");
    assert_health("degraded", 2, "different CRLs (b: none, c: none, e: 1)");
    assert_int_equal(health_count_differences(&status), 2);
}

static void assert_slowness(const char *expected) {
    Raftkv__V1__Health *health = health_judge(&status, 0);

    assert_string_equal(health->slowness, expected);
    raftkv__v1__health__free_unpacked(health, NULL);
}

static void only_what_a_write_waits_for_makes_it_slow(void **state) {
    (void)state;
    members[1].sync_microseconds = 200000;
    members[2].round_trip_microseconds = 300000;
    assert_slowness("");
    members[0].sync_microseconds = 150000;
    assert_slowness("Writes take at least 150 ms, because of the disk of a (150 ms), the disk of "
                    "b (200 ms), the line to c (300 ms).");
    members[1].sync_microseconds = 1000;
    assert_slowness("Writes take at least 150 ms, because of the disk of a (150 ms).");
    members[0].sync_microseconds = 1000;
    members[3].answers = members[4].answers = false;
    assert_slowness("Writes take at least 300 ms, because of the line to c (300 ms).");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(only_what_a_write_waits_for_makes_it_slow, setup),
        cmocka_unit_test_setup(only_voters_count_toward_the_tolerated_failures, setup),
        cmocka_unit_test_setup(every_alarm_degrades_and_the_severe_ones_cost_a_voter, setup),
        cmocka_unit_test_setup(the_clock_that_differs_from_most_is_named, setup),
        cmocka_unit_test_setup(slow_disks_everywhere_are_no_outage_but_full_ones_are, setup),
        cmocka_unit_test_setup(one_new_member_suffices_to_see_that_older_ones_are_stuck, setup),
        cmocka_unit_test_setup(a_deposed_leader_and_its_log_do_not_count, setup),
        cmocka_unit_test_setup(a_member_that_is_not_ready_is_not_relied_on, setup),
        cmocka_unit_test_setup(the_tolerated_failures_follow_from_the_links, setup),
        cmocka_unit_test_setup(late_answers_prove_no_outage_while_a_leader_is_known, setup),
        cmocka_unit_test_setup(a_node_of_0_13_marks_late_answers_only_in_the_text, setup),
        cmocka_unit_test_setup(a_slow_write_and_late_followers_prove_no_outage, setup),
        cmocka_unit_test_setup(the_leader_may_reach_voters_that_this_node_does_not, setup),
        cmocka_unit_test_setup(settings_are_compared_among_the_members_that_report_them, setup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
