/* The functions through which a method handles its call. */
#include <uv.h>

#include "api/rpc/private.h"
#include "base/check.h"

struct rpc_call *rpc_call_new(struct rpc_client *client, struct http_stream *stream,
                              const struct rpc_encoding *encoding, struct rpc_served *served) {
    struct rpc_call *call = xmalloc(RPC_CALL_SIZE);

    *call = (struct rpc_call){.client = client,
                              .stream = stream,
                              .encoding = encoding,
                              .method = served->method,
                              .served = served,
                              .begun_ns = uv_hrtime(),
                              .references = 1};
    served->started++;
    list_init(&call->waiting_link);
    list_init(&call->turn_link);
    arena_init(&call->arena, call->arena_memory, RPC_CALL_SIZE - sizeof *call);
    return call;
}

void rpc_call_release(struct rpc_call *call) {
    rpc_end_turn(call);
    call->stream = NULL;
    rpc_client_release(call);
    if (!call->in_event)
        rpc_unref_memory(call);
}

void rpc_call_end(struct rpc_call *call, enum rpc_code code) {
    struct rpc_served *served = call->served;

    served->ended[code]++;
    if (call->method->kind == RPC_UNARY && !call->open_ended) {
        if (!served->latency)
            served->latency = xcalloc(1, sizeof *served->latency);
        histogram_add(served->latency, (uv_hrtime() - call->begun_ns) / 1000);
    }
    rpc_call_release(call);
}

size_t rpc_ref_memory(struct rpc_call *call) {
    call->references++;
    return call->input.size + arena_allocated(&call->arena);
}

void rpc_unref_memory(void *data) {
    struct rpc_call *call = data;

    if (--call->references > 0)
        return;
    buffer_deinit(&call->input);
    arena_deinit(&call->arena);
    free(call);
}

const struct rpc_method *rpc_method(const struct rpc_call *call) {
    return call->method;
}

void *rpc_context(const struct rpc_call *call) {
    return call->served->context;
}

void rpc_set_open_ended(struct rpc_call *call) {
    call->open_ended = true;
    rpc_end_turn(call);
}

void rpc_set_data(struct rpc_call *call, void *data) {
    call->data = data;
}

void *rpc_data(const struct rpc_call *call) {
    return call->data;
}

struct arena *rpc_arena(struct rpc_call *call) {
    return &call->arena;
}

uint64_t rpc_timeout_ms(const struct rpc_call *call) {
    return call->timeout_ms;
}

bool rpc_is_json(const struct rpc_call *call) {
    return call->encoding == &gateway_encoding;
}

const char *rpc_metadata(const struct rpc_call *call, const char *name) {
    const char *value = http_request_header(call->stream, name);
    char prefixed[64];

    if (value || !rpc_is_json(call))
        return value;
    snprintf(prefixed, sizeof prefixed, "grpc-metadata-%s", name);
    return http_request_header(call->stream, prefixed);
}

void rpc_set_expendable(struct rpc_call *call, bool is_expendable) {
    if (call->stream)
        http_set_expendable(call->stream, is_expendable);
}

void rpc_note_write(struct rpc_call *call) {
    if (call->stream)
        http_note_write(call->stream);
}

void rpc_pause(struct rpc_call *call) {
    call->paused = true;
}

void rpc_resume(struct rpc_call *call) {
    if (call->paused)
        http_wake(call->stream);
    call->paused = false;
}

/* ---- responses ---- */

bool rpc_has_capacity(struct rpc_call *call) {
    if (http_has_capacity(call->stream))
        return true;
    call->wants_capacity = true;
    return false;
}

void rpc_send(struct rpc_call *call, const ProtobufCMessage *message) {
    check(call->stream && !call->in_pieces);
    call->encoding->send(call, message);
}

void rpc_reply(struct rpc_call *call, const ProtobufCMessage *message) {
    check(call->stream && !call->in_pieces);
    call->encoding->reply(call, message);
    rpc_call_end(call, RPC_OK);
}

void rpc_fail(struct rpc_call *call, enum rpc_code code, const char *text) {
    check(call->stream);
    if (call->in_pieces)
        http_abort(call->stream);
    else
        call->encoding->end(call, code, text);
    rpc_call_end(call, code);
}

void rpc_finish(struct rpc_call *call) {
    rpc_fail(call, RPC_OK, "");
}

void rpc_begin_pieces(struct rpc_call *call, size_t size) {
    check(call->stream && !call->in_pieces);
    call->in_pieces = true;
    call->encoding->begin_pieces(call, size);
}

void rpc_send_piece(struct rpc_call *call, const ProtobufCMessage *piece, bool last) {
    check(call->stream && call->in_pieces);
    call->encoding->send_piece(call, piece, last);
    call->in_pieces = !last || call->has_wrong_size;
}

void rpc_enter_field(struct rpc_call *call, const ProtobufCFieldDescriptor *field, size_t size) {
    check(call->stream && call->in_pieces && field->type == PROTOBUF_C_TYPE_MESSAGE);
    call->encoding->enter_field(call, field, size);
}

void rpc_leave_field(struct rpc_call *call, const ProtobufCFieldDescriptor *field) {
    check(call->stream && call->in_pieces);
    if (call->encoding->leave_field)
        call->encoding->leave_field(call, field);
}
