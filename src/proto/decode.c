#include "proto/decode.h"

#include <endian.h>

#include "base/varint.h"
#include "base/without_const.h"
#include "proto/wire.h"

struct decoder {
    struct decode_memory memory;
    size_t fields_left, repeated_max;
    unsigned levels_left;
};

/* The encoded value of a field. The wire type determines which member is used. */
struct value {
    uint64_t number;
    struct bytes bytes;
};

/* ---- reading ---- */

/* Nearly all tags, and most numbers and lengths, have one byte. */
static inline bool take_number(struct bytes *rest, size_t size_max, uint64_t *ret) {
    if (rest->size == 0 || rest->data[0] >= 0x80)
        return varint_take_within(rest, size_max, ret);
    *ret = rest->data[0];
    *rest = (struct bytes){rest->data + 1, rest->size - 1};
    return true;
}

static bool take_value(struct bytes *rest, unsigned wire_type, struct value *ret) {
    if (wire_type == PROTOBUF_C_WIRE_TYPE_VARINT)
        return take_number(rest, VARINT_SIZE_MAX, &ret->number);
    if (wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
        return take_number(rest, 4, &ret->number) &&
               wire_take_bytes(rest, ret->number, &ret->bytes);
    if (wire_type != PROTOBUF_C_WIRE_TYPE_64BIT ||
        !wire_take_bytes(rest, sizeof ret->number, &ret->bytes))
        return false;
    memcpy(&ret->number, ret->bytes.data, sizeof ret->number);
    ret->number = le64toh(ret->number);
    return true;
}

/* ---- storing ---- */

static void *allocate(const struct decoder *decoder, size_t size) {
    return decoder->memory.arena ? arena_take(decoder->memory.arena, size) : xmalloc(size);
}

static bool store_text(const struct decoder *decoder, struct bytes text, char **ret) {
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == 0 || text.data[i] >= 0x80)
            return false;
    *ret = allocate(decoder, text.size + 1);
    if (text.size > 0)
        memcpy(*ret, text.data, text.size);
    (*ret)[text.size] = '\0';
    return true;
}

static void store_bytes(const struct decoder *decoder, struct bytes bytes,
                        ProtobufCBinaryData *ret) {
    *ret = (ProtobufCBinaryData){.len = bytes.size};
    if (bytes.size > 0)
        ret->data = decoder->memory.borrows
                        ? without_const(bytes.data)
                        : memcpy(allocate(decoder, bytes.size), bytes.data, bytes.size);
}

static ProtobufCMessage *decode_message(struct decoder *decoder,
                                        const ProtobufCMessageDescriptor *type, struct bytes rest);

__attribute__((always_inline)) static inline bool store(struct decoder *decoder,
                                                        const ProtobufCFieldDescriptor *field,
                                                        const struct value *value, void *place) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        *(uint64_t *)place = value->number;
        return true;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_ENUM:
        *(uint32_t *)place = (uint32_t)value->number;
        return true;
    case PROTOBUF_C_TYPE_BOOL: /* encoders omit false */
        *(protobuf_c_boolean *)place = true;
        return value->number == 1;
    case PROTOBUF_C_TYPE_STRING:
        return store_text(decoder, value->bytes, place);
    case PROTOBUF_C_TYPE_BYTES:
        store_bytes(decoder, value->bytes, place);
        return true;
    case PROTOBUF_C_TYPE_MESSAGE:
        *(ProtobufCMessage **)place = decode_message(decoder, field->descriptor, value->bytes);
        return *(ProtobufCMessage **)place;
    default:
        return false;
    }
}

/* Appends a message to a repeated field. The array grows when its count is 0 or a power of two. */
static bool append(struct decoder *decoder, const ProtobufCFieldDescriptor *field,
                   const struct value *value, void ***array, size_t *count) {
    if (field->type != PROTOBUF_C_TYPE_MESSAGE || *count == decoder->repeated_max)
        return false;
    if ((*count & (*count - 1)) == 0) {
        void **larger = allocate(decoder, (2 * *count + 1) * sizeof *larger);

        if (*count > 0)
            memcpy(larger, *array, *count * sizeof *larger);
        if (!decoder->memory.arena)
            free(*array);
        *array = larger;
    }
    if (!store(decoder, field, value, &(*array)[*count]))
        return false;
    ++*count;
    return true;
}

/* ---- messages ---- */

/* `seen` has one bit for each field. After a failure, the message can still be freed. */
static bool decode_field(struct decoder *decoder, ProtobufCMessage *message, struct bytes *rest,
                         uint64_t *seen) {
    const ProtobufCFieldDescriptor *field;
    struct value value = {0};
    void *place, *quantifier;
    uint64_t tag, bit;

    if (decoder->fields_left-- == 0 || !take_number(rest, 2, &tag))
        return false;
    field = wire_find_field(message->descriptor, tag >> 3);
    if (!field || (tag & 7) != wire_type_of(field->type) || !take_value(rest, tag & 7, &value))
        return false;
    place = (char *)message + field->offset;
    quantifier = (char *)message + field->quantifier_offset;
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return append(decoder, field, &value, place, quantifier);
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        if (*(uint32_t *)quantifier != 0 || !store(decoder, field, &value, place))
            return false;
        *(uint32_t *)quantifier = field->id;
        return true;
    }
    bit = UINT64_C(1) << (field->id % 64);
    if (*seen & bit)
        return false;
    *seen |= bit;
    return store(decoder, field, &value, place);
}

static ProtobufCMessage *decode_message(struct decoder *decoder,
                                        const ProtobufCMessageDescriptor *type, struct bytes rest) {
    ProtobufCMessage *message;
    uint64_t seen = 0;
    bool plain = true;

    if (decoder->levels_left == 0)
        return NULL;
    message = allocate(decoder, type->sizeof_message);
    protobuf_c_message_init(type, message);
    decoder->levels_left--;
    while (plain && rest.size > 0)
        plain = decode_field(decoder, message, &rest, &seen);
    decoder->levels_left++;
    if (!plain && !decoder->memory.arena)
        protobuf_c_message_free_unpacked(message, NULL);
    return plain ? message : NULL;
}

ProtobufCMessage *decode_plain(const ProtobufCMessageDescriptor *type, struct bytes bytes,
                               struct decode_memory memory, size_t fields_max, size_t repeated_max,
                               unsigned depth_max) {
    return decode_message(&(struct decoder){memory, fields_max, repeated_max, depth_max}, type,
                          bytes);
}

static void *take_from_arena(void *arena, size_t size) {
    return arena_take(arena, size);
}

static void leave_in_arena(void *, void *) {
}

ProtobufCMessage *decode_any(const ProtobufCMessageDescriptor *type, struct bytes bytes,
                             struct decode_memory memory) {
    ProtobufCAllocator allocator = {take_from_arena, leave_in_arena, memory.arena};

    return protobuf_c_message_unpack(type, memory.arena ? &allocator : NULL, bytes.size,
                                     bytes.data);
}
