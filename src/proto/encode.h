/*
 * encode: converts protobuf-c's structures to bytes, with the same result as protobuf-c, but
 * faster. protobuf-c makes several calls for each absent field. It also has to move a nested
 * message, once for each level, when the length prefix turns out to need a second byte. This
 * encoder writes backwards instead, so it knows each length before it writes the prefix.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>

size_t encoded_size(const ProtobufCMessage *message);

/* `size` must be encoded_size(message). */
void encode_into(const ProtobufCMessage *message, uint8_t *to, size_t size);
