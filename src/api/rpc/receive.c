/* Turns the events of an HTTP stream into the callbacks of a method. */
#include <sys/param.h>

#include "api/rpc/limits.h"
#include "api/rpc/private.h"
#include "base/memory.h"

enum {
    UNREAD_MAX = 2 * 1024 * 1024, /* hold back requests above this many unread response bytes */
    TURN_REQUESTS_MAX = 256,      /* after this many requests, a call yields to other calls */
    /* The server ends a call this long after its deadline, so that the client notices the deadline
     * first. Otherwise etcd's Go client would repeat the call, even a write. */
    TIMEOUT_GRACE_MS = 1000,
};

/* A method may end its call in any callback. The call's memory stays valid between enter() and
 * leave(). */
static struct rpc_call *enter(void *data) {
    struct rpc_call *call = data;

    call->in_event = true;
    return call;
}

static void leave(struct rpc_call *call) {
    call->in_event = false;
    if (call->stream)
        http_set_held(call->stream,
                      RPC_CALL_SIZE + call->input.capacity + arena_allocated(&call->arena));
    else
        rpc_call_release(call);
}

static void notify_cancelled(struct rpc_call *call) {
    if (call->started && call->method->cancelled)
        call->method->cancelled(call);
}

static void cancel(struct rpc_call *call, enum rpc_code code, const char *text) {
    notify_cancelled(call);
    rpc_fail(call, code, text);
}

static bool may_send(struct rpc_call *call, size_t size, struct rpc_error *error) {
    if (size <= RPC_SMALL_SIZE_MAX || !call->gate)
        return true;
    TAKE(call->gate)->check_upload(call, error);
    return error->code == RPC_OK;
}

static void await_input(struct rpc_call *call, bool held_back, bool is_due,
                        struct rpc_error *error) {
    bool paused;

    if (!may_send(call, MAX(call->expected, call->input.size), error))
        return;
    paused = held_back || !rpc_client_admit(call);
    http_set_paused(call->stream, paused);
    http_await_body(call->stream, is_due && !paused);
}

static bool may_execute(struct rpc_call *call, struct rpc_error *error) {
    size_t size = call->encoding->measure(buffer_bytes(&call->input));

    if (size > RPC_SMALL_SIZE_MAX)
        return may_send(call, size, error) && rpc_take_turn(call, size);
    if (http_is_out_of_memory(call->stream))
        rpc_error_set(error, RPC_UNAVAILABLE, HTTP_OUT_OF_MEMORY);
    return error->code == RPC_OK;
}

/* Delivers a call's only request to its method. Waits for the end of the HTTP body first, so that
 * an aborted request has no effect. */
static void deliver_single(struct rpc_call *call, struct rpc_error *error) {
    struct bytes input = buffer_bytes(&call->input);
    const ProtobufCMessage *request;

    if (!call->input_ended) {
        call->encoding->preview(call, input, error);
        if (error->code == RPC_OK)
            await_input(call, false, true, error);
        return;
    }
    if (!may_execute(call, error))
        return;
    request = call->encoding->take(call, &input, &call->arena, error);
    if (rpc_is_json(call)) /* the decoded request does not point into the input */
        buffer_deinit(&call->input);
    if (request) {
        call->started = call->input_done = true;
        call->method->message(call, request);
    } else if (error->code == RPC_OK) {
        rpc_error_set(error, RPC_INTERNAL, "The request message is missing or truncated.");
    }
}

static bool deliver_next(struct rpc_call *call, struct bytes *input, struct rpc_error *error) {
    ARENA_ON_STACK(arena, 1024);
    const ProtobufCMessage *request = call->encoding->take(call, input, &arena, error);

    if (!request)
        return false;
    rpc_client_release(call);
    call->started = true;
    call->method->message(call, request);
    return call->stream;
}

static bool must_hold_back(struct rpc_call *call, size_t delivered) {
    if (delivered == TURN_REQUESTS_MAX) {
        http_wake(call->stream);
        return true;
    }
    return call->paused ||
           (http_unsent(call->stream) > UNREAD_MAX && !http_has_capacity(call->stream));
}

static void deliver_stream(struct rpc_call *call, struct rpc_error *error) {
    struct bytes input = buffer_bytes(&call->input);
    size_t delivered = 0;
    bool held_back;

    while (!(held_back = must_hold_back(call, delivered)) && deliver_next(call, &input, error))
        delivered++;
    if (!call->stream || error->code != RPC_OK)
        return;
    if (input.size == 0)
        buffer_deinit(&call->input);
    else
        buffer_consume(&call->input, call->input.size - input.size);
    if (held_back || !call->input_ended) {
        await_input(call, held_back, input.size > 0, error);
        return;
    }
    call->input_done = true;
    if (input.size > 0)
        rpc_error_set(error, RPC_INTERNAL, "The last request message is truncated.");
    else if (call->method->half_closed)
        call->method->half_closed(call);
}

static void deliver(struct rpc_call *call) {
    _uninitialized_ struct rpc_error error;

    if (!call->stream || call->input_done)
        return;
    error.code = RPC_OK;
    if (call->method->kind == RPC_BIDIRECTIONAL)
        deliver_stream(call, &error);
    else
        deliver_single(call, &error);
    if (error.code != RPC_OK)
        cancel(call, error.code, error.text);
}

/* ---- events ---- */

/* Grows the input buffer of a large request to its exact size in one step. Repeated doubling would
 * allocate too much, and fragment the heap. */
static void reserve_input(struct rpc_call *call, size_t needed) {
    struct buffer *input = &call->input;

    if (needed <= MAX(input->capacity, RPC_SMALL_SIZE_MAX) || needed > call->reserved)
        return;
    input->data = xrealloc(input->data, call->reserved);
    input->capacity = call->reserved;
}

static void on_body(void *data, struct bytes piece) {
    struct rpc_call *call = enter(data);

    reserve_input(call, call->input.size + piece.size);
    buffer_append(&call->input, piece.data, piece.size);
    deliver(call);
    leave(call);
}

static void on_body_end(void *data) {
    struct rpc_call *call = enter(data);

    call->input_ended = true;
    deliver(call);
    leave(call);
}

static void on_ready(void *data) {
    struct rpc_call *call = enter(data);

    deliver(call);
    if (call->stream && call->wants_capacity && http_has_capacity(call->stream)) {
        call->wants_capacity = false;
        if (call->method->writable)
            call->method->writable(call);
    }
    leave(call);
}

static void on_timed_out(void *data) {
    cancel(data, RPC_DEADLINE_EXCEEDED, "context deadline exceeded");
}

/* Ends the call if the client can safely repeat it on another node. Otherwise the call goes on. */
static void turn_away(struct rpc_call *call, const char *text) {
    if (call->open_ended) {
        _cleanup_free_ char *whole =
            xasprintf("%s The call has begun, and may have taken effect; repeat it.", text);

        cancel(call, RPC_UNAVAILABLE, whole);
    } else if (call->method->kind != RPC_UNARY || !call->started) {
        cancel(call, RPC_UNAVAILABLE, text);
    }
}

static void on_draining(void *data) {
    turn_away(data, "The node is closing this connection.");
}

static void on_evicted(void *data) {
    turn_away(data, HTTP_OUT_OF_MEMORY);
}

/* Whether nine tenths of the timeout have passed. The client's timer started before the request
 * arrived, so it expires a little earlier than the server's. */
static bool is_at_deadline(const struct rpc_call *call) {
    uint64_t elapsed_ms = (uv_hrtime() - call->begun_ns) / 1000000;

    return call->timeout_ms > 0 && elapsed_ms >= call->timeout_ms - call->timeout_ms / 10;
}

static void on_aborted(void *data) {
    struct rpc_call *call = data;

    /* Release the call first, so that nothing wakes its stream any more. */
    rpc_client_release(call);
    rpc_end_turn(call);
    notify_cancelled(call);
    rpc_call_end(call, is_at_deadline(call) ? RPC_DEADLINE_EXCEEDED : RPC_CANCELLED);
}

void rpc_call_start(struct rpc_call *call, const struct rpc_gate *gate) {
    static const struct http_stream_events events = {
        .body = on_body,
        .body_end = on_body_end,
        .ready = on_ready,
        .timed_out = on_timed_out,
        .draining = on_draining,
        .evicted = on_evicted,
        .aborted = on_aborted,
    };
    const char *timeout = http_request_header(call->stream, "grpc-timeout");

    call->gate = gate;
    call->account = http_set_account(call->stream, gate ? gate->identify(call) : "");
    if (gate && http_needs_slot(call->stream)) {
        const struct port_claimant claimant = gate->claimant(call);

        if (!http_claim_slot(call->stream, &claimant)) {
            rpc_call_end(call, RPC_UNAVAILABLE);
            return;
        }
    }
    if (timeout) {
        call->timeout_ms = grpc_parse_timeout(timeout);
        if (call->timeout_ms == 0) {
            rpc_fail(call, RPC_INVALID_ARGUMENT,
                     "grpc-timeout must be 1 to 8 digits followed by H, M, S, m, u or n.");
            return;
        }
        http_set_timeout(call->stream, call->timeout_ms + TIMEOUT_GRACE_MS);
    }
    http_stream_attach(call->stream, &events, enter(call));
    if (call->method->open) {
        call->started = true;
        call->method->open(call);
    }
    deliver(call);
    leave(call);
}
