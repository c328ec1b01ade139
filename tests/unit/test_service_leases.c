/* What the leader does about leases: the time that they get, renewals, and their ends. */
#include <stdio.h>
#include <string.h>

#include "test_service_world.h"

#include "service/watch/watcher.h"

static Raftkv__V1__Request *grant_request(uint64_t ttl_ms) {
    Raftkv__V1__GrantLeaseRequest grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;

    grant.ttl_ms = ttl_ms;
    return new_request(RAFTKV__V1__REQUEST__BODY_GRANT_LEASE, &grant.base);
}

static Raftkv__V1__Request *renew_request(uint64_t first, uint64_t second) {
    Raftkv__V1__RenewLeasesRequest renew = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    uint64_t leases[] = {first, second};

    renew.n_leases = 2;
    renew.leases = leases;
    return new_request(RAFTKV__V1__REQUEST__BODY_RENEW_LEASES, &renew.base);
}

static Raftkv__V1__Request *revoke_request(uint64_t lease) {
    Raftkv__V1__RevokeLeaseRequest revoke = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;

    revoke.lease = lease;
    return new_request(RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE, &revoke.base);
}

static Raftkv__V1__Request *leases_request(uint64_t lease, uint32_t limit) {
    Raftkv__V1__LeasesRequest leases = RAFTKV__V1__LEASES_REQUEST__INIT;

    leases.lease = lease;
    leases.limit = limit;
    return new_request(RAFTKV__V1__REQUEST__BODY_LEASES, &leases.base);
}

/* Time goes on as it does for a loop that is not blocked. */
static void go_on(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += 100)
        pass(100);
}

static void apply(const struct kv_result *result) {
    struct service_batch batch = {
        .first_index = result->revision,
        .entries = &(struct log_entry){0},
        .results = result,
        .count = 1,
    };

    service_applied(world.service, &batch);
}

/* The entry is applied, and then the proposal ends. */
static void finish(const struct kv_result *result) {
    apply(result);
    finish_proposal(NULL, result);
}

static void finish_end(uint64_t lease) {
    finish(&(struct kv_result){.revision = 50, .ended_lease = lease, .deleted = 2});
}

static void assert_end_proposed(uint64_t lease) {
    char expected[32];

    snprintf(expected, sizeof expected, "end %llu", (unsigned long long)lease);
    assert_int_equal(world.proposed_count, 1);
    assert_int_equal(world.proposed[0]->size, strlen(expected));
    assert_memory_equal(world.proposed[0]->data, expected, strlen(expected));
    assert_false(world.proposed[0]->grows);
}

static void a_grant_is_answered_with_the_revision_as_the_id(void **state) {
    struct caller caller = {0};

    (void)state;
    become_leader();
    ask(&caller, grant_request(3000));
    assert_int_equal(world.proposed_count, 1);
    assert_memory_equal(world.proposed[0]->data, "grant 3000", 10);
    assert_true(world.proposed[0]->grows);
    finish(&(struct kv_result){.revision = 22, .granted_ttl_ms = 3000});
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_GRANT_LEASE);
    assert_int_equal(caller.response->grant_lease->lease, 22);
    caller_clear(&caller);
    go_on(2900);
    assert_int_equal(world.proposed_count, 0);
    go_on(400);
    assert_end_proposed(22);
}

static void a_lease_that_is_renewed_in_time_never_ends(void **state) {
    (void)state;
    world.lease_count = 1;
    become_leader();
    for (unsigned i = 0; i < 10; i++) {
        struct caller caller = {0};

        go_on(LEASE_TTL - 100);
        ask(&caller, renew_request(1, 7));
        assert_int_equal(caller.answers, 0);
        assert_int_equal(world.proposed_count, 1);
        assert_int_equal(world.proposed[0]->type, ENTRY_BARRIER);
        apply_proposal(22, false);
        assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES);
        assert_int_equal(caller.response->renew_leases->n_ended, 1);
        assert_int_equal(caller.response->renew_leases->ended[0], 7);
        caller_clear(&caller);
    }
    go_on(LEASE_TTL + 200);
    assert_end_proposed(1);
}

static void a_renewal_counts_from_its_arrival_though_no_majority_has_confirmed_it(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 1;
    become_leader();
    go_on(LEASE_TTL - 100);
    ask(&caller, renew_request(1, 1));
    go_on(LEASE_TTL - 100);
    assert_int_equal(world.proposed_count, 1);
    assert_int_equal(world.proposed[0]->type, ENTRY_BARRIER);
    apply_proposal(22, false);
    assert_int_equal(caller.response->renew_leases->n_ended, 0);
    caller_clear(&caller);
}

static void a_pause_of_the_leader_ends_nothing(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 1;
    become_leader();
    go_on(LEASE_TTL - 100);
    pass(3600 * 1000);
    assert_int_equal(world.proposed_count, 0);
    /* What has come meanwhile is read behind the first look at the time. */
    ask(&caller, renew_request(1, 1));
    apply_proposal(22, false);
    caller_clear(&caller);
    go_on(LEASE_TTL - 100);
    assert_int_equal(world.proposed_count, 0);
}

static void nothing_ends_while_the_leader_hears_no_majority(void **state) {
    (void)state;
    world.lease_count = 1;
    become_leader();
    go_on(1000);
    world.hears_nobody = true;
    go_on(10 * LEASE_TTL);
    assert_int_equal(world.proposed_count, 0);
    world.hears_nobody = false;
    go_on(LEASE_TTL - 1100);
    assert_int_equal(world.proposed_count, 0);
    go_on(500);
    assert_end_proposed(1);
}

static void a_new_leader_gives_each_lease_its_whole_time(void **state) {
    (void)state;
    world.lease_count = 3;
    become_leader();
    go_on(LEASE_TTL - 100);
    follow(NODE_B);
    go_on(LEASE_TTL);
    become_leader();
    go_on(LEASE_TTL - 100);
    assert_int_equal(world.proposed_count, 0);
    go_on(400);
    assert_int_equal(world.proposed_count, 3);
}

static void a_renewal_waits_until_all_leases_are_known(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 10000;
    begin_to_serve();
    ask(&caller, renew_request(9999, 10001));
    assert_int_equal(world.proposed_count, 0);
    /* Ended and granted while the first ones are read. */
    apply(&(struct kv_result){.revision = 20000, .ended_lease = 9998});
    apply(&(struct kv_result){.revision = 20001, .granted_ttl_ms = 1000});
    while (run_jobs() > 0)
        continue;
    assert_int_equal(world.proposed_count, 1);
    apply_proposal(20002, false);
    assert_int_equal(caller.response->renew_leases->n_ended, 1);
    assert_int_equal(caller.response->renew_leases->ended[0], 10001);
    caller_clear(&caller);
}

static void a_renewal_waits_for_the_outcome_of_a_proposed_end(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 2;
    become_leader();
    go_on(LEASE_TTL + 200);
    assert_int_equal(world.proposed_count, 2);
    ask(&caller, renew_request(1, 2));
    assert_int_equal(world.proposed_count, 3);
    finish_end(1);
    fail_proposal(ERROR_BUSY, false);
    assert_int_equal(caller.answers, 0);
    apply_proposal(51, false); /* the round */
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES);
    assert_int_equal(caller.response->renew_leases->n_ended, 1);
    assert_int_equal(caller.response->renew_leases->ended[0], 1);
    caller_clear(&caller);
    go_on(LEASE_TTL - 100);
    assert_int_equal(world.proposed_count, 0);
    go_on(300);
    assert_end_proposed(2);
}

/* As before, but the round is over before the ends are decided. */
static void a_renewal_whose_round_is_over_waits_for_the_outcome_too(void **state) {
    struct proposal *ends[2];
    struct caller caller = {0};

    (void)state;
    world.lease_count = 2;
    become_leader();
    go_on(LEASE_TTL + 200);
    ask(&caller, renew_request(1, 2));
    memcpy(ends, world.proposed, sizeof ends);
    memmove(world.proposed, world.proposed + 2, sizeof world.proposed[0]);
    world.proposed_count = 1;
    apply_proposal(51, false);
    assert_int_equal(caller.answers, 0);
    memcpy(world.proposed, ends, sizeof ends);
    world.proposed_count = 2;
    finish_end(1);
    assert_int_equal(caller.answers, 0);
    finish_end(2);
    assert_int_equal(caller.response->renew_leases->n_ended, 2);
    caller_clear(&caller);
}

static void a_renewal_of_a_leader_that_lost_its_office_goes_to_the_next_one(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 2;
    become_leader();
    ask(&caller, renew_request(1, 2));
    follow(NODE_B);
    fail_proposal(ERROR_NOT_LEADER, false);
    assert_int_equal(caller.answers, 0);
    assert_int_equal(world.sent_count, 1);
    assert_int_equal(question(0)->request->renew_leases->n_leases, 2);
    service_cancel(world.service, caller.call);
}

static void an_end_of_a_former_term_decides_nothing(void **state) {
    (void)state;
    world.lease_count = 1;
    become_leader();
    go_on(LEASE_TTL + 200);
    assert_end_proposed(1);
    follow(NODE_B);
    become_leader();
    fail_proposal(ERROR_NOT_LEADER, false);
    go_on(LEASE_TTL - 100);
    assert_int_equal(world.proposed_count, 0);
    go_on(300);
    assert_end_proposed(1);
}

static void a_revocation_says_how_many_keys_the_lease_had(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 1;
    become_leader();
    ask(&caller, revoke_request(1));
    assert_end_proposed(1);
    finish_end(1);
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_REVOKE_LEASE);
    assert_int_equal(caller.response->revoke_lease->revision, 50);
    assert_int_equal(caller.response->revoke_lease->deleted, 2);
    caller_clear(&caller);
    go_on(2 * LEASE_TTL);
    assert_int_equal(world.proposed_count, 0);
    ask(&caller, revoke_request(1));
    finish(&(struct kv_result){.code = ERROR_NOT_FOUND, .revision = 51});
    assert_error(&caller, ERROR_NOT_FOUND);
    caller_clear(&caller);
}

static void leases_are_listed_in_pages_with_the_time_that_they_have_left(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 5;
    become_leader();
    go_on(1000);
    ask(&caller, leases_request(0, 3));
    apply_proposal(22, false);
    run_jobs();
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_LEASES);
    assert_int_equal(caller.response->leases->n_leases, 3);
    assert_int_equal(caller.response->leases->next, 4);
    assert_int_equal(caller.response->leases->leases[2]->id, 3);
    assert_int_equal(caller.response->leases->leases[2]->ttl_ms, LEASE_TTL);
    assert_int_equal(caller.response->leases->leases[2]->remaining_ms, LEASE_TTL - 1000);
    assert_int_equal(caller.response->leases->leases[2]->key_count, 2);
    assert_int_equal(caller.response->leases->leases[2]->n_keys, 0);
    caller_clear(&caller);
}

static void one_lease_is_shown_with_its_keys(void **state) {
    struct caller caller = {0};

    (void)state;
    world.lease_count = 5;
    become_leader();
    ask(&caller, leases_request(5, 0));
    apply_proposal(22, false);
    run_jobs();
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_LEASES);
    assert_int_equal(caller.response->leases->n_leases, 1);
    assert_int_equal(caller.response->leases->next, 0);
    assert_int_equal(caller.response->leases->leases[0]->n_keys, 2);
    assert_memory_equal(caller.response->leases->leases[0]->keys[1].data, "k2", 2);
    caller_clear(&caller);
    ask(&caller, leases_request(6, 0));
    apply_proposal(23, false);
    run_jobs();
    assert_error(&caller, ERROR_NOT_FOUND);
    caller_clear(&caller);
}

static void leases_need_members_that_know_them(void **state) {
    Raftkv__V1__Request *requests[] = {grant_request(1000), renew_request(1, 2), revoke_request(1),
                                       leases_request(0, 0)};

    (void)state;
    world.common_protocol = PROTOCOL_OF_LEASES - 1;
    become_leader();
    for (size_t i = 0; i < 4; i++) {
        struct caller caller = {0};

        ask(&caller, requests[i]);
        assert_error(&caller, ERROR_UNAVAILABLE);
        caller_clear(&caller);
    }
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_grant_is_answered_with_the_revision_as_the_id),
        TEST(a_lease_that_is_renewed_in_time_never_ends),
        TEST(a_renewal_counts_from_its_arrival_though_no_majority_has_confirmed_it),
        TEST(a_pause_of_the_leader_ends_nothing),
        TEST(nothing_ends_while_the_leader_hears_no_majority),
        TEST(a_new_leader_gives_each_lease_its_whole_time),
        TEST(a_renewal_waits_until_all_leases_are_known),
        TEST(a_renewal_waits_for_the_outcome_of_a_proposed_end),
        TEST(a_renewal_whose_round_is_over_waits_for_the_outcome_too),
        TEST(a_renewal_of_a_leader_that_lost_its_office_goes_to_the_next_one),
        TEST(an_end_of_a_former_term_decides_nothing),
        TEST(a_revocation_says_how_many_keys_the_lease_had),
        TEST(leases_are_listed_in_pages_with_the_time_that_they_have_left),
        TEST(one_lease_is_shown_with_its_keys),
        TEST(leases_need_members_that_know_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
