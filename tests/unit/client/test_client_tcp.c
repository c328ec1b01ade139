/* The transport over TCP: what it sends again, and what never. */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/limits.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "raftkvctl/transport/transport.h"

enum { TIMEOUT_MS = 60 * 1000 }; /* only a test that fails waits that long */

/* A server of one connection after the other. `behave` answers each request. */
struct server {
    pthread_t thread;
    int listener;
    char address[32];
    _Atomic unsigned requests;
    /* Sends what it likes; false closes the connection. */
    bool (*behave)(struct server *server, int fd, const Raftkv__V1__Request *request);
    const char *leader;
    Raftkv__V1__Request late; /* that it has not answered yet */
};

static void send_bytes(int fd, const void *data, size_t size) {
    assert_int_equal(send(fd, data, size, MSG_NOSIGNAL), size);
}

/* False: the client has closed the connection. */
static bool receive_frame(int fd, struct buffer *frame) {
    uint8_t head[4];
    size_t size;

    if (recv(fd, head, sizeof head, MSG_WAITALL) != sizeof head)
        return false;
    size = (size_t)head[0] << 24 | (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
    assert_in_range(size, 1, CLIENT_FRAME_SIZE_MAX);
    frame->size = 0;
    assert_int_equal(recv(fd, buffer_reserve(frame, size), size, MSG_WAITALL), size);
    frame->size = size;
    return true;
}

static void send_response(int fd, const Raftkv__V1__Response *response) {
    size_t size;
    _cleanup_free_ uint8_t *frame = pack(&response->base, 4, &size);

    for (int i = 0; i < 4; i++)
        frame[i] = (uint8_t)(size >> (24 - 8 * i));
    send_bytes(fd, frame, 4 + size);
}

static void send_error(int fd, uint64_t id, enum error_code code, const char *leader) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__Error error;

    raftkv__v1__error__init(&error);
    error.code = (Raftkv__V1__ErrorCode)code;
    error.leader_address = without_const(leader ? leader : "");
    response.id = id;
    response.error = &error;
    send_response(fd, &response);
}

static bool answer(struct server *server, int fd, const Raftkv__V1__Request *request) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;
    Raftkv__V1__StatusResponse status = RAFTKV__V1__STATUS_RESPONSE__INIT;
    Raftkv__V1__MemberStatus self;

    (void)server;
    raftkv__v1__member_status__init(&self);
    response.id = request->id;
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_PUT) {
        put.revision = 42;
        response.body_case = RAFTKV__V1__RESPONSE__BODY_PUT;
        response.put = &put;
    } else {
        status.self = &self;
        response.body_case = RAFTKV__V1__RESPONSE__BODY_STATUS;
        response.status = &status;
    }
    send_response(fd, &response);
    return true;
}

static bool hang_up(struct server *server, int fd, const Raftkv__V1__Request *request) {
    (void)server, (void)fd, (void)request;
    return false;
}

static bool say_nothing(struct server *server, int fd, const Raftkv__V1__Request *request) {
    (void)server, (void)fd, (void)request;
    return true;
}

/* Answers when it is asked whether it has a leader. */
static bool answer_when_doubted(struct server *server, int fd, const Raftkv__V1__Request *request) {
    (void)fd;
    server->late.id = request->id;
    server->late.body_case = request->body_case;
    return true;
}

static bool redirect(struct server *server, int fd, const Raftkv__V1__Request *request) {
    send_error(fd, request->id, ERROR_NOT_LEADER, server->leader);
    return true;
}

/* Whether it has a leader: a client asks that of a node that does not answer. */
static bool answer_question(int fd, uint64_t id) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__VerifyLeaderResponse leader;

    raftkv__v1__verify_leader_response__init(&leader);
    response.id = id;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_VERIFY_LEADER;
    response.verify_leader = &leader;
    send_response(fd, &response);
    return true;
}

/* A client with several endpoints asks that on each new connection. */
static void answer_members(int fd, uint64_t id) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__MembersResponse members = RAFTKV__V1__MEMBERS_RESPONSE__INIT;

    response.id = id;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_MEMBERS;
    response.members = &members;
    send_response(fd, &response);
}

static bool be_busy_once(struct server *server, int fd, const Raftkv__V1__Request *request) {
    if (server->requests > 1)
        return answer(server, fd, request);
    send_error(fd, 0, ERROR_BUSY, NULL); /* of the connection, as above MaxConnections= */
    return false;
}

static bool say_goodbye(struct server *server, int fd, const Raftkv__V1__Request *request) {
    (void)server, (void)request;
    send_error(fd, 0, ERROR_UNAVAILABLE, NULL);
    return false;
}

static bool know_no_leader(struct server *server, int fd, const Raftkv__V1__Request *request) {
    (void)server;
    send_error(fd, request->id, ERROR_NO_LEADER, NULL);
    return true;
}

/* As a node does: for as long as it was given. */
static bool wait_for_a_leader(struct server *server, int fd, const Raftkv__V1__Request *request) {
    poll(NULL, 0, (int)request->timeout_ms);
    return know_no_leader(server, fd, request);
}

static bool have_a_defect(struct server *server, int fd, const Raftkv__V1__Request *request) {
    (void)server;
    send_error(fd, request->id, ERROR_INTERNAL, NULL);
    return true;
}

static bool announce_four_gigabytes(struct server *server, int fd,
                                    const Raftkv__V1__Request *request) {
    (void)server, (void)request;
    send_bytes(fd, "\xff\xff\xff\xff", 4);
    return true;
}

static bool send_garbage(struct server *server, int fd, const Raftkv__V1__Request *request) {
    (void)server, (void)request;
    send_bytes(fd, "\0\0\0\2\xff\xff", 6);
    return true;
}

static bool answer_another_question(struct server *server, int fd,
                                    const Raftkv__V1__Request *request) {
    Raftkv__V1__Request other = RAFTKV__V1__REQUEST__INIT;

    other.id = request->id;
    other.body_case = request->body_case == RAFTKV__V1__REQUEST__BODY_PUT
                          ? RAFTKV__V1__REQUEST__BODY_STATUS
                          : RAFTKV__V1__REQUEST__BODY_PUT;
    return answer(server, fd, &other);
}

static void serve_connection(struct server *server, int fd) {
    struct buffer frame = BUFFER_NULL;
    bool goes_on = true;

    while (goes_on && receive_frame(fd, &frame)) {
        Raftkv__V1__Request *request = raftkv__v1__request__unpack(NULL, frame.size, frame.data);

        assert_non_null(request);
        if (request->body_case == RAFTKV__V1__REQUEST__BODY_MEMBERS) {
            answer_members(fd, request->id);
        } else if (request->body_case != RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER) {
            server->requests++;
            goes_on = server->behave(server, fd, request);
        } else if (server->behave == answer_when_doubted) {
            answer_question(fd, request->id);
            answer(server, fd, &server->late);
        } else if (server->behave != say_nothing) {
            answer_question(fd, request->id);
        }
        raftkv__v1__request__free_unpacked(request, NULL);
    }
    buffer_deinit(&frame);
}

static void *serve(void *data) {
    struct server *server = data;
    int fd;

    while ((fd = accept4(server->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
        serve_connection(server, fd);
        close(fd);
    }
    return NULL;
}

static void start(struct server *server, __typeof__(server->behave) behave, const char *leader) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;

    *server = (struct server){.behave = behave, .leader = leader};
    server->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(server->listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(server->listener, 8), 0);
    assert_int_equal(getsockname(server->listener, (struct sockaddr *)&address, &size), 0);
    snprintf(server->address, sizeof server->address, "127.0.0.1:%u", ntohs(address.sin_port));
    assert_int_equal(pthread_create(&server->thread, NULL, serve, server), 0);
}

/* The transport must be gone already, or the thread waits for its next request. */
static void stop_server(struct server *server) {
    shutdown(server->listener, SHUT_RDWR);
    pthread_join(server->thread, NULL);
    close(server->listener);
}

/* An address that refuses connections, of a server that is gone. */
static void make_dead_address(char *address) {
    struct server server;

    start(&server, answer, NULL);
    strcpy(address, server.address);
    stop_server(&server);
}

/* The outcome of one request over a transport to these endpoints. */
struct outcome {
    int result;
    struct failure failure;
    enum error_code error; /* of the node, or of the transport */
    uint64_t revision;     /* of a put */
};

static struct outcome ask(bool write, uint64_t timeout, const char *first, const char *second) {
    const char *endpoints[] = {first, second};
    struct transport *transport =
        transport_tcp_new(endpoints, second ? 2 : 1, transport_now() + timeout);
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;
    Raftkv__V1__Response *response = NULL;
    struct outcome outcome = {0};

    if (write) {
        request.body_case = RAFTKV__V1__REQUEST__BODY_PUT;
        request.put = &put;
    } else {
        request.body_case = RAFTKV__V1__REQUEST__BODY_STATUS;
        request.status = &status;
    }
    outcome.result = transport_call(transport, &request, &response, &outcome.failure);
    if (outcome.result > 0)
        outcome.error = outcome.failure.code;
    else if (response && response->error)
        outcome.error = (enum error_code)response->error->code;
    else if (response && write)
        outcome.revision = response->put->revision;
    if (response)
        raftkv__v1__response__free_unpacked(response, NULL);
    transport_free(transport);
    return outcome;
}

static void an_endpoint_that_refuses_is_passed_over(void **state) {
    struct server good;
    char dead[32];
    struct outcome outcome;

    (void)state;
    make_dead_address(dead);
    start(&good, answer, NULL);
    outcome = ask(true, TIMEOUT_MS, dead, good.address);
    stop_server(&good);
    assert_int_equal(outcome.result, 0);
    assert_int_equal(outcome.revision, 42);
}

static void nobody_reachable_is_a_local_failure(void **state) {
    char dead[32];
    struct outcome outcome;

    (void)state;
    make_dead_address(dead);
    outcome = ask(true, TIMEOUT_MS, dead, NULL);
    assert_true(outcome.result < 0);
    assert_false(outcome.failure.outcome_unknown);
    assert_non_null(strstr(outcome.failure.message, dead));
}

/* What a server may do that leaves the outcome of a write unknown. */
static const __typeof__(((struct server *)0)->behave) no_answers[] = {
    hang_up, announce_four_gigabytes, send_garbage, answer_another_question};
enum { NO_ANSWERS = sizeof no_answers / sizeof *no_answers };

static void a_write_without_an_answer_is_never_sent_again(void **state) {
    (void)state;
    for (unsigned i = 0; i < NO_ANSWERS; i++) {
        struct server bad, good;
        struct outcome outcome;

        start(&bad, no_answers[i], NULL);
        start(&good, answer, NULL);
        outcome = ask(true, TIMEOUT_MS, bad.address, good.address);
        stop_server(&bad);
        stop_server(&good);
        assert_int_equal(outcome.result, ERROR_UNAVAILABLE);
        assert_true(outcome.failure.outcome_unknown);
        assert_int_equal(bad.requests, 1);
        assert_int_equal(good.requests, 0);
    }
}

/* The same as ask(), of a write that may be sent again. */
static struct outcome ask_again(uint64_t timeout, const char *first, const char *second) {
    const char *endpoints[] = {first, second};
    struct transport *transport = transport_tcp_new(endpoints, second ? 2 : 1, 0);
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__Response *response = NULL;
    struct outcome outcome = {0};

    request.body_case = RAFTKV__V1__REQUEST__BODY_PUT;
    request.put = &put;
    outcome.result = transport_call_again(transport, transport_now() + timeout, &request, &response,
                                          &outcome.failure);
    if (response && !response->error)
        outcome.revision = response->put->revision;
    if (response)
        raftkv__v1__response__free_unpacked(response, NULL);
    transport_free(transport);
    return outcome;
}

static void a_write_that_may_come_twice_is_sent_until_it_is_answered(void **state) {
    (void)state;
    for (unsigned i = 0; i < NO_ANSWERS; i++) {
        struct server bad, good;
        struct outcome outcome;

        start(&bad, no_answers[i], NULL);
        start(&good, answer, NULL);
        outcome = ask_again(TIMEOUT_MS, bad.address, good.address);
        stop_server(&bad);
        stop_server(&good);
        assert_int_equal(outcome.result, 0);
        assert_int_equal(outcome.revision, 42);
        assert_int_equal(bad.requests, 1);
    }
}

static void
a_write_that_was_never_answered_has_an_unknown_outcome_whatever_came_last(void **state) {
    struct server bad;
    char dead[32];
    struct outcome outcome;

    (void)state;
    make_dead_address(dead);
    start(&bad, hang_up, NULL);
    outcome = ask_again(500, bad.address, dead);
    stop_server(&bad);
    assert_int_equal(outcome.result, ERROR_UNAVAILABLE);
    assert_true(outcome.failure.outcome_unknown);
    assert_true(bad.requests > 1);
}

static void a_read_without_an_answer_goes_to_the_next_endpoint(void **state) {
    (void)state;
    for (unsigned i = 0; i < NO_ANSWERS; i++) {
        struct server bad, good;
        struct outcome outcome;

        start(&bad, no_answers[i], NULL);
        start(&good, answer, NULL);
        outcome = ask(false, TIMEOUT_MS, bad.address, good.address);
        stop_server(&bad);
        stop_server(&good);
        assert_int_equal(outcome.result, 0);
        assert_int_equal(good.requests, 1);
    }
}

static void a_silent_node_makes_a_write_time_out_with_an_unknown_outcome(void **state) {
    struct server silent, good;
    struct outcome outcome;

    (void)state;
    start(&silent, say_nothing, NULL);
    start(&good, answer, NULL);
    outcome = ask(true, 2000, silent.address, good.address);
    stop_server(&silent);
    stop_server(&good);
    assert_int_equal(outcome.result, ERROR_TIMEOUT);
    assert_true(outcome.failure.outcome_unknown);
    assert_int_equal(good.requests, 0);
}

static void a_read_that_meets_a_silent_node_goes_to_the_next_endpoint(void **state) {
    struct server silent, good;
    struct outcome outcome;

    (void)state;
    start(&silent, say_nothing, NULL);
    start(&good, answer, NULL);
    outcome = ask(false, TIMEOUT_MS, silent.address, good.address);
    stop_server(&silent);
    stop_server(&good);
    assert_int_equal(outcome.result, 0);
    assert_int_equal(good.requests, 1);
}

static void a_slow_node_is_waited_for(void **state) {
    struct server slow;
    char dead[32];
    struct outcome outcome;

    (void)state;
    make_dead_address(dead);
    start(&slow, answer_when_doubted, NULL);
    outcome = ask(false, TIMEOUT_MS, slow.address, dead);
    stop_server(&slow);
    assert_int_equal(outcome.result, 0);
    assert_int_equal(slow.requests, 1);
}

/* A listener whose queue is full does not answer, as a machine that is off. */
static void a_machine_that_is_off_does_not_use_up_the_time(void **state) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int full = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), clients[4];
    uint64_t begin = transport_now();
    struct outcome outcome;
    struct server good;
    char off[32];

    (void)state;
    assert_int_equal(bind(full, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(full, 0), 0);
    assert_int_equal(getsockname(full, (struct sockaddr *)&address, &size), 0);
    for (size_t i = 0; i < 4; i++) {
        clients[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        connect(clients[i], (struct sockaddr *)&address, size);
    }
    snprintf(off, sizeof off, "127.0.0.1:%u", ntohs(address.sin_port));
    start(&good, answer, NULL);
    outcome = ask(true, TIMEOUT_MS, off, good.address);
    stop_server(&good);
    for (size_t i = 0; i < 4; i++)
        close(clients[i]);
    close(full);
    assert_int_equal(outcome.result, 0);
    assert_in_range(transport_now() - begin, 0, TIMEOUT_MS / 4);
}

static void a_redirect_is_followed_to_a_node_that_was_not_named(void **state) {
    struct server follower, leader;
    struct outcome outcome;

    (void)state;
    start(&leader, answer, NULL);
    start(&follower, redirect, leader.address);
    outcome = ask(true, TIMEOUT_MS, follower.address, NULL);
    stop_server(&follower);
    stop_server(&leader);
    assert_int_equal(outcome.result, 0);
    assert_int_equal(outcome.revision, 42);
    assert_int_equal(follower.requests, 1);
}

static void redirects_in_a_circle_end_at_the_deadline(void **state) {
    struct server first, second;
    struct outcome outcome;

    (void)state;
    start(&first, redirect, NULL);
    start(&second, redirect, first.address);
    first.leader = second.address;
    outcome =
        ask(true, 2500, first.address, NULL); /* of which nobody waits for the last half a second */
    stop_server(&first);
    stop_server(&second);
    assert_int_equal(outcome.error, ERROR_NOT_LEADER);
    assert_in_range(first.requests + second.requests, 2, 50);
}

static void a_busy_node_is_asked_again(void **state) {
    struct server busy;
    struct outcome outcome;

    (void)state;
    start(&busy, be_busy_once, NULL);
    outcome = ask(true, TIMEOUT_MS, busy.address, NULL);
    stop_server(&busy);
    assert_int_equal(outcome.result, 0);
    assert_int_equal(outcome.revision, 42);
}

static void a_write_that_meets_a_node_which_stops_goes_to_the_next_endpoint(void **state) {
    struct server stopping, good;
    struct outcome outcome;

    (void)state;
    start(&stopping, say_goodbye, NULL);
    start(&good, answer, NULL);
    outcome = ask(true, TIMEOUT_MS, stopping.address, good.address);
    stop_server(&stopping);
    stop_server(&good);
    assert_int_equal(outcome.result, 0);
    assert_int_equal(outcome.revision, 42);
    assert_int_equal(stopping.requests, 1);
}

static void of_a_node_that_stops_it_is_known_that_nothing_happened(void **state) {
    struct server stopping;
    struct outcome outcome;

    (void)state;
    start(&stopping, say_goodbye, NULL);
    outcome = ask(true, TIMEOUT_MS, stopping.address, NULL);
    stop_server(&stopping);
    assert_true(outcome.result < 0);
    assert_false(outcome.failure.outcome_unknown);
}

static void no_leader_is_reported_once_the_time_is_over(void **state) {
    struct server lost;
    struct outcome outcome;

    (void)state;
    start(&lost, know_no_leader, NULL);
    outcome = ask(true, 2000, lost.address, NULL);
    stop_server(&lost);
    assert_int_equal(outcome.error, ERROR_NO_LEADER);
    assert_in_range(lost.requests, 2, 20);
}

static void a_node_that_has_used_all_its_time_is_not_asked_again(void **state) {
    struct server lost;

    (void)state;
    start(&lost, wait_for_a_leader, NULL);
    ask(true, 1000, lost.address, NULL);
    stop_server(&lost);
    assert_int_equal(lost.requests, 1);
}

static void any_other_error_is_final(void **state) {
    struct server bad, good;
    struct outcome outcome;

    (void)state;
    start(&bad, have_a_defect, NULL);
    start(&good, answer, NULL);
    outcome = ask(true, TIMEOUT_MS, bad.address, good.address);
    stop_server(&bad);
    stop_server(&good);
    assert_int_equal(outcome.result, 0);
    assert_int_equal(outcome.error, ERROR_INTERNAL);
    assert_int_equal(good.requests, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_endpoint_that_refuses_is_passed_over),
        cmocka_unit_test(nobody_reachable_is_a_local_failure),
        cmocka_unit_test(a_write_without_an_answer_is_never_sent_again),
        cmocka_unit_test(a_write_that_may_come_twice_is_sent_until_it_is_answered),
        cmocka_unit_test(a_write_that_was_never_answered_has_an_unknown_outcome_whatever_came_last),
        cmocka_unit_test(a_read_without_an_answer_goes_to_the_next_endpoint),
        cmocka_unit_test(a_silent_node_makes_a_write_time_out_with_an_unknown_outcome),
        cmocka_unit_test(a_read_that_meets_a_silent_node_goes_to_the_next_endpoint),
        cmocka_unit_test(a_slow_node_is_waited_for),
        cmocka_unit_test(a_machine_that_is_off_does_not_use_up_the_time),
        cmocka_unit_test(a_redirect_is_followed_to_a_node_that_was_not_named),
        cmocka_unit_test(redirects_in_a_circle_end_at_the_deadline),
        cmocka_unit_test(a_busy_node_is_asked_again),
        cmocka_unit_test(a_write_that_meets_a_node_which_stops_goes_to_the_next_endpoint),
        cmocka_unit_test(of_a_node_that_stops_it_is_known_that_nothing_happened),
        cmocka_unit_test(no_leader_is_reported_once_the_time_is_over),
        cmocka_unit_test(a_node_that_has_used_all_its_time_is_not_asked_again),
        cmocka_unit_test(any_other_error_is_final),
    };

    setenv("RAFTKV_TLS", "no", true); /* whatever the user has */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
