/* Deep copies of messages. */
#pragma once

#include "base/check.h"
#include "base/memory.h"
#include "proto/unpack.h"

/* Free the copy with protobuf_c_message_free_unpacked(). It is encoded and decoded, so avoid this
 * on hot paths. */
static inline void *message_copy(const ProtobufCMessage *message) {
    size_t size;
    uint8_t *data = pack(message, 0, &size);
    ProtobufCMessage *copy = protobuf_c_message_unpack(message->descriptor, NULL, size, data);

    free(data);
    check(copy);
    return copy;
}
