/*
 * The JSON gateway. A body holds one object per message; in a stream, each response is wrapped as
 * {"result":...} on a line of its own. Errors have the members of both generations of grpc-gateway,
 * because clients read either.
 */
#include "api/rpc/limits.h"
#include "api/rpc/private.h"

static const struct http_field json_fields[] = {{"content-type", "application/json"}, {0}};

/* As in google/rpc/code.proto, which etcd's gateway follows. */
static const unsigned statuses[] = {
    [RPC_OK] = 200,
    [RPC_CANCELLED] = 499,
    [RPC_UNKNOWN] = 500,
    [RPC_INVALID_ARGUMENT] = 400,
    [RPC_DEADLINE_EXCEEDED] = 504,
    [RPC_NOT_FOUND] = 404,
    [RPC_ALREADY_EXISTS] = 409,
    [RPC_PERMISSION_DENIED] = 403,
    [RPC_RESOURCE_EXHAUSTED] = 429,
    [RPC_FAILED_PRECONDITION] = 400,
    [RPC_ABORTED] = 409,
    [RPC_OUT_OF_RANGE] = 400,
    [RPC_UNIMPLEMENTED] = 501,
    [RPC_INTERNAL] = 500,
    [RPC_UNAVAILABLE] = 503,
    [RPC_DATA_LOSS] = 500,
    [RPC_UNAUTHENTICATED] = 401,
};

/* ---- requests ---- */

static void preview(struct rpc_call *call, struct bytes input, struct rpc_error *error) {
    const char *length = http_request_header(call->stream, "content-length");

    call->expected = length ? strtoull(length, NULL, 10) : 0;
    if (call->expected > RPC_JSON_SIZE_MAX || input.size > RPC_JSON_SIZE_MAX)
        rpc_error_set(error, RPC_RESOURCE_EXHAUSTED, "The request body is larger than %d bytes.",
                      RPC_JSON_SIZE_MAX);
}

static size_t measure(struct bytes input) {
    return input.size;
}

static ProtobufCMessage *take(struct rpc_call *call, struct bytes *input, struct arena *arena,
                              struct rpc_error *error) {
    ProtobufCMessage *message = NULL;
    struct failure failure;
    struct bytes text;
    int r = json_scan(&call->scanner, input, &text, &failure);

    if (r == 0 && text.size == 0 && call->input_ended) {
        if (input->size > 0)
            r = failure_set(&failure, ERROR_INVALID_ARGUMENT, "unexpected EOF");
        else if (call->method->kind != RPC_BIDIRECTIONAL)
            text = (struct bytes){(const uint8_t *)"{}", 2};
    }
    if (r == 0 && text.size > 0)
        r = json_to_message(call->method->request, text, arena, &message, &failure);
    if (r != 0)
        rpc_error_set(error, r == ERROR_TOO_LARGE ? RPC_RESOURCE_EXHAUSTED : RPC_INVALID_ARGUMENT,
                      "%.250s", failure.message);
    return message;
}

/* ---- responses ---- */

static bool is_stream(const struct rpc_call *call) {
    return call->method->kind != RPC_UNARY;
}

static void send_chunk(struct rpc_call *call, unsigned status, const struct buffer *text) {
    if (!call->responding)
        http_begin(call->stream, status, json_fields);
    call->responding = true;
    if (text->size > 0)
        memcpy(http_append(call->stream, text->size), text->data, text->size);
}

static void begin_pieces(struct rpc_call *call, size_t) {
    call->writer = (struct json_writer){0};
}

static void send_piece(struct rpc_call *call, const ProtobufCMessage *piece, bool last) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    if (is_stream(call) && !call->writer.begun)
        buffer_append_text(&text, "{\"result\":");
    json_put_piece(&text, &call->writer, piece, last);
    if (is_stream(call) && last)
        buffer_append_text(&text, "}\n");
    send_chunk(call, 200, &text);
}

static void enter_field(struct rpc_call *call, const ProtobufCFieldDescriptor *field, size_t) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    json_enter_field(&text, &call->writer, field);
    send_chunk(call, 200, &text);
}

static void leave_field(struct rpc_call *call, const ProtobufCFieldDescriptor *field) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    json_leave_field(&text, &call->writer, field);
    send_chunk(call, 200, &text);
}

static void send_message(struct rpc_call *call, const ProtobufCMessage *message) {
    begin_pieces(call, 0);
    send_piece(call, message, true);
}

static void reply(struct rpc_call *call, const ProtobufCMessage *message) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    if (is_stream(call)) {
        send_message(call, message);
        http_end(call->stream, NULL);
        return;
    }
    json_put_message(&text, message);
    http_respond_with(call->stream, 200, json_fields, buffer_bytes(&text));
}

static void put_status(struct buffer *to, enum rpc_code code, const char *text) {
    buffer_append_text(to, ",\"code\":");
    json_put_number(to, code);
    buffer_append_text(to, ",\"message\":");
    json_put_string(to, text);
    buffer_append_text(to, "}");
}

void gateway_refuse_with(struct http_stream *stream, unsigned status, enum rpc_code code,
                         const char *text) {
    _cleanup_(buffer_deinit) struct buffer body = BUFFER_NULL;

    buffer_append_text(&body, "{\"error\":");
    json_put_string(&body, text);
    put_status(&body, code, text);
    http_respond_with(stream, status, json_fields, buffer_bytes(&body));
}

void gateway_refuse(struct http_stream *stream, enum rpc_code code, const char *text) {
    gateway_refuse_with(stream, statuses[code], code, text);
}

static void put_stream_error(struct buffer *to, enum rpc_code code, const char *text) {
    buffer_append_text(to, "{\"error\":{\"grpc_code\":");
    json_put_number(to, code);
    buffer_append_text(to, ",\"http_code\":");
    json_put_number(to, statuses[code]);
    buffer_append_text(to, ",\"http_status\":");
    json_put_string(to, http_status_text(statuses[code]));
    put_status(to, code, text);
    buffer_append_text(to, "}\n");
}

static void end(struct rpc_call *call, enum rpc_code code, const char *text) {
    _cleanup_(buffer_deinit) struct buffer body = BUFFER_NULL;

    if (code != RPC_OK && !call->responding && !(is_stream(call) && call->started)) {
        gateway_refuse(call->stream, code, text);
        return;
    }
    if (code != RPC_OK)
        put_stream_error(&body, code, text);
    send_chunk(call, statuses[code], &body);
    http_end(call->stream, NULL);
}

const struct rpc_encoding gateway_encoding = {
    .take = take,
    .preview = preview,
    .measure = measure,
    .send = send_message,
    .reply = reply,
    .begin_pieces = begin_pieces,
    .send_piece = send_piece,
    .enter_field = enter_field,
    .leave_field = leave_field,
    .end = end,
};
