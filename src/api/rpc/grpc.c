/* gRPC over HTTP/2: each message follows a compression flag and its length, and the status is in
 * the trailers. */
#include <endian.h>
#include <errno.h>

#include "api/rpc/gzip.h"
#include "api/rpc/limits.h"
#include "api/rpc/private.h"
#include "base/check.h"
#include "base/journal.h"
#include "base/varint.h"
#include "proto/encode.h"

enum { PREFIX_SIZE = 5, COMPRESSED = 1, STATUS_TEXT_MAX = 2048 };

uint64_t grpc_parse_timeout(const char *text) {
    static const char units[] = "HMSmun";
    static const struct {
        uint64_t times, per;
    } to_ms[] = {{3600000, 1}, {60000, 1}, {1000, 1}, {1, 1}, {1, 1000}, {1, 1000000}};
    size_t digits = strspn(text, "0123456789");
    const char *unit = strchr(units, text[digits]);
    uint64_t value;

    if (digits == 0 || digits > 8 || !unit || !*unit || text[digits + 1])
        return 0;
    value = strtoull(text, NULL, 10) * to_ms[unit - units].times;
    return value == 0 ? 1 : (value - 1) / to_ms[unit - units].per + 1;
}

/* ---- requests ---- */

static bool has_gzip(const struct rpc_call *call) {
    return strcmp(rpc_metadata(call, "grpc-encoding") ?: "", "gzip") == 0;
}

static int size_limit(const struct rpc_call *call) {
    return call->size_limit > 0 ? (int)call->size_limit : RPC_MESSAGE_SIZE_MAX;
}

/* Sets call->expected once the message's prefix has arrived, or `error` if it is unacceptable. */
static void read_prefix(struct rpc_call *call, struct bytes input, struct rpc_error *error) {
    uint32_t size;

    if (input.size < PREFIX_SIZE)
        return;
    memcpy(&size, input.data + 1, sizeof size);
    size = be32toh(size);
    if (input.data[0] != 0 && (input.data[0] != COMPRESSED || !has_gzip(call)))
        rpc_error_set(error, RPC_UNIMPLEMENTED,
                      "A compressed message needs the header \"grpc-encoding: gzip\"; no other "
                      "compression is supported.");
    else if (size > (uint32_t)size_limit(call)) /* clients match this text */
        rpc_error_set(error, RPC_RESOURCE_EXHAUSTED,
                      "grpc: received message larger than max (%u vs. %d)", size, size_limit(call));
    else
        call->expected = PREFIX_SIZE + size;
}

static void preview(struct rpc_call *call, struct bytes input, struct rpc_error *error) {
    read_prefix(call, input, error);
    if (call->expected > 0 && input.size > call->expected)
        rpc_error_set(error, RPC_INTERNAL, "This method takes exactly one request message.");
}

static size_t measure(struct bytes input) {
    size_t inflated;

    if (input.size < PREFIX_SIZE || input.data[0] != COMPRESSED)
        return input.size;
    inflated = gzip_inflated_size(input);
    return inflated > input.size && inflated <= RPC_MESSAGE_SIZE_MAX ? inflated : input.size;
}

/* The requests of a bidirectional stream do not wait for a turn (turns.c), so they may only inflate
 * to a small size. */
static bool inflate_message(const struct rpc_call *call, struct bytes *message, struct arena *arena,
                            struct rpc_error *error) {
    int max = call->method->kind == RPC_BIDIRECTIONAL ? RPC_SMALL_SIZE_MAX : size_limit(call);
    size_t size = gzip_inflated_size(*message);
    uint8_t *inflated;

    if (size > (size_t)max) {
        rpc_error_set(error, RPC_RESOURCE_EXHAUSTED,
                      "grpc: received message after decompression larger than max (%zu vs. %d)",
                      size, max);
        return false;
    }
    inflated = arena_take(arena, size);
    if (!gzip_inflate(*message, inflated)) {
        rpc_error_set(error, RPC_INTERNAL, "The request is not a single valid gzip member.");
        return false;
    }
    *message = (struct bytes){inflated, size};
    return true;
}

static ProtobufCMessage *take(struct rpc_call *call, struct bytes *input, struct arena *arena,
                              struct rpc_error *error) {
    static const struct unpack_limits limits = {.size = RPC_MESSAGE_SIZE_MAX,
                                                .repeated = RPC_FIELDS_MAX,
                                                .fields = RPC_FIELDS_MAX,
                                                .depth = RPC_DEPTH_MAX};
    ProtobufCMessage *message = NULL;
    struct bytes encoded;
    const char *reason;
    bool is_compressed;
    int r;

    read_prefix(call, *input, error);
    if (call->expected == 0 || input->size < call->expected)
        return NULL;
    is_compressed = input->data[0] == COMPRESSED;
    encoded = (struct bytes){input->data + PREFIX_SIZE, call->expected - PREFIX_SIZE};
    *input = (struct bytes){input->data + call->expected, input->size - call->expected};
    if (is_compressed && !inflate_message(call, &encoded, arena, error))
        return NULL;
    r = unpack_into((struct decode_memory){.arena = arena, .borrows = true}, call->method->request,
                    encoded, &limits, &message, &reason);
    if (r < 0)
        rpc_error_set(error, r == -EMSGSIZE ? RPC_RESOURCE_EXHAUSTED : RPC_INTERNAL,
                      "%s A request may have %d fields in %d levels.", reason, RPC_FIELDS_MAX,
                      RPC_DEPTH_MAX);
    return message;
}

/* ---- responses ---- */

static void begin_response(struct rpc_call *call) {
    static const struct http_field fields[] = {{"content-type", "application/grpc"}, {0}};

    if (!call->responding)
        http_begin(call->stream, 200, fields);
    call->responding = true;
}

/* Writes the prefix for a message of `size` bytes. Returns a buffer for its first `now` bytes. */
static uint8_t *begin_message(struct rpc_call *call, size_t size, size_t now) {
    uint32_t length = htobe32((uint32_t)size);
    uint8_t *to;

    check(size <= UINT32_MAX);
    begin_response(call);
    to = http_append(call->stream, PREFIX_SIZE + now);
    to[0] = 0;
    memcpy(to + 1, &length, sizeof length);
    return to + PREFIX_SIZE;
}

static void send_message(struct rpc_call *call, const ProtobufCMessage *message) {
    size_t size = encoded_size(message);

    encode_into(message, begin_message(call, size, size), size);
}

void rpc_send_with(struct rpc_call *call, const ProtobufCMessage *message,
                   struct shared_bytes *fields) {
    size_t size = encoded_size(message);

    check(call->stream && !call->in_pieces && call->encoding == &grpc_encoding);
    encode_into(message, begin_message(call, size + fields->size, size), size);
    http_append_shared(call->stream, fields);
}

static void begin_pieces(struct rpc_call *call, size_t size) {
    begin_message(call, size, 0);
    call->piece_bytes_left = size;
}

/*
 * Whether a piece may be sent. The first piece that does not fit the announced size is logged, and
 * it and all later pieces are refused. This is not an assertion: a list is measured and sent by
 * different reads, so damaged data can cause a difference.
 */
static bool may_send(struct rpc_call *call, bool fits) {
    if (!fits && !call->has_wrong_size)
        journal_with(LOG_ERR, (const char *const[]){MESSAGE_RESPONSE_ABORTED, NULL},
                     "Aborting a response of %s: its size differs from what was measured. Check "
                     "this node with \"raftkvctl verify\".",
                     call->method->path);
    call->has_wrong_size |= !fits;
    return !call->has_wrong_size;
}

/* In protobuf, concatenating messages merges them. */
static void send_piece(struct rpc_call *call, const ProtobufCMessage *piece, bool last) {
    size_t size = encoded_size(piece);

    if (!may_send(call, last ? size == call->piece_bytes_left : size <= call->piece_bytes_left))
        return;
    call->piece_bytes_left -= size;
    if (size > 0)
        encode_into(piece, http_append(call->stream, size), size);
}

static void enter_field(struct rpc_call *call, const ProtobufCFieldDescriptor *field, size_t size) {
    uint64_t tag = (uint64_t)field->id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
    uint8_t start[2 * VARINT_SIZE_MAX];
    size_t start_size = (size_t)(varint_put(varint_put(start, tag), size) - start);

    if (!may_send(call, start_size + size <= call->piece_bytes_left))
        return;
    call->piece_bytes_left -= start_size;
    memcpy(http_append(call->stream, start_size), start, start_size);
}

static void percent_encode(const char *text, char ret[static STATUS_TEXT_MAX]) {
    size_t size = 0;

    for (; *text && size + sizeof "%00" <= STATUS_TEXT_MAX; text++)
        if (*text >= ' ' && *text <= '~' && *text != '%')
            ret[size++] = *text;
        else
            size += (size_t)snprintf(ret + size, sizeof "%00", "%%%02X", (uint8_t)*text);
    ret[size] = '\0';
}

static void send_status(struct http_stream *stream, bool responding, enum rpc_code code,
                        const char *text) {
    enum { FIRST_TRAILER = 2 };
    char number[12], encoded[STATUS_TEXT_MAX];
    const struct http_field fields[] = {
        {"content-type", "application/grpc"},
        {"grpc-accept-encoding", "identity,gzip"},
        [FIRST_TRAILER] = {"grpc-status", number},
        {"grpc-message", encoded},
        {0},
    };

    snprintf(number, sizeof number, "%u", code);
    percent_encode(text, encoded);
    if (responding)
        http_end(stream, fields + FIRST_TRAILER);
    else
        http_respond_with(stream, 200, fields, (struct bytes){0});
}

void grpc_refuse(struct http_stream *stream, enum rpc_code code, const char *text) {
    send_status(stream, false, code, text);
}

static void end(struct rpc_call *call, enum rpc_code code, const char *text) {
    send_status(call->stream, call->responding, code, text);
}

static void reply(struct rpc_call *call, const ProtobufCMessage *message) {
    static const struct http_field trailers[] = {{"grpc-status", "0"}, {0}};

    send_message(call, message);
    http_end(call->stream, trailers);
}

const struct rpc_encoding grpc_encoding = {
    .take = take,
    .preview = preview,
    .measure = measure,
    .send = send_message,
    .reply = reply,
    .begin_pieces = begin_pieces,
    .send_piece = send_piece,
    .enter_field = enter_field,
    .end = end,
};
