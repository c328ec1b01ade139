#include "proto/unpack.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "base/varint.h"
#include "cluster/revoked_set.h"
#include "proto/wire.h"
#include "proto/encode.h"

enum {
    FIELDS_OF_MESSAGE_MAX = 96, /* in one message type of ours */
    FIELDS_OF_ITEM = 8,         /* those of a KeyValue or an Entry, and some that are added later */
    FIELDS_AROUND = 4096 + 16 * TRANSACTION_PARTS_MAX,
    DEPTH_MAX = 12 + 2 * TRANSACTION_DEPTH_MAX,
};

const struct unpack_limits unpack_client_limits = {
    .size = REQUEST_SIZE_MAX,
    .repeated = LIST_ITEMS_MAX,
    .fields = LIST_ITEMS_MAX * FIELDS_OF_ITEM + FIELDS_AROUND,
    .depth = DEPTH_MAX,
};

/* A forwarded response holds as much as any response. */
const struct unpack_limits unpack_peer_limits = {
    .size = PEER_MESSAGE_SIZE_MAX,
    .repeated = REVOCATIONS_MAX + REVOCATIONS_RESERVED, /* the longest list */
    .fields = ACCESS_BYTES_MAX / 2 + FIELDS_AROUND, /* the list of users and roles has the most */
    .depth = DEPTH_MAX,
};

struct walk {
    const struct unpack_limits *limits;
    size_t fields; /* seen so far */
    const char *reason;
};

static int refuse(struct walk *walk, int error, const char *reason) {
    walk->reason = reason;
    return error;
}

static int take_varint(struct walk *walk, struct bytes *span, size_t bytes_max, uint64_t *ret) {
    if (varint_take_within(span, bytes_max, ret))
        return 0;
    if (span->size < bytes_max)
        return refuse(walk, -EBADMSG, "The message is truncated inside a varint.");
    return refuse(walk, -EBADMSG, "The message contains a varint that is too long.");
}

static int take_bytes(struct walk *walk, struct bytes *span, size_t size, struct bytes *ret) {
    if (wire_take_bytes(span, size, ret))
        return 0;
    return refuse(walk, -EBADMSG, "The message is truncated inside a field.");
}

/* The value of a field. For varints an empty span: its number does not matter here. */
static int take_value(struct walk *walk, struct bytes *span, unsigned wire_type,
                      struct bytes *ret) {
    uint64_t number;
    int r;

    switch (wire_type) {
    case PROTOBUF_C_WIRE_TYPE_VARINT:
        *ret = (struct bytes){span->data, 0};
        return take_varint(walk, span, VARINT_SIZE_MAX, &number);
    case PROTOBUF_C_WIRE_TYPE_64BIT:
        return take_bytes(walk, span, 8, ret);
    case PROTOBUF_C_WIRE_TYPE_32BIT:
        return take_bytes(walk, span, 4, ret);
    case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
        r = take_varint(walk, span, 5, &number);
        return r < 0 ? r : take_bytes(walk, span, number, ret);
    default:
        return refuse(walk, -EBADMSG, "The message contains a group or an unknown wire type.");
    }
}

static int count_fields(struct walk *walk, size_t count) {
    walk->fields += count;
    if (walk->fields > walk->limits->fields)
        return refuse(walk, -EMSGSIZE, "The message has too many fields.");
    return 0;
}

/* A packed repeated field: elements without tags, one behind the other. */
static int walk_packed(struct walk *walk, unsigned wire_type, struct bytes span, size_t *count) {
    while (span.size > 0) {
        struct bytes ignored;
        int r = take_value(walk, &span, wire_type, &ignored);

        if (r == 0)
            r = count_fields(walk, 1);
        if (r < 0)
            return r;
        ++*count;
    }
    return 0;
}

static int walk_message(struct walk *walk, const ProtobufCMessageDescriptor *type,
                        struct bytes span, unsigned depth);

/* A field that the schema knows; *count is how often it was there in this message. */
static int walk_known(struct walk *walk, const ProtobufCFieldDescriptor *field, unsigned wire_type,
                      struct bytes value, unsigned depth, size_t *count) {
    unsigned expected = wire_type_of(field->type);
    int r = 0;

    if (wire_type == expected)
        ++*count;
    else if (field->label == PROTOBUF_C_LABEL_REPEATED &&
             wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
        r = walk_packed(walk, expected, value, count);
    else
        r = refuse(walk, -EBADMSG, "A field of the message has the wrong type.");
    if (r < 0)
        return r;
    if (field->label == PROTOBUF_C_LABEL_REPEATED && *count > walk->limits->repeated)
        return refuse(walk, -EMSGSIZE, "A repeated field of the message has too many elements.");
    if (field->type == PROTOBUF_C_TYPE_STRING && !utf8_is_text(value.data, value.size))
        return refuse(walk, -EBADMSG, "A string in the message is not UTF-8 or contains NUL.");
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return walk_message(walk, field->descriptor, value, depth + 1);
    return 0;
}

static int walk_message(struct walk *walk, const ProtobufCMessageDescriptor *type,
                        struct bytes span, unsigned depth) {
    size_t counts[FIELDS_OF_MESSAGE_MAX] = {0};

    check(type->n_fields <= FIELDS_OF_MESSAGE_MAX);
    if (depth > walk->limits->depth)
        return refuse(walk, -EBADMSG, "The message is nested too deeply.");
    while (span.size > 0) {
        const ProtobufCFieldDescriptor *field;
        struct bytes value;
        uint64_t tag;
        int r;

        r = take_varint(walk, &span, 5, &tag);
        if (r < 0)
            return r;
        if (tag >> 3 == 0 || tag > UINT32_MAX)
            return refuse(walk, -EBADMSG, "A field number of the message is out of range.");
        r = take_value(walk, &span, tag & 7, &value);
        if (r == 0)
            r = count_fields(walk, 1);
        if (r < 0)
            return r;
        field = wire_find_field(type, tag >> 3);
        if (field)
            r = walk_known(walk, field, tag & 7, value, depth, &counts[field - type->fields]);
        if (r < 0)
            return r;
    }
    return 0;
}

static int check_bytes(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t size,
                       const struct unpack_limits *limits, const char **ret_reason) {
    struct walk walk = {.limits = limits};
    int r;

    if (size > limits->size)
        r = refuse(&walk, -EMSGSIZE, "The message is too large.");
    else
        r = walk_message(&walk, type, (struct bytes){data, size}, 1);
    if (r < 0)
        *ret_reason = walk.reason;
    return r;
}

int unpack(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t size,
           const struct unpack_limits *limits, ProtobufCMessage **ret, const char **ret_reason) {
    return unpack_into((struct decode_memory){0}, type, (struct bytes){data, size}, limits, ret,
                       ret_reason);
}

int unpack_into(struct decode_memory memory, const ProtobufCMessageDescriptor *type,
                struct bytes bytes, const struct unpack_limits *limits, ProtobufCMessage **ret,
                const char **ret_reason) {
    ProtobufCMessage *message = NULL;

    if (bytes.size <= limits->size)
        message =
            decode_plain(type, bytes, memory, limits->fields, limits->repeated, limits->depth);
    if (!message) {
        int r = check_bytes(type, bytes.data, bytes.size, limits, ret_reason);

        if (r < 0)
            return r;
        message = decode_any(type, bytes, memory);
    }
    if (!message) {
        *ret_reason = "The message cannot be decoded.";
        return -EBADMSG;
    }
    *ret = message;
    return 0;
}

uint8_t *pack(const ProtobufCMessage *message, size_t room, size_t *ret_size) {
    size_t size = encoded_size(message);
    uint8_t *data = xmalloc(room + size);

    encode_into(message, data + room, size);
    *ret_size = size;
    return data;
}
