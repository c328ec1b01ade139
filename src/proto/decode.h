/* Decodes bytes into protobuf-c's structures. protobuf-c visits every field of the schema for each
 * message, and Request has dozens of fields. Nearly all messages are plain (see decode_plain()),
 * and for those a faster decoder visits only the fields that are present. */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/memory.h"

/* Where the decoded message is allocated. */
struct decode_memory {
    struct arena *arena; /* NULL: the heap; free with protobuf_c_message_free_unpacked() */
    bool borrows;        /* with an arena: bytes fields point into the input */
};

/* Decodes a plain message, and returns NULL for any other input, which may be untrusted. A message
 * is plain if it is well formed, is within the limits, has only ASCII strings, and has no unknown,
 * duplicate or packed fields. */
ProtobufCMessage *decode_plain(const ProtobufCMessageDescriptor *type, struct bytes bytes,
                               struct decode_memory memory, size_t fields_max, size_t repeated_max,
                               unsigned depth_max);

/* Decodes any message with protobuf-c, which enforces no limits. Returns NULL if it is
 * malformed. */
ProtobufCMessage *decode_any(const ProtobufCMessageDescriptor *type, struct bytes bytes,
                             struct decode_memory memory);
