/* Deep copies of messages, including their unknown fields. */
#pragma once

#include "base/arena.h"
#include "proto/unpack.h"

/* Both allocate from the arena, or from the heap if it is NULL. */
void *message_copy_into(struct arena *arena, const ProtobufCMessage *message);
ProtobufCBinaryData bytes_copy_into(struct arena *arena, ProtobufCBinaryData bytes);

/* Free the copy with protobuf_c_message_free_unpacked(). */
static inline void *message_copy(const ProtobufCMessage *message) {
    return message_copy_into(NULL, message);
}
