/* How connections share the work of a node. */
#include "tests/support/worlds/service_world.h"

#include "base/without_const.h"
#include "proto/bytes.h"
#include "service/core/clients.h"
#include "service/core/core.h"
#include "service/watch/watcher.h"

enum { CALLERS = 3000, BURST = 20, OTHER = CALLERS - 1, MILLION = 1000 * 1000 };

static struct caller callers[CALLERS];
static struct connection {
    struct service_client client;
    struct flow flow;
} busy, other;

static bool has_capacity(struct flow *flow) {
    (void)flow;
    return true;
}

static void open_connection(struct connection *connection) {
    service_client_open(world.service, &connection->client, NULL, NULL);
    flow_init(&connection->flow, has_capacity);
}

static int set_up(void **state) {
    world_setup(state);
    world.common_protocol = world.leader_protocol = PROTOCOL_MAX;
    have_keys(200, 1);
    become_leader();
    world.service->long_reads.slice_work = 100; /* so that a scan of all keys is large */
    open_connection(&busy);
    open_connection(&other);
    return 0;
}

static int tear_down(void **state) {
    service_client_close(world.service, &busy.client);
    service_client_close(world.service, &other.client);
    world_teardown(state);
    for (size_t i = 0; i < CALLERS; i++)
        caller_clear(&callers[i]);
    return 0;
}

static void send_on(struct connection *connection, size_t caller, Raftkv__V1__Request *request) {
    const struct service_caller from = {
        .door = "",
        .client = &connection->client,
        .flow = &connection->flow,
        .reply = caller_reply,
        .data = &callers[caller],
    };

    callers[caller].call = service_handle_for(world.service, request, &from);
    service_flush(world.service);
}

static Raftkv__V1__Request *range_compare(void) {
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation operation = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation *operations = &operation;
    Raftkv__V1__Compare compare = RAFTKV__V1__COMPARE__INIT, *compares = &compare;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;

    compare.range = &range;
    compare.target_case = RAFTKV__V1__COMPARE__TARGET_VERSION;
    put.key = bytes_field_of("k");
    operation.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    operation.put = &put;
    transaction.compares = &compares;
    transaction.operations = &operations;
    transaction.n_compares = transaction.n_operations = 1;
    return new_request(RAFTKV__V1__REQUEST__BODY_TRANSACTION, &transaction.base);
}

static void run_all(void) {
    while (run_jobs() > 0)
        continue;
}

static void send_burst(struct connection *connection, size_t first) {
    for (size_t i = first; i < first + BURST; i++)
        send_on(connection, i, range_compare());
    run_all();
}

static void apply_with_work(uint64_t work) {
    finish_proposal(NULL, &(struct kv_result){.code = ERROR_NOT_FOUND, .work = work});
    run_all();
    run_all();
}

static size_t count_answered(size_t first, size_t count) {
    size_t answered = 0;

    for (size_t i = first; i < first + count; i++)
        answered += callers[i].answers;
    return answered;
}

/* ---- writes ---- */

static void one_large_write_is_in_flight_and_small_ones_pass(void **state) {
    (void)state;
    send_burst(&busy, 0);
    assert_int_equal(world.proposed_count, 1);
    send_on(&other, OTHER, put_request("k", "v"));
    assert_int_equal(world.proposed_count, 2);
    world.service->long_reads.slice_work = KV_SLICE_WORK;
    send_burst(&other, BURST);
    assert_int_equal(world.proposed_count, 2 + BURST);
}

static void connections_get_equal_work_rather_than_equal_turns(void **state) {
    (void)state;
    send_burst(&busy, 0);
    send_burst(&other, BURST);
    for (size_t i = 0; i < BURST; i++) {
        const struct call *call = container_of(world.proposed[0], struct call, proposal);

        apply_with_work(call->caller.client == &busy.client ? MILLION : MILLION / 8);
    }
    assert_in_range(count_answered(0, BURST), 2, 4);
}

static void a_write_overtakes_only_on_an_unordered_connection(void **state) {
    (void)state;
    send_burst(&busy, 0);
    send_on(&busy, OTHER, put_request("k", "v"));
    while (count_answered(0, BURST) < BURST) {
        assert_int_equal(callers[OTHER].answers, 0);
        apply_with_work(MILLION);
    }
    apply_proposal(22, false);
    assert_body(&callers[OTHER], RAFTKV__V1__RESPONSE__BODY_PUT);

    other.flow.unordered = true;
    send_burst(&other, BURST);
    send_on(&other, OTHER - 1, put_request("k", "v"));
    assert_int_equal(world.proposed_count, 2);
}

static void large_values_are_proposed_a_few_at_a_time(void **state) {
    (void)state;
    for (size_t i = 0; i < BURST; i++) {
        Raftkv__V1__Request *request = put_request("k", "");

        request->put->value = bytes_field(xcalloc(1, VALUE_SIZE_MAX), VALUE_SIZE_MAX);
        send_on(&busy, i, request);
    }
    assert_int_equal(world.proposed_count, 8);
    apply_with_work(0);
    assert_int_equal(world.proposed_count, 8);
}

static void a_waiting_write_ends_without_effect_or_goes_to_the_next_leader(void **state) {
    Raftkv__V1__Request *request = range_compare();

    (void)state;
    send_burst(&busy, 0);
    request->timeout_ms = 100;
    send_on(&other, OTHER, request);
    pass(100);
    assert_false(assert_error(&callers[OTHER], ERROR_TIMEOUT)->outcome_unknown);
    service_cancel(world.service, callers[1].call);
    follow(NODE_B);
    assert_int_equal(world.sent_count, BURST - 2);
}

static void a_waiting_revoke_outlives_its_caller(void **state) {
    Raftkv__V1__RevokeLeaseRequest revoke = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    const struct call *proposed;

    (void)state;
    revoke.lease = 7;
    send_on(&busy, 0, range_compare());
    send_on(&other, OTHER, new_request(RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE, &revoke.base));
    assert_int_equal(world.proposed_count, 1);
    service_cancel(world.service, callers[OTHER].call);
    apply_with_work(MILLION);
    assert_int_equal(world.proposed_count, 1);
    proposed = container_of(world.proposed[0], struct call, proposal);
    assert_int_equal(proposed->request->revoke_lease->lease, 7);
    apply_with_work(1);
    assert_int_equal(callers[OTHER].answers, 0);
}

static void a_revoke_without_a_caller_waits_for_a_leader(void **state) {
    Raftkv__V1__RevokeLeaseRequest revoke = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;

    (void)state;
    revoke.lease = 7;
    follow(0);
    send_on(&other, OTHER, new_request(RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE, &revoke.base));
    service_cancel(world.service, callers[OTHER].call);
    follow(NODE_B);
    assert_int_equal(world.sent_count, 1);
    assert_int_equal(question(0)->request->revoke_lease->lease, 7);
    assert_int_equal(callers[OTHER].answers, 0);
}

static void the_leader_tells_the_connections_of_a_follower_apart(void **state) {
    (void)state;
    follow(NODE_B);
    send_burst(&busy, 0);
    send_on(&other, OTHER, range_compare());

    /* The same node now plays the leader that receives them. */
    become_leader();
    for (size_t i = 0; i <= BURST; i++)
        service_forward_request(world.service, NODE_B, without_const(question(i)));
    run_all();
    run_all();
    apply_with_work(MILLION);
    apply_with_work(MILLION);
    apply_with_work(MILLION);
    assert_true(answer(BURST + 2)->forward_id == question(BURST)->forward_id ||
                answer(BURST + 3)->forward_id == question(BURST)->forward_id);
}

/* ---- reads ---- */

static void a_read_does_not_wait_for_the_backlog_of_another_connection(void **state) {
    (void)state;
    for (size_t i = 0; i < OTHER; i++)
        send_on(&busy, i, get_request("key", true));
    send_on(&other, OTHER, get_request("key", true));
    run_jobs();
    run_jobs();
    assert_body(&callers[OTHER], RAFTKV__V1__RESPONSE__BODY_GET);
    assert_true(count_answered(0, OTHER) < OTHER);
}

static void long_reads_take_turns_by_connection(void **state) {
    (void)state;
    world.service->long_reads.slice_work = 1;
    for (size_t i = 0; i < BURST; i++) {
        send_on(&busy, i, stale_list_request());
        run_jobs();
        run_jobs();
    }
    send_on(&other, OTHER, stale_list_request());
    run_jobs();
    run_jobs();
    world.service->long_reads.slice_work = KV_SLICE_WORK;
    while (callers[OTHER].answers == 0)
        assert_true(run_jobs() > 0);
    assert_body(&callers[OTHER], RAFTKV__V1__RESPONSE__BODY_LIST);
    /* The other read has waited only for the running read, and for one turn of the busy
     * connection. */
    for (size_t i = 2; i < BURST; i++)
        assert_int_equal(callers[i].answers, 0);
}

/* ---- watches ---- */

static bool takes(void *data) {
    (void)data;
    return true;
}

static void count_response(void *count, const Raftkv__V1__Response *response) {
    assert_null(response->error);
    ++*(size_t *)count;
}

/* Starts watches of old revisions. Each has so many keys of its own that few watches fit into one
 * slice of the history. */
static struct watcher *start_old_watches(struct connection *connection, size_t count,
                                         size_t *responses) {
    const struct watcher_options options = {
        .client = &connection->client, .send = count_response, .takes = takes, .data = responses};
    struct watcher *watcher = watcher_new(world.service, &options);
    Raftkv__V1__WatchRequest watch = RAFTKV__V1__WATCH_REQUEST__INIT;
    ProtobufCBinaryData keys[WATCH_KEYS_MAX];
    uint32_t names[WATCH_KEYS_MAX];
    static uint32_t last_name;

    watch.keys = keys;
    watch.n_keys = WATCH_KEYS_MAX;
    watch.from_revision = 1;
    for (size_t i = 0; i < count; i++) {
        Raftkv__V1__Request *request;

        for (size_t j = 0; j < WATCH_KEYS_MAX; j++) {
            names[j] = ++last_name;
            keys[j] = bytes_field(&names[j], sizeof names[j]);
        }
        request = new_request(RAFTKV__V1__REQUEST__BODY_WATCH, &watch.base);
        request->id = i + 1;
        watcher_handle(watcher, request);
    }
    return watcher;
}

static void watches_that_are_behind_take_turns_by_connection(void **state) {
    size_t of_busy = 0, of_other = 0;
    struct watcher *many = start_old_watches(&busy, 300, &of_busy);
    struct watcher *one = start_old_watches(&other, 1, &of_other);

    (void)state;
    service_flush(world.service);
    for (size_t i = 0; i < 4; i++)
        run_jobs();
    assert_true(of_other > 0 && of_busy < 150);
    watcher_free(many);
    watcher_free(one);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(one_large_write_is_in_flight_and_small_ones_pass),
        TEST(connections_get_equal_work_rather_than_equal_turns),
        TEST(a_write_overtakes_only_on_an_unordered_connection),
        TEST(large_values_are_proposed_a_few_at_a_time),
        TEST(a_waiting_write_ends_without_effect_or_goes_to_the_next_leader),
        TEST(a_waiting_revoke_outlives_its_caller),
        TEST(a_revoke_without_a_caller_waits_for_a_leader),
        TEST(the_leader_tells_the_connections_of_a_follower_apart),
        TEST(a_read_does_not_wait_for_the_backlog_of_another_connection),
        TEST(long_reads_take_turns_by_connection),
        TEST(watches_that_are_behind_take_turns_by_connection),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
