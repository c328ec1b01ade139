/* How gRPC responses are queued and sent, to a client on memory buffers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "api/rpc/rpc.h"
#include "base/limits.h"
#include "kv.pb-c.h"
#include "net/http/private.h"
#include "proto/encode.h"
#include "raftkvctl/grpc/grpc.h"

enum { PIECES = 5, VALUE_SIZE = 50000, TURN_BYTES = 20000 };

static struct {
    struct http_server server;
    struct rpc_server *rpc;
    struct http_client http;
    struct grpc_connection *client;
    struct rpc_call *call;
    unsigned code;
    struct buffer response;
} test;

static void on_request(struct rpc_call *call, const ProtobufCMessage *request) {
    (void)request;
    test.call = call;
}

static void on_complete(void *data, const char *path, unsigned client, unsigned code,
                        const uint8_t *message, size_t size) {
    (void)data, (void)path, (void)client;
    test.code = code;
    test.response.size = 0;
    buffer_append(&test.response, message, size);
}

static void on_closed(struct connection *connection) {
    (void)connection;
}

static int setup(void **fixture) {
    static const struct rpc_method method = {
        "/u", {"u"}, RPC_UNARY, &etcd__range_request__descriptor, .message = on_request};
    static const struct connection_events events = {.closed = on_closed};
    struct network *network = &test.server.own_port.network;

    (void)fixture;
    test.server.port = &test.server.own_port;
    network_init(network, uv_default_loop());
    backpressure_init(&test.server.own_port.backpressure, network, CLIENT_OUTPUT_TOTAL_MAX);
    list_init(&test.server.timed);
    test.rpc = rpc_server_new(&test.server, NULL, false);
    rpc_server_add(test.rpc, &method, 1, NULL);
    test.http = (struct http_client){.server = &test.server, .protocol = &http2_protocol};
    list_init(&test.http.streams);
    list_init(&test.http.waiting);
    connection_init(&test.http.connection, network, &events, FRAME_NONE, 0);
    http2_protocol.start(&test.http);
    test.client = grpc_connection_new("localhost", on_complete, NULL);
    return 0;
}

/* Exchanges data between the client and the server. The loop never runs, so the server's output
 * stays in its connection. Returns whether there was any output. */
static bool exchange(void) {
    _cleanup_(buffer_deinit) struct buffer input = BUFFER_NULL;
    struct buffer *output = &test.http.connection.output;

    assert_int_equal(grpc_flush(test.client, &input), 0);
    if (input.size > 0)
        http2_protocol.receive(&test.http, buffer_bytes(&input));
    output->size = 0;
    assert_true(http2_protocol.flush(&test.http, TURN_BYTES));
    if (output->size > 0)
        assert_int_equal(grpc_receive(test.client, output->data, output->size), 0);
    return output->size > 0;
}

/* Sends a response in pieces, with an announced size that is wrong by `difference`. Each piece is
 * queued while the previous ones are partly sent. Returns the call's status. */
static unsigned respond_with_size_off_by(int difference) {
    static uint8_t value[VALUE_SIZE];
    _cleanup_(buffer_deinit) struct buffer expected = BUFFER_NULL;
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    Etcd__RangeResponse piece = ETCD__RANGE_RESPONSE__INIT;
    Etcd__KeyValue item = ETCD__KEY_VALUE__INIT, *items = &item;
    size_t size;

    item.value = (ProtobufCBinaryData){sizeof value, value};
    piece.n_kvs = 1;
    piece.kvs = &items;
    size = encoded_size(&piece.base);
    test.code = UINT32_MAX;
    assert_int_equal(grpc_call(test.client, "/u", 0, &request.base), 0);
    exchange();
    rpc_begin_pieces(test.call, PIECES * size + (size_t)difference);
    for (int i = 1; i <= PIECES; i++) {
        memset(value, i, sizeof value);
        rpc_send_piece(test.call, &piece.base, i == PIECES);
        encode_into(&piece.base, buffer_reserve(&expected, size), size);
        expected.size += size;
        exchange();
    }
    rpc_finish(test.call);
    while (exchange())
        continue;
    assert_int_equal(test.http.connection.owner_output, 0);
    if (test.code == GRPC_OK)
        assert_int_equal(bytes_compare(buffer_bytes(&test.response), buffer_bytes(&expected)), 0);
    return test.code;
}

static void pieces_arrive_as_one_message(void **fixture) {
    (void)fixture;
    assert_int_equal(respond_with_size_off_by(0), GRPC_OK);
}

static void a_wrong_size_fails_only_its_call(void **fixture) {
    (void)fixture;
    assert_int_equal(respond_with_size_off_by(1), GRPC_NO_STATUS);
    assert_int_equal(respond_with_size_off_by(-1), GRPC_NO_STATUS);
    assert_int_equal(respond_with_size_off_by(-2 * VALUE_SIZE), GRPC_NO_STATUS);
    assert_int_equal(respond_with_size_off_by(0), GRPC_OK);
}

/* A single buffer would be copied whenever it grows, and freed only at the end. */
static void a_queue_of_many_pieces_is_freed_while_it_is_sent(void **fixture) {
    static uint8_t value[VALUE_SIZE];
    _cleanup_(buffer_deinit) struct buffer expected = BUFFER_NULL;
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    Etcd__KeyValue pieces[100];
    const size_t count = sizeof pieces / sizeof *pieces;

    (void)fixture;
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)(i % 251);
    for (size_t i = 0; i < count; i++) {
        size_t size;

        etcd__key_value__init(&pieces[i]);
        pieces[i].value = (ProtobufCBinaryData){1 + i * i * i % (sizeof value - i), value + i};
        size = encoded_size(&pieces[i].base);
        encode_into(&pieces[i].base, buffer_reserve(&expected, size), size);
        expected.size += size;
    }
    test.code = UINT32_MAX;
    assert_int_equal(grpc_call(test.client, "/u", 0, &request.base), 0);
    exchange();
    rpc_begin_pieces(test.call, expected.size);
    for (size_t i = 0; i < count; i++)
        rpc_send_piece(test.call, &pieces[i].base, i + 1 == count);
    rpc_finish(test.call);
    while (test.http.connection.owner_output > expected.size / 2)
        assert_true(exchange());
    assert_int_not_equal(test.http.connection.owner_output, 0);
    while (exchange())
        continue;
    assert_int_equal(test.code, GRPC_OK);
    assert_int_equal(bytes_compare(buffer_bytes(&test.response), buffer_bytes(&expected)), 0);
}

static void begin_call(void) {
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;

    test.code = UINT32_MAX;
    assert_int_equal(grpc_call(test.client, "/u", 0, &request.base), 0);
    exchange();
    connection_end_turns(&test.http.connection);
}

static void finish_call(void) {
    rpc_finish(test.call);
    while (exchange())
        continue;
    assert_int_equal(test.code, GRPC_OK);
    assert_int_equal(test.http.connection.owner_output, 0);
}

static void large_shared_fields_are_not_copied_and_are_released_once_sent(void **) {
    Etcd__KeyValue own = ETCD__KEY_VALUE__INIT;

    own.version = 7;
    for (size_t size = 10; size < 10 * VALUE_SIZE; size *= 10) {
        struct shared_bytes *fields = shared_bytes_new(size);

        for (size_t i = 0; i < size; i++)
            fields->data[i] = (uint8_t)(i % 251);
        begin_call();
        rpc_send_with(test.call, &own.base, fields);
        assert_int_equal(fields->references, size > 1000 ? 2 : 1);
        finish_call();
        assert_int_equal(fields->references, 1);
        assert_int_equal(test.response.size, encoded_size(&own.base) + size);
        assert_memory_equal(test.response.data + encoded_size(&own.base), fields->data, size);
        shared_bytes_unref(fields);
    }
}

/* Sends a message, and returns whether its connection then overtakes others. */
static bool is_hurried(size_t size) {
    static uint8_t value[VALUE_SIZE];
    Etcd__KeyValue message = ETCD__KEY_VALUE__INIT;
    bool is_urgent;

    message.value = (ProtobufCBinaryData){size, value};
    rpc_send(test.call, &message.base);
    assert_true(test.http.connection.task.queued);
    is_urgent = test.http.connection.task.is_urgent;
    connection_end_turns(&test.http.connection);
    return is_urgent;
}

static void only_a_small_first_response_is_hurried(void **) {
    begin_call();
    assert_false(is_hurried(VALUE_SIZE));
    finish_call();
    begin_call();
    assert_true(is_hurried(100));
    assert_false(is_hurried(100));
    rpc_finish(test.call);
    while (exchange())
        continue;
}

static void a_writer_is_not_hurried_past_a_backlog(void **) {
    struct network *network = test.http.connection.network;

    for (size_t backlog = 0; backlog <= 8'000'000; backlog += 8'000'000) {
        for (int writes = 0; writes < 2; writes++) {
            begin_call();
            if (writes)
                rpc_note_write(test.call);
            network->buffered += backlog;
            assert_int_equal(is_hurried(100), !writes || backlog == 0);
            network->buffered -= backlog;
            finish_call();
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_arrive_as_one_message),
        cmocka_unit_test(a_wrong_size_fails_only_its_call),
        cmocka_unit_test(a_queue_of_many_pieces_is_freed_while_it_is_sent),
        cmocka_unit_test(large_shared_fields_are_not_copied_and_are_released_once_sent),
        cmocka_unit_test(only_a_small_first_response_is_hurried),
        cmocka_unit_test(a_writer_is_not_hurried_past_a_backlog),
    };

    return cmocka_run_group_tests_name("rpc_pieces", tests, setup, NULL);
}
