/* How long early elections and reads take in virtual time, and when there must be no election. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin.h"
#include "tests/defects/defects.h"
#include "clients.h"
#include "network.h"
#include "oracle.h"
#include "proto/requests.h"
#include "requests.h"
#include "store/fs/hooks.h"

enum { ROUNDS = 21, ELECTION_TIMEOUT = SECOND, HEARTBEAT = 100 * MS };

static struct machine *leader;

static uint64_t term(void) {
    struct member_view view;

    assert_non_null(oracle_leader());
    member_get_view(node_member(oracle_leader()->node), &view);
    return view.term;
}

/* Runs until the condition holds, and returns the virtual time that this took. */
static uint64_t run_until(bool (*condition)(void)) {
    uint64_t start = world_now();

    while (!condition()) {
        assert_true(world_now() - start < 60 * (uint64_t)SECOND);
        assert_true(world_step());
    }
    return world_now() - start;
}

static void run_for(uint64_t time) {
    for (uint64_t end = world_now() + time; world_now() < end;)
        assert_true(world_step());
}

static bool is_settled(void) {
    return admin_settled() && oracle_agree();
}

static bool another_leads(void) {
    return oracle_leader() && oracle_leader() != leader;
}

static void settle(void) {
    network_heal();
    run_until(is_settled);
    run_for(10 * (uint64_t)SECOND); /* until all links are back */
    leader = oracle_leader();
}

static void close_connections(struct machine *follower) {
    network_break(leader->number, follower->number);
    machine_turn(follower);
}

static void close_all_connections(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (&machines[i] != leader)
            close_connections(&machines[i]);
}

static void a_killed_leader_is_replaced_at_once_and_in_one_term(void **fixture) {
    (void)fixture;
    for (int i = 0; i < ROUNDS; i++) {
        uint64_t before;

        settle();
        before = term();
        machine_crash(leader, "kill -9");
        close_all_connections();
        assert_in_range(run_until(another_leads), 0, ELECTION_TIMEOUT / 4);
        assert_int_equal(term(), before + 1);
        machine_start(leader);
    }
}

static bool any_leads(void) {
    return oracle_leader();
}

/* Repeatedly restarts the leader and a follower together. Returns the longest time until there was
 * a leader again. */
static uint64_t restart_leader_and_follower(void) {
    uint64_t longest = 0;

    for (int i = 0; i < ROUNDS; i++) {
        struct machine *follower;
        uint64_t time;

        settle();
        follower = &machines[leader->number % machine_count + 1];
        machine_crash(leader, "kill -9");
        close_all_connections();
        machine_crash(follower, "kill -9");
        for (unsigned other = 1; other <= machine_count; other++)
            network_break(follower->number, other);
        machine_start(leader);
        machine_start(follower);
        time = run_until(any_leads);
        longest = time > longest ? time : longest;
    }
    return longest;
}

static void a_leader_that_restarts_at_once_is_not_waited_for(void **fixture) {
    (void)fixture;
    assert_in_range(restart_leader_and_follower(), 0, ELECTION_TIMEOUT / 2);
    assert_true(defects_choose("restarted-leader-awaited"));
    assert_true(restart_leader_and_follower() > ELECTION_TIMEOUT / 2);
    defects_turn_off();
}

static void ignore_response(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
}

static void set_distance(uint64_t distance) {
    for (unsigned from = 1; from <= machine_count; from++)
        for (unsigned to = 1; to <= machine_count; to++)
            network_narrow(from, to, 100 * 1000 * 1000, distance);
}

/* Pauses the leader, and checks how soon another member leads. The limit allows for a pre-vote, a
 * vote and a barrier, and for the last heartbeat's travel time. */
static void replace_silent_leaders(uint64_t distance) {
    set_distance(distance);
    for (int i = 0; i < ROUNDS; i++) {
        uint64_t before;

        settle();
        before = term();
        machine_pause(leader, 8 * (uint64_t)SECOND);
        assert_in_range(run_until(another_leads), ELECTION_TIMEOUT - HEARTBEAT,
                        ELECTION_TIMEOUT + 2 * HEARTBEAT + 8 * distance);
        assert_int_equal(term(), before + 1);
    }
    network_widen_all();
}

static void a_silent_leader_is_replaced_after_one_timeout_and_in_one_term(void **fixture) {
    (void)fixture;
    replace_silent_leaders(0);
    replace_silent_leaders(75 * MS);
}

static void a_leader_that_pauses_for_less_than_the_timeout_stays(void **fixture) {
    uint64_t before;

    (void)fixture;
    settle();
    before = term();
    for (int i = 0; i < ROUNDS; i++) {
        machine_pause(leader, ELECTION_TIMEOUT - HEARTBEAT);
        run_for(2 * ELECTION_TIMEOUT + chance_below(HEARTBEAT));
    }
    assert_int_equal(term(), before);
}

static void a_leader_that_hears_nobody_is_replaced_after_one_timeout(void **fixture) {
    (void)fixture;
    for (int i = 0; i < ROUNDS; i++) {
        settle();
        for (unsigned from = 1; from <= machine_count; from++)
            network_block(from, leader->number, true);
        assert_in_range(run_until(another_leads), 0, ELECTION_TIMEOUT + 4 * HEARTBEAT);
    }
}

/* Simulates a network that drops large packets: heartbeats pass on each new connection, but entries
 * never do. */
static void a_leader_whose_entries_never_arrive_is_replaced(void **fixture) {
    Raftkv__V1__Request *put = requests_put(1, 0, 200 * 1000);

    (void)fixture;
    settle();
    for (unsigned to = 1; to <= machine_count; to++)
        network_narrow(leader->number, to, 100 * 1000, 0);
    clients_ask(leader, put, 10 * SECOND, ignore_response, NULL);
    for (int breaks = 0; !another_leads(); breaks++) {
        assert_true(breaks <= 2);
        run_for(ELECTION_TIMEOUT / 2);
        close_all_connections();
        run_for(ELECTION_TIMEOUT / 2);
    }
    network_widen_all();
}

static void a_leader_that_reconnects_stays(void **fixture) {
    uint64_t before;

    (void)fixture;
    settle();
    before = term();
    close_all_connections();
    settle();
    assert_int_equal(term(), before);
}

static bool a_broken_link_deposes(void) {
    struct machine *follower;
    uint64_t before;

    settle();
    before = term();
    follower = &machines[leader->number % machine_count + 1];
    network_block(leader->number, follower->number, true);
    network_block(follower->number, leader->number, true);
    close_connections(follower);
    run_for(5 * (uint64_t)SECOND);
    settle();
    return term() != before;
}

static void one_broken_link_does_not_depose_the_leader(void **fixture) {
    (void)fixture;
    assert_false(a_broken_link_deposes());
    assert_true(defects_choose("one-link-deposes"));
    assert_true(a_broken_link_deposes());
    defects_turn_off();
}

/* ---- reads between distant sites ---- */

enum { DISTANCE = 100 * MS };

struct timed_read {
    uint64_t sent, took; /* `took` stays 0 unless the read reaches the state */
};

static void note_read(void *data, const Raftkv__V1__Response *response) {
    struct timed_read *read = data;

    if (!response->error || response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND)
        read->took = world_now() - read->sent;
}

static void start_read(struct machine *machine, struct timed_read *read) {
    Raftkv__V1__GetRequest body = RAFTKV__V1__GET_REQUEST__INIT;
    uint8_t key = 'k';

    body.key = (ProtobufCBinaryData){1, &key};
    *read = (struct timed_read){.sent = world_now()};
    service_submit_as_node(node_service(machine->node), "test",
                           REQUEST_OF(GET, get, &body, .timeout_ms = 3000), note_read, read);
    machine_turn(machine);
}

/* Returns the time of a read that begins while another one is in flight. */
static uint64_t read_twice(struct machine *machine) {
    struct timed_read reads[3];

    start_read(machine, &reads[0]); /* teaches the node that the network is slow */
    run_for(SECOND);
    start_read(machine, &reads[1]);
    run_for(DISTANCE / 2);
    start_read(machine, &reads[2]);
    run_for(4 * (uint64_t)SECOND);
    return reads[2].took;
}

/* A read that is faster than a round trip has relied on answers from before it began. */
static void a_read_neither_waits_for_an_earlier_one_nor_shares_its_round(void **fixture) {
    const uint64_t trip = 2 * (uint64_t)DISTANCE, trips = machine_count > 3 ? 2 : 1;

    (void)fixture;
    settle();
    set_distance(DISTANCE);
    assert_in_range(read_twice(leader), trip, trip + trip / 5);
    assert_in_range(read_twice(&machines[leader->number % machine_count + 1]), trips * trip,
                    trips * trip + trip / 5);
    assert_true(defects_choose("earlier-round-confirms"));
    assert_in_range(read_twice(leader), 1, trip - 1);
    defects_turn_off();
    network_widen_all();
}

/* ---- forwarded requests ---- */

static unsigned unanswered;

static void count_response(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
    unanswered--;
}

static bool all_are_answered(void) {
    return unanswered == 0;
}

static void lose_link_from_leader(struct machine *follower) {
    network_break_one_way(leader->number, follower->number);
}

static void pause_leader(struct machine *follower) {
    (void)follower;
    machine_pause(leader, 8 * (uint64_t)SECOND);
}

/* Forwards writes before and after a fault, and returns how long the last response takes. */
static uint64_t forward_through(void (*fault)(struct machine *follower)) {
    static uint64_t number = 1;
    struct machine *follower;

    settle();
    follower = &machines[leader->number % machine_count + 1];
    for (int i = 0; i < 40; i++) {
        unanswered++;
        clients_ask(follower, requests_put(++number, 0, 10), 20 * SECOND, count_response, NULL);
        if (i == 3)
            fault(follower);
        run_for(2 * (uint64_t)MS);
    }
    return run_until(all_are_answered);
}

static void a_lost_response_is_not_awaited_until_the_deadline(void **fixture) {
    (void)fixture;
    for (int i = 0; i < 5; i++) {
        assert_in_range(forward_through(lose_link_from_leader), 0, SECOND);
        assert_in_range(forward_through(pause_leader), 0, 3 * SECOND);
    }
    assert_true(defects_choose("lost-answer-awaited"));
    assert_true(forward_through(lose_link_from_leader) > 10 * (uint64_t)SECOND);
    defects_turn_off();
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_killed_leader_is_replaced_at_once_and_in_one_term),
        cmocka_unit_test(a_leader_that_restarts_at_once_is_not_waited_for),
        cmocka_unit_test(a_silent_leader_is_replaced_after_one_timeout_and_in_one_term),
        cmocka_unit_test(a_leader_that_pauses_for_less_than_the_timeout_stays),
        cmocka_unit_test(a_leader_that_hears_nobody_is_replaced_after_one_timeout),
        cmocka_unit_test(a_leader_whose_entries_never_arrive_is_replaced),
        cmocka_unit_test(a_leader_that_reconnects_stays),
        cmocka_unit_test(a_read_neither_waits_for_an_earlier_one_nor_shares_its_round),
        cmocka_unit_test(one_broken_link_does_not_depose_the_leader),
        cmocka_unit_test(a_lost_response_is_not_awaited_until_the_deadline),
    };
    int failed;

    world_fix_addresses(argv);
    store_hooks_init();
    world_init(1, false);
    oracle_init();
    network_options.delay_high = 5 * (uint64_t)MS;
    machine_count = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 3;
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        machines[i].log_file_size = 1024 * 1024;
    }
    for (unsigned i = 1; i <= machine_count; i++)
        machine_start(&machines[i]);
    admin_start(machine_count, false);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    /* Crashed nodes leave Berkeley DB's memory behind, so skip the leak check. */
    fflush(NULL);
    _exit(failed);
}
