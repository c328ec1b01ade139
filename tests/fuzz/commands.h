/* A reference decoder, with which command_decode() is compared. */
#pragma once

#include "proto/unpack.h"

/* Decodes with protobuf-c alone. NULL if the bytes are malformed or nested too deeply. */
static inline Raftkv__V1__Command *reference_decode(const uint8_t *data, size_t size) {
    const struct unpack_limits limits = {SIZE_MAX, SIZE_MAX, SIZE_MAX, unpack_peer_limits.depth};
    ProtobufCMessage *valid;
    const char *reason;

    if (unpack(&raftkv__v1__command__descriptor, data, size, &limits, &valid, &reason) < 0)
        return NULL;
    protobuf_c_message_free_unpacked(valid, NULL);
    return raftkv__v1__command__unpack(NULL, size, data);
}
