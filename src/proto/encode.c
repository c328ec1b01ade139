#include "proto/encode.h"

#include <endian.h>

#include "base/check.h"
#include "base/varint.h"
#include "proto/wire.h"

enum {
    MASK_FIELDS = 64,
    MANY_FIELDS = 12, /* from this many fields on, skipping unset oneof fields saves time */
    CACHED_TYPES = 64,
};

/* All steps of encoding a message are inlined into two functions: one that counts the bytes, and
 * one that writes them. A function call would take longer than encoding most fields. */
#define STEP __attribute__((always_inline)) static inline

/* The output grows backwards: it is the `size` bytes before `end`. Without `writes`, the bytes are
 * only counted. */
struct output {
    bool writes;
    uint8_t *end;
    size_t size;
};

STEP void prepend(struct output *output, const void *data, size_t size) {
    output->size += size;
    if (output->writes && size > 0)
        memcpy(output->end - output->size, data, size);
}

STEP void prepend_varint(struct output *output, uint64_t number) {
    output->size += varint_size(number);
    if (output->writes)
        varint_put(output->end - output->size, number);
}

STEP bool is_default(ProtobufCType type, const void *value) {
    if (type == PROTOBUF_C_TYPE_STRING)
        return !*(char *const *)value || !**(char *const *)value;
    if (type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *)value)->len == 0;
    return size_in_memory(type) == sizeof(uint32_t) ? *(const uint32_t *)value == 0
                                                    : *(const uint64_t *)value == 0;
}

/* Both return the new size of the output. */
static size_t count_message(size_t size, const ProtobufCMessage *message);
static size_t write_message(uint8_t *end, size_t size, const ProtobufCMessage *message);

STEP void prepend_nested(struct output *output, const ProtobufCMessage *message) {
    if (message)
        output->size = output->writes ? write_message(output->end, output->size, message)
                                      : count_message(output->size, message);
}

STEP void prepend_value(struct output *output, ProtobufCType type, const void *value) {
    const ProtobufCBinaryData *bytes = value;
    size_t before = output->size;

    switch (type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        prepend_varint(output, *(const uint64_t *)value);
        return;
    case PROTOBUF_C_TYPE_UINT32:
        prepend_varint(output, *(const uint32_t *)value);
        return;
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_INT32:
        prepend_varint(output, (uint64_t)(int64_t)(*(const int32_t *)value));
        return;
    case PROTOBUF_C_TYPE_BOOL:
        prepend_varint(output, *(const protobuf_c_boolean *)value != 0);
        return;
    case PROTOBUF_C_TYPE_FIXED64:
        prepend(output, &(uint64_t){htole64(*(const uint64_t *)value)}, sizeof(uint64_t));
        return;
    case PROTOBUF_C_TYPE_BYTES:
        prepend(output, bytes->data, bytes->len);
        break;
    case PROTOBUF_C_TYPE_STRING:
        if (*(char *const *)value)
            prepend(output, *(char *const *)value, strlen(*(char *const *)value));
        break;
    default:
        check(type == PROTOBUF_C_TYPE_MESSAGE);
        prepend_nested(output, *(ProtobufCMessage *const *)value);
    }
    prepend_varint(output, output->size - before);
}

STEP void prepend_field(struct output *output, const ProtobufCFieldDescriptor *field,
                        const void *value) {
    prepend_value(output, field->type, value);
    prepend_varint(output, (uint64_t)field->id << 3 | wire_type_of(field->type));
}

STEP void prepend_repeated(struct output *output, const ProtobufCFieldDescriptor *field,
                           const char *values, size_t count) {
    size_t step = size_in_memory(field->type), before = output->size;

    if (!(field->flags & PROTOBUF_C_FIELD_FLAG_PACKED)) {
        while (count-- > 0)
            prepend_field(output, field, values + count * step);
    } else {
        while (count-- > 0)
            prepend_value(output, field->type, values + count * step);
        prepend_varint(output, output->size - before);
        prepend_varint(output, (uint64_t)field->id << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    }
}

STEP bool is_set(const ProtobufCFieldDescriptor *field, const char *base) {
    if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF))
        return !is_default(field->type, base + field->offset);
    return *(const uint32_t *)(base + field->quantifier_offset) == field->id &&
           (field->type != PROTOBUF_C_TYPE_MESSAGE || *(void *const *)(base + field->offset));
}

STEP void prepend_if_set(struct output *output, const ProtobufCFieldDescriptor *field,
                         const char *base) {
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        size_t count = *(const size_t *)(base + field->quantifier_offset);

        if (count > 0)
            prepend_repeated(output, field, *(char *const *)(base + field->offset), count);
    } else if (is_set(field, base)) {
        prepend_field(output, field, base + field->offset);
    }
}

/* The first oneof of a message type. */
struct oneof {
    const ProtobufCMessageDescriptor *type;
    unsigned case_offset; /* 0: the type has none */
    uint64_t others;      /* a bit for each field that is not in the oneof */
};

static struct oneof find_oneof(const ProtobufCMessageDescriptor *type) {
    struct oneof oneof = {.type = type};

    for (size_t i = 0; i < type->n_fields && i < MASK_FIELDS; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        bool in_oneof = field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;

        if (in_oneof && oneof.case_offset == 0)
            oneof.case_offset = field->quantifier_offset;
        if (!in_oneof || field->quantifier_offset != oneof.case_offset)
            oneof.others |= UINT64_C(1) << i;
    }
    return oneof;
}

/* Returns a bit mask that says which of the first MASK_FIELDS fields may be set. The oneof of a
 * request has dozens of bodies. Examining each would take longer than encoding the one that is set.
 */
STEP uint64_t possible_fields(const ProtobufCMessage *message) {
    static _Thread_local struct oneof cache[CACHED_TYPES];
    const ProtobufCMessageDescriptor *type = message->descriptor;
    struct oneof *oneof = &cache[(uintptr_t)type / sizeof *type % CACHED_TYPES];
    const ProtobufCFieldDescriptor *body;

    if (oneof->type != type)
        *oneof = find_oneof(type);
    if (oneof->case_offset == 0)
        return oneof->others;
    body = wire_find_field(type, *(const uint32_t *)((const char *)message + oneof->case_offset));
    if (!body || body - type->fields >= MASK_FIELDS)
        return oneof->others;
    return oneof->others | UINT64_C(1) << (body - type->fields);
}

STEP void prepend_message(struct output *output, const ProtobufCMessage *message) {
    const ProtobufCFieldDescriptor *fields = message->descriptor->fields;
    size_t count = message->descriptor->n_fields, masked = count < MANY_FIELDS ? 0 : MASK_FIELDS;

    for (size_t i = message->n_unknown_fields; i-- > 0;) {
        const ProtobufCMessageUnknownField *unknown = &message->unknown_fields[i];

        prepend(output, unknown->data, unknown->len);
        prepend_varint(output, (uint64_t)unknown->tag << 3 | unknown->wire_type);
    }
    for (size_t i = count; i-- > masked;)
        prepend_if_set(output, &fields[i], (const char *)message);
    if (masked == 0)
        return;
    for (uint64_t left = possible_fields(message); left != 0;) {
        int last = 63 - __builtin_clzll(left);

        left ^= UINT64_C(1) << last;
        prepend_if_set(output, &fields[last], (const char *)message);
    }
}

static size_t count_message(size_t size, const ProtobufCMessage *message) {
    struct output output = {.size = size};

    prepend_message(&output, message);
    return output.size;
}

static size_t write_message(uint8_t *end, size_t size, const ProtobufCMessage *message) {
    struct output output = {.writes = true, .end = end, .size = size};

    prepend_message(&output, message);
    return output.size;
}

size_t encoded_size(const ProtobufCMessage *message) {
    return count_message(0, message);
}

void encode_into(const ProtobufCMessage *message, uint8_t *to, size_t size) {
    check(write_message(to + size, 0, message) == size);
}
