/* Lists that are answered in pages. Each page has two items. */
#include "tests/support/worlds/service_world.h"

#include "service/core/core.h"

enum { PAGES = 3 };

static struct caller caller;
static struct flow flow;
static bool capacity, continues;
static unsigned pages;

static bool has_capacity(struct flow *asked) {
    (void)asked;
    return capacity;
}

static bool take_page(void *data, const Raftkv__V1__ListResponse *page,
                      const struct kv_extent *extent) {
    (void)data, (void)page;
    assert_int_equal(extent != NULL, pages++ == 0);
    return continues;
}

static int set_up(void **state) {
    world_setup(state);
    flow_init(&flow, has_capacity);
    have_keys(2 * PAGES + 1, 1);
    capacity = true;
    continues = false;
    pages = 0;
    return 0;
}

static int tear_down(void **state) {
    world_teardown(state);
    caller_clear(&caller);
    return 0;
}

static void run_all(void) {
    do
        service_flush(world.service);
    while (run_jobs() > 0);
}

static void start(Raftkv__V1__Request *request) {
    const struct service_stream stream = {.limit = (uint64_t)2 * PAGES, .page = take_page};
    const struct service_caller from = {
        .door = "", .flow = &flow, .reply = caller_reply, .stream = &stream, .data = &caller};

    request->list->limit = 2;
    caller.call = service_handle_for(world.service, request, &from);
    run_all();
}

static void resume(void) {
    service_resume(caller.call);
    run_all();
}

static void a_stream_pins_one_revision_and_waits_for_its_caller(void **state) {
    uint64_t revision = world.view.applied_index;

    (void)state;
    start(stale_list_request());
    have_applied(revision + 1);
    for (unsigned i = 1; i < PAGES; i++) {
        pass(REQUEST_TIMEOUT_DEFAULT_MS - 1);
        assert_int_equal(pages, i);
        assert_int_equal(service_take_oldest_pin(world.service), revision);
        resume();
    }
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_LIST);
    assert_int_equal(caller.response->list->revision, revision);
    assert_int_equal(service_take_oldest_pin(world.service), 0);
}

static void a_page_waits_while_the_flow_is_full(void **state) {
    (void)state;
    have_keys(2 * PAGES + 1, LIST_BYTES_DEFAULT / 5);
    start(stale_list_request());
    capacity = false;
    continues = true;
    resume();
    assert_int_equal(pages, 1);
    capacity = true;
    run_all();
    assert_int_equal(pages, PAGES - 1);
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_LIST);
    assert_int_equal(flow.queues[FLOW_READS].reserved, 0);
}

static void a_stopping_node_completes_a_stream(void **state) {
    (void)state;
    start(stale_list_request());
    assert_int_equal(service_drain(world.service), 1);
    continues = true;
    resume();
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_LIST);
}

static void a_member_whose_data_differs_ends_its_streams(void **state) {
    (void)state;
    follow(NODE_B);
    start(stale_list_request());
    world.view.impairments = IMPAIRMENT_DATA_DIFFERS;
    resume();
    assert_error(&caller, ERROR_UNAVAILABLE);
}

static void a_partial_answer_of_the_leader_is_read_again_after_catching_up(void **state) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__ListResponse page = RAFTKV__V1__LIST_RESPONSE__INIT;
    uint8_t continuation = 'k';

    (void)state;
    world.view.stalled = true; /* so that reads are forwarded */
    follow(NODE_B);
    start(list_request("k"));
    page.revision = world.view.applied_index + 5;
    page.continuation = (ProtobufCBinaryData){1, &continuation};
    response.body_case = RAFTKV__V1__RESPONSE__BODY_LIST;
    response.list = &page;
    continues = true;
    world.view.stalled = false;
    service_member_changed(world.service);
    answer_question(NODE_B, question(0)->forward_id, &response);
    run_all();
    assert_int_equal(pages, 0);
    have_applied(page.revision);
    service_member_changed(world.service);
    run_all();
    assert_body(&caller, RAFTKV__V1__RESPONSE__BODY_LIST);
    assert_int_equal(caller.response->list->revision, page.revision);
    assert_int_equal(world.sent_count, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_stream_pins_one_revision_and_waits_for_its_caller),
        TEST(a_page_waits_while_the_flow_is_full),
        TEST(a_stopping_node_completes_a_stream),
        TEST(a_member_whose_data_differs_ends_its_streams),
        TEST(a_partial_answer_of_the_leader_is_read_again_after_catching_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
