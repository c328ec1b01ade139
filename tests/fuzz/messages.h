/* For targets that make native messages from another format. */
#pragma once

#include "fuzz.h"
#include "proto/unpack.h"

/* The message must be complete, and a node must be able to decode it. */
static inline void fuzz_check_message(const ProtobufCMessage *message) {
    size_t size;
    _cleanup_free_ uint8_t *data = pack(message, 0, &size);
    ProtobufCMessage *again;
    const char *reason;

    check(protobuf_c_message_check(message));
    check(unpack(message->descriptor, data, size, &unpack_client_limits, &again, &reason) == 0);
    protobuf_c_message_free_unpacked(again, NULL);
}
