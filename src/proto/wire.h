/* Helpers for reading and writing the protobuf wire format. */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/memory.h"
#include "base/varint.h"

static inline bool wire_take_bytes(struct bytes *rest, uint64_t size, struct bytes *ret) {
    if (size > rest->size)
        return false;
    *ret = (struct bytes){rest->data, size};
    *rest = (struct bytes){rest->data + size, rest->size - size};
    return true;
}

/* wire_put_number() writes a varint field, or nothing if `number` is 0. wire_put_size() writes the
 * tag and length of a length-prefixed field. `field` must be below 16. Both return the position
 * after the written bytes. */
static inline uint8_t *wire_put_number(uint8_t *to, unsigned field, uint64_t number) {
    if (number == 0)
        return to;
    *to++ = (uint8_t)(field << 3 | PROTOBUF_C_WIRE_TYPE_VARINT);
    return varint_put(to, number);
}

static inline uint8_t *wire_put_size(uint8_t *to, unsigned field, size_t size) {
    *to++ = (uint8_t)(field << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    return varint_put(to, size);
}

static inline unsigned wire_type_of(ProtobufCType type) {
    switch (type) {
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
        return PROTOBUF_C_WIRE_TYPE_32BIT;
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return PROTOBUF_C_WIRE_TYPE_64BIT;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
    case PROTOBUF_C_TYPE_MESSAGE:
        return PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
    default:
        return PROTOBUF_C_WIRE_TYPE_VARINT;
    }
}

/* The size of one value in protobuf-c's structures. Handles only the types in raftkv's schemas. */
static inline size_t size_in_memory(ProtobufCType type) {
    switch (type) {
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
        return sizeof(uint32_t);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    default:
        return sizeof(uint64_t);
    }
}

/* Returns NULL if the schema has no such field. */
static inline const ProtobufCFieldDescriptor *
wire_find_field(const ProtobufCMessageDescriptor *type, uint64_t id) {
    /* If the field numbers up to `id` have no gap, the number gives the index. */
    if (id - 1 < type->n_fields && type->fields[id - 1].id == id)
        return &type->fields[id - 1];
    for (unsigned i = 0; i < type->n_field_ranges; i++) {
        const ProtobufCIntRange *range = &type->field_ranges[i];
        uint64_t start = (uint64_t)range->start_value;

        if (id >= start && id - start < range[1].orig_index - range->orig_index)
            return &type->fields[range->orig_index + (id - start)];
    }
    return NULL;
}
