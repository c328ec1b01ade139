/* Metrics, readiness, alarms, the list of clients and the log of slow requests. */
#include "tests/support/worlds/service_world.h"

#include <stdio.h>
#include <string.h>

#include "base/journal.h"
#include "metrics/statistics.h"
#include "service/condition.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/monitor/probes.h"

static char scraped[64 * 1024], logged[1024];
static unsigned log_count;

static void assert_contains(const char *text, const char *part) {
    if (!strstr(text, part))
        fail_msg("\"%s\" is not in: %s", part, text);
}

static void keep_text(struct scrape *scrape, const char *text) {
    (void)scrape;
    snprintf(scraped, sizeof scraped, "%s", text);
}

static const char *scrape_now(void) {
    struct scrape scrape = {.done = keep_text};

    service_scrape(world.service, &scrape);
    service_measured(world.service);
    pass(SCRAPE_WAIT_MS); /* the other members do not answer */
    return scraped;
}

static void keep_message(void *data, int priority, const char *message, const char *const *fields,
                         size_t count) {
    (void)data;
    (void)priority;
    if (count == 0 || strcmp(fields[0], MESSAGE_REQUEST_SLOW) != 0)
        return;
    snprintf(logged, sizeof logged, "%s", message);
    log_count++;
}

static int setup(void **state) {
    int r = world_setup(state);

    scraped[0] = logged[0] = '\0';
    log_count = 0;
    journal_set_sink(keep_message, NULL, "null");
    journal_set_level(LOG_INFO);
    service_set_slow_threshold(world.service, 500);
    return r;
}

static void pass_gradually(uint64_t ms) {
    while (ms-- > 0)
        pass(1);
}

static void put_taking(uint64_t ms) {
    struct caller put = {0};

    ask(&put, put_request("key", "value"));
    pass(ms);
    apply_proposal(22, false);
    caller_clear(&put);
}

static void histograms_are_cumulative_and_in_seconds(void **state) {
    (void)state;
    become_leader();
    put_taking(1);
    put_taking(7);
    put_taking(11000);
    assert_contains(scrape_now(), "# TYPE raftkv_request_duration_seconds histogram\n");
    assert_contains(scraped, "_bucket{request=\"put\",le=\"0.0005\"} 0\n");
    assert_contains(scraped, "_bucket{request=\"put\",le=\"0.001\"} 1\n");
    assert_contains(scraped, "_bucket{request=\"put\",le=\"0.01\"} 2\n");
    assert_contains(scraped, "_bucket{request=\"put\",le=\"10\"} 2\n");
    assert_contains(scraped, "_bucket{request=\"put\",le=\"+Inf\"} 3\n");
    assert_contains(scraped, "_sum{request=\"put\"} 11.008\n");
    assert_contains(scraped, "raftkv_requests_total{request=\"put\",outcome=\"OK\"} 3\n");
}

static void add_names(void *data, struct statistics *statistics) {
    (void)data;
    statistics_add(statistics, STATISTIC_BUILD_INFO, "a\"b\\c\n", UINT64_MAX);
    statistics_add(statistics, STATISTIC_USER_REQUESTS, "alice", 1);
}

static void labels_are_escaped_and_never_name_a_user(void **state) {
    (void)state;
    service_set_doors(world.service, add_names, NULL);
    assert_contains(scrape_now(), "{version=\"a\\\"b\\\\c\\n\"} 18446744073709551615\n");
    assert_null(strstr(scraped, "alice"));
}

static void a_scrape_waits_only_briefly_for_the_disk(void **state) {
    struct scrape scrape = {.done = keep_text}, cancelled = {0};

    (void)state;
    service_scrape(world.service, &cancelled);
    service_scrape(world.service, &scrape);
    service_cancel_scrape(&cancelled);
    pass(SCRAPE_WAIT_MS - 1);
    assert_string_equal(scraped, "");
    pass(1);
    assert_contains(scraped, "raftkv_has_leader 0\n");
}

static void readiness_names_what_is_missing(void **state) {
    (void)state;
    assert_contains(service_refuses(world.service, USE_PROBE_READY), "no leader");
    follow(NODE_B);
    assert_null(service_refuses(world.service, USE_PROBE_READY));
    world.view.stalled = true;
    assert_contains(service_refuses(world.service, USE_PROBE_READY), "disk");
    world.view.stalled = false;
    world.unlinked[NODE_B & 15] = true;
    assert_contains(service_refuses(world.service, USE_PROBE_READY), "no connection");
    world.view.readable = false;
    assert_contains(service_refuses(world.service, USE_PROBE_READY), "catching up");
    world.view.installing = true;
    assert_contains(service_refuses(world.service, USE_PROBE_READY), "snapshot");
    service_drain(world.service);
    assert_contains(service_refuses(world.service, USE_PROBE_READY), "stopping");
}

static void a_node_is_not_ready_while_an_entry_waits_for_five_seconds(void **state) {
    (void)state;
    follow(NODE_B);
    world.view.last_index = world.view.applied_index + 1;
    service_member_changed(world.service);
    pass(4999);
    assert_null(service_refuses(world.service, USE_PROBE_READY));
    pass(1);
    assert_contains(service_refuses(world.service, USE_PROBE_READY), "waiting");
    assert_null(service_refuses(world.service, USE_PROBE_STALE));
}

static void a_node_is_ready_while_it_keeps_up_with_a_growing_log(void **state) {
    (void)state;
    follow(NODE_B);
    world.view.last_index = world.view.applied_index;
    for (int i = 0; i < 200; i++) {
        world.view.last_index++;
        world.view.applied_index += i >= 40; /* 4 s later */
        service_member_changed(world.service);
        pass(100);
        assert_null(service_refuses(world.service, USE_PROBE_READY));
    }
}

/* Sends a put, and cancels it after `ms` milliseconds, like a client that gives up. */
static void abandon_put(uint64_t ms) {
    struct service_client client = {0};
    struct caller caller = {0};
    struct call *call = service_handle_for(
        world.service, put_request("key", "value"),
        &(struct service_caller){
            .door = "TCP", .client = &client, .reply = caller_reply, .data = &caller});

    pass(ms);
    service_cancel(world.service, call);
}

static void a_node_is_not_ready_while_its_writes_go_unanswered(void **state) {
    (void)state;
    follow(NODE_B);
    world.view.last_index = world.view.applied_index;
    service_member_changed(world.service);
    for (int i = 0; i < 12; i++)
        abandon_put(500);
    assert_null(service_refuses(world.service, USE_PROBE_READY));
    abandon_put(2000);
    abandon_put(2000);
    assert_null(service_refuses(world.service, USE_PROBE_READY));
    abandon_put(2000);
    assert_contains(service_refuses(world.service, USE_PROBE_READY),
                    "writes through this node fail");
    pass(5000);
    assert_null(service_refuses(world.service, USE_PROBE_READY));

    for (int i = 0; i < 3; i++)
        abandon_put(2000);
    world.view.leader = NODE_C;
    service_member_changed(world.service);
    assert_null(service_refuses(world.service, USE_PROBE_READY));
}

static void a_call_that_its_client_cancels_is_counted(void **state) {
    (void)state;
    follow(NODE_B);
    abandon_put(100);
    assert_contains(scrape_now(),
                    "raftkv_requests_total{request=\"put\",outcome=\"Cancelled\"} 1\n");
}

static void a_scrape_shows_the_previous_health_while_members_are_silent(void **state) {
    (void)state;
    assert_null(strstr(scrape_now(), "raftkv_health{"));
    pass(2000);
    assert_contains(scrape_now(), "raftkv_health{state=\"unavailable\"} 1\n");
    assert_int_equal(log_count, 0);
}

static void several_alarms_are_shown_with_the_most_severe_first(void **state) {
    Raftkv__V1__MemberStatus *status;

    (void)state;
    service_set_alarm(world.service, ALARM_CERTIFICATE_ENDS, "soon");
    service_set_alarm(world.service, ALARM_NO_SPACE, "full");
    status = service_local_status(world.service);
    assert_string_equal(status->alarm, "no-space");
    assert_int_equal(status->n_alarms, 2);
    assert_string_equal(status->alarms[1]->message, "soon");
    raftkv__v1__member_status__free_unpacked(status, NULL);
    service_set_alarm(world.service, ALARM_NO_SPACE, NULL);
    assert_contains(scrape_now(), "raftkv_alarm{alarm=\"no-space\"} 0\n");
    assert_contains(scraped, "raftkv_alarm{alarm=\"certificate-ends\"} 1\n");
}

static void the_rate_of_a_client_follows_its_recent_requests(void **state) {
    struct service_client client;

    (void)state;
    service_client_open(world.service, &client, NULL, NULL);
    for (int i = 0; i < 220; i++, world.now += 100)
        client_count_request(&client, &(struct asker){0}, world.now);
    assert_int_equal(client_rate(&client, world.now), 600);
    assert_int_equal(client_rate(&client, world.now + 10000), 0);
    service_client_close(world.service, &client);
}

static void request_as(const struct asker *asker, unsigned count) {
    struct service_client client;

    service_client_open(world.service, &client, NULL, NULL);
    while (count-- > 0)
        load_count_watch_request(world.service, &client, asker, world.now);
    service_client_close(world.service, &client);
}

static uint64_t recent_requests(const char *name) {
    for (size_t i = 0; i < LOAD_USERS_MAX; i++) {
        struct user_load *user = world.service->loads.users[i];

        if (user && strcmp(user->name, name) == 0)
            return load_recent(user, world.now).requests;
    }
    return 0;
}

static void load_is_remembered_for_a_minute_however_many_users_follow(void **state) {
    struct asker asker = {.user = "busy"};

    (void)state;
    request_as(&asker, 100);
    world.now += 30000;
    request_as(&asker, 10);
    for (unsigned i = 0; i < 10 * LOAD_USERS_MAX; i++) {
        snprintf(asker.user, sizeof asker.user, "user%u", i);
        request_as(&asker, 1);
    }
    assert_int_equal(recent_requests(asker.user), 1);
    assert_int_equal(recent_requests("busy"), 110);
    world.now += 30000;
    assert_int_equal(recent_requests("busy"), 10);
    world.now += 3600000;
    assert_int_equal(recent_requests("busy"), 0);
}

static void an_unverified_name_is_not_blamed(void **state) {
    const struct asker asker = {
        .user = "alice", .password_revision = PASSWORD_UNVERIFIED, .address = "192.0.2.1"};

    (void)state;
    request_as(&asker, 1);
    assert_int_equal(recent_requests("alice"), 0);
    assert_int_equal(recent_requests("192.0.2.1"), 1);
}

static void a_slow_write_shows_where_its_time_went(void **state) {
    struct caller put = {0};

    (void)state;
    ask(&put, put_request("key", "value"));
    pass_gradually(300);
    become_leader();
    pass_gradually(100);
    world.proposed[0]->index = world.view.commit_index + 1;
    pass_gradually(200);
    world.view.commit_index++;
    pass_gradually(50);
    apply_proposal(22, false);
    assert_contains(logged,
                    "took 650 ms, outcome OK: 300 ms waiting for a leader, 100 ms waiting for "
                    "earlier log writes, 200 ms waiting for a majority, 50 ms applying.");
    caller_clear(&put);
}

static void a_request_whose_client_gave_up_is_logged(void **state) {
    struct caller put = {0};

    (void)state;
    ask(&put, put_request("key", "value"));
    pass_gradually(600);
    service_cancel(world.service, put.call);
    assert_contains(logged, "outcome Cancelled: 600 ms waiting for a leader.");
}

static void a_revocation_that_offers_to_wait_is_not_slow(void **state) {
    Raftkv__V1__RevokeLeaseRequest revoke = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;

    (void)state;
    revoke.lease = 1;
    for (int deferrable = 0; deferrable <= 1; deferrable++) {
        struct caller caller = {0};

        revoke.deferrable = deferrable;
        ask(&caller, new_request(RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE, &revoke.base));
        pass_gradually(600);
        service_cancel(world.service, caller.call);
        assert_int_equal(log_count, 1);
    }
}

static void slow_requests_are_all_counted_but_not_all_logged(void **state) {
    (void)state;
    become_leader();
    put_taking(499);
    assert_int_equal(log_count, 0);
    for (int i = 0; i < 8; i++)
        put_taking(500);
    assert_int_equal(log_count, 5);
    put_taking(10000);
    assert_contains(logged, "waiting for the event loop. Earlier slow requests not logged: 3.");
    service_set_slow_threshold(world.service, 0);
    put_taking(10000);
    assert_int_equal(log_count, 6);
    assert_contains(scrape_now(), "raftkv_slow_requests_total 9\n");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(histograms_are_cumulative_and_in_seconds),
        TEST(labels_are_escaped_and_never_name_a_user),
        TEST(a_scrape_waits_only_briefly_for_the_disk),
        TEST(readiness_names_what_is_missing),
        TEST(a_node_is_not_ready_while_an_entry_waits_for_five_seconds),
        TEST(a_node_is_ready_while_it_keeps_up_with_a_growing_log),
        TEST(a_node_is_not_ready_while_its_writes_go_unanswered),
        TEST(a_call_that_its_client_cancels_is_counted),
        TEST(a_scrape_shows_the_previous_health_while_members_are_silent),
        TEST(several_alarms_are_shown_with_the_most_severe_first),
        TEST(the_rate_of_a_client_follows_its_recent_requests),
        TEST(load_is_remembered_for_a_minute_however_many_users_follow),
        TEST(an_unverified_name_is_not_blamed),
        TEST(a_slow_write_shows_where_its_time_went),
        TEST(a_revocation_that_offers_to_wait_is_not_slow),
        TEST(a_request_whose_client_gave_up_is_logged),
        TEST(slow_requests_are_all_counted_but_not_all_logged),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
