/* Wraps bytes, without copying them, for a message that is only read. */
#pragma once

#include <protobuf-c/protobuf-c.h>
#include <string.h>

#include "base/without_const.h"

static inline ProtobufCBinaryData bytes_field(const void *data, size_t size) {
    return (ProtobufCBinaryData){.data = without_const(data), .len = size};
}

static inline ProtobufCBinaryData bytes_field_of(const char *text) {
    return bytes_field(text, strlen(text));
}
