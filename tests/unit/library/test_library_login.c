/* When libraftkv sends a password, and what happens to requests while it logs in. */
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "tests/support/net/library_node.h"

#define CODE(name) RAFTKV__V1__ERROR_CODE__ERROR_CODE_##name
#define SECRET "open sesame"

enum { PENDING = -1 };

static void take_code(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_failure *failure = raftkv_answer_failure(answer);

    *(int *)data = failure ? failure->code : 0;
}

static void start(struct stand *stand, struct raftkv_request *request, int *code) {
    *code = PENDING;
    raftkv_call_async(stand->client, request, take_code, code);
}

static void start_get(struct stand *stand, const char *password, int *code) {
    raftkv_client_set_user(stand->client, "alice", password);
    start(stand, raftkv_get(raftkv_bytes("k", 1)), code);
}

static void assert_result(struct stand *stand, const int *code, int expected) {
    while (*code == PENDING)
        assert_true(raftkv_client_wait(stand->client, -1) >= 0);
    assert_int_equal(*code, expected);
}

/* Receives a login that has no user and does not reveal the password. Returns the request's id. */
static uint64_t receive_probe(struct stand *stand) {
    Request *request = RECEIVE(stand, AUTHENTICATE);
    uint64_t id = request->id;

    assert_string_equal(request->authenticate->user, "");
    assert_null(strstr(request->authenticate->password, SECRET));
    drop(request);
    return id;
}

static uint64_t receive_login(struct stand *stand, const char *password) {
    Request *request = RECEIVE(stand, AUTHENTICATE);
    uint64_t id = request->id;

    assert_string_equal(request->authenticate->password, password);
    drop(request);
    return id;
}

static void accept_passwords(struct stand *stand) {
    answer_error(stand, receive_probe(stand), CODE(UNAUTHENTICATED), false);
}

static void assert_secret_was_not_sent(struct stand *stand) {
    char rest[4096];
    ssize_t size;

    stand->client = raftkv_client_free(stand->client);
    size = recv(stand->node, rest, sizeof rest, MSG_WAITALL);
    assert_null(memmem(rest, size > 0 ? (size_t)size : 0, SECRET, strlen(SECRET)));
}

static void a_node_that_refuses_plain_passwords_gets_none(void **state) {
    struct stand *stand = *state;
    int code;

    start_get(stand, SECRET, &code);
    answer_error(stand, receive_probe(stand), CODE(PERMISSION_DENIED), false);
    assert_result(stand, &code, RAFTKV_ERROR_PERMISSION_DENIED);
    assert_secret_was_not_sent(stand);
}

static void a_port_that_requires_tls_gets_no_password(void **state) {
    struct stand *stand = *state;
    int code;

    start_get(stand, SECRET, &code);
    receive_probe(stand);
    answer_error(stand, 0, CODE(UNAUTHENTICATED), false);
    assert_result(stand, &code, RAFTKV_ERROR_UNAUTHENTICATED);
    assert_secret_was_not_sent(stand);
}

static void a_refused_new_password_is_not_sent_and_fails_alone(void **state) {
    Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_free_ uint8_t *encoded = NULL;
    struct stand *stand = *state;
    Raftkv__V1__SetUserRequest body;
    char password[] = SECRET;
    int code, other;
    size_t size;

    raftkv__v1__set_user_request__init(&body);
    body.password = password;
    request.body_case = RAFTKV__V1__REQUEST__BODY_SET_USER;
    request.set_user = &body;
    encoded = pack(&request.base, 0, &size);
    start(stand, raftkv_encoded_request(raftkv_bytes(encoded, size)), &code);
    start(stand, raftkv_get(raftkv_bytes("k", 1)), &other);
    answer_error(stand, receive_probe(stand), CODE(PERMISSION_DENIED), false);
    assert_result(stand, &code, RAFTKV_ERROR_PERMISSION_DENIED);
    assert_int_equal(other, PENDING);
    assert_secret_was_not_sent(stand);
}

static void a_password_is_tried_without_and_with_its_byte_order_mark(void **state) {
    struct stand *stand = *state;
    int code;

    start_get(stand, UTF8_BOM SECRET, &code);
    accept_passwords(stand);
    answer_error(stand, receive_login(stand, SECRET), CODE(UNAUTHENTICATED), false);
    answer_error(stand, receive_login(stand, UTF8_BOM SECRET), CODE(UNAUTHENTICATED), false);
    assert_result(stand, &code, RAFTKV_ERROR_UNAUTHENTICATED);
}

static void status_overtakes_a_slow_login_and_a_get_does_not(void **state) {
    struct stand *stand = *state;
    int get, status;

    start_get(stand, SECRET, &get);
    accept_passwords(stand);
    receive_login(stand, SECRET);
    start(stand, raftkv_status(), &status);
    drop(RECEIVE(stand, STATUS));
}

static void a_node_that_ends_each_login_is_dialled_with_backoff(void **state) {
    struct stand *stand = *state;
    uint64_t start = clock_ms(CLOCK_MONOTONIC);
    int code;

    raftkv_client_set_timeout(stand->client, 60000);
    start_get(stand, SECRET, &code);
    for (int i = 0; i < 5; i++) {
        accept_passwords(stand);
        receive_login(stand, SECRET);
        answer_error(stand, 0, CODE(BUSY), false);
        disconnect(stand);
    }
    /* The pauses are 50, 100, 200 and 400 ms, less up to a quarter for jitter. */
    assert_true(clock_ms(CLOCK_MONOTONIC) - start >= 550);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_NODE(a_node_that_refuses_plain_passwords_gets_none),
        WITH_NODE(a_port_that_requires_tls_gets_no_password),
        WITH_NODE(a_refused_new_password_is_not_sent_and_fails_alone),
        WITH_NODE(a_password_is_tried_without_and_with_its_byte_order_mark),
        WITH_NODE(status_overtakes_a_slow_login_and_a_get_does_not),
        WITH_NODE(a_node_that_ends_each_login_is_dialled_with_backoff),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
