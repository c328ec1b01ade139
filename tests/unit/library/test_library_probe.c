/* libraftkv sends a new option only to a node whose protocol version has it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/limits.h"
#include "proto/requests.h"
#include "proto/versions.h"
#include "tests/support/net/library_node.h"

enum { NEXT = PROTOCOL_MAX + 1, PENDING = -1 };

/* Replaces the product's table, and pretends that `ttl_ms` is new. */
const struct request_addition request_additions[] = {
    {&raftkv__v1__put_request__descriptor, 8, .protocol = NEXT},
    {},
};

static void take_code(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_failure *failure = raftkv_answer_failure(answer);

    *(int *)data = failure ? failure->code : 0;
}

static void start_put(struct stand *stand, uint64_t ttl_ms, int *code) {
    struct raftkv_request *put = raftkv_put(raftkv_text("key"), raftkv_text("value"));

    *code = PENDING;
    if (ttl_ms > 0)
        raftkv_request_set_ttl(put, ttl_ms);
    raftkv_call_async(stand->client, put, take_code, code);
}

static void assert_result(struct stand *stand, const int *code, int expected) {
    while (*code == PENDING)
        assert_true(raftkv_client_wait(stand->client, -1) >= 0);
    assert_int_equal(*code, expected);
}

static void answer_probe(struct stand *stand, uint32_t protocol) {
    Raftkv__V1__StatusResponse status = RAFTKV__V1__STATUS_RESPONSE__INIT;
    Request *request = RECEIVE(stand, STATUS);
    Raftkv__V1__MemberStatus self;

    raftkv__v1__member_status__init(&self);
    status.self = &self;
    status.protocol = protocol;
    answer(stand, request->id, RESPONSE_OF(STATUS, status, &status));
    drop(request);
}

static void serve_put(struct stand *stand, uint64_t ttl_ms, const int *code) {
    Request *request = RECEIVE(stand, PUT);

    assert_int_equal(request->put->ttl_ms, ttl_ms);
    answer_put(stand, request->id, 1);
    drop(request);
    assert_result(stand, code, 0);
}

static void a_node_is_asked_once_and_only_for_a_new_option(void **state) {
    struct stand *stand = *state;
    int code;

    start_put(stand, 0, &code);
    serve_put(stand, 0, &code);
    start_put(stand, 1000, &code);
    answer_probe(stand, NEXT);
    serve_put(stand, 1000, &code);
    start_put(stand, 2000, &code);
    serve_put(stand, 2000, &code);
}

static void an_older_node_does_not_get_the_option(void **state) {
    struct stand *stand = *state;
    int code;

    start_put(stand, 1000, &code);
    answer_probe(stand, PROTOCOL_MAX);
    assert_result(stand, &code, RAFTKV_ERROR_UNSUPPORTED);
    start_put(stand, 0, &code);
    serve_put(stand, 0, &code);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_NODE(a_node_is_asked_once_and_only_for_a_new_option),
        WITH_NODE(an_older_node_does_not_get_the_option),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
