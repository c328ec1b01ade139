/*
 * decode: from bytes to protobuf-c's structures. protobuf-c looks at every field of the schema for
 * each message, and a request has forty. So plain messages, which nearly all are, have a decoder
 * here whose work goes by the fields that are there.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/memory.h"

/* Where the parts of a message go. */
struct decode_memory {
    struct arena *arena; /* NULL: the heap, for protobuf_c_message_free_unpacked() */
    bool borrows;        /* with an arena: fields of bytes point into what was decoded */
};

/*
 * Takes any bytes. NULL unless they are a plain message: well formed, with known fields only, none
 * given twice or packed, texts in ASCII, and at most so many fields in all and levels.
 */
ProtobufCMessage *decode_plain(const ProtobufCMessageDescriptor *type, struct bytes bytes,
                               struct decode_memory memory, size_t fields_max, unsigned depth_max);

/* Any message, by protobuf-c, which has no limits. NULL: it is malformed. */
ProtobufCMessage *decode_any(const ProtobufCMessageDescriptor *type, struct bytes bytes,
                             struct decode_memory memory);
