/* Converts between plain bytes and protobuf-c's bytes fields, without copying the data. A message
 * that is given such a field may only be read. */
#pragma once

#include <protobuf-c/protobuf-c.h>
#include <string.h>

#include "base/memory.h"
#include "base/without_const.h"

static inline struct bytes bytes_in(ProtobufCBinaryData field) {
    return (struct bytes){field.data, field.len};
}

static inline ProtobufCBinaryData bytes_field(const void *data, size_t size) {
    return (ProtobufCBinaryData){.data = without_const(data), .len = size};
}

static inline ProtobufCBinaryData bytes_field_of(const char *text) {
    return bytes_field(text, strlen(text));
}

/* Whether this is etcd's end of a range that has no upper bound. */
static inline bool is_unbounded(ProtobufCBinaryData end) {
    return end.len == 1 && end.data[0] == 0;
}
