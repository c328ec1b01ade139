/*
 * What an etcd server sends to raftkvctl. A call ends at most once, and with a known status.
 *
 * Input: 1 byte (the size of the pieces), the stream.
 */
#include "fuzz.h"
#include "kv.pb-c.h"
#include "raftkvctl/grpc/grpc.h"

enum { UNARY, STREAM, CALLS };

static void complete(void *data, const char *path, unsigned call, unsigned code,
                     const uint8_t *message, size_t size) {
    bool *has_ended = data;

    fuzz_trace("%s: %s, %zu bytes", path, grpc_code_name(code), size);
    check(call < CALLS && !has_ended[call] && code <= GRPC_NO_STATUS);
    has_ended[call] = call == UNARY || code != GRPC_OK;
    if (size > 0)
        free(xmemdup(message, size)); /* ASan checks the bounds */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    _cleanup_(buffer_deinit) struct buffer output = BUFFER_NULL;
    struct input input = {data, size};
    size_t piece_size = take_byte(&input) + 1U;
    bool has_ended[CALLS] = {0};
    struct grpc_connection *connection = grpc_connection_new("etcd", complete, has_ended);
    Etcd__RangeRequest request;

    etcd__range_request__init(&request);
    check(grpc_call(connection, "/unary", UNARY, &request.base) == 0);
    check(grpc_stream(connection, "/stream", STREAM, &request.base) == 0);
    while (grpc_flush(connection, &output) == 0 && input.size > 0) {
        struct input piece = take_part(&input, piece_size);

        if (grpc_receive(connection, piece.data, piece.size) < 0)
            break;
    }
    grpc_connection_free(connection);
    return 0;
}
