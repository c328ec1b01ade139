/*
 * json: protobuf's JSON mapping, driven by descriptors. It covers proto3 without maps and floating
 * point. Functions that can fail return 0, or ERROR_INVALID_ARGUMENT or ERROR_TOO_LARGE with a
 * failure.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/error.h"
#include "base/memory.h"

/* Zero-initialised before the first object. */
struct json_scanner {
    size_t position, values;
    unsigned depth;
    bool in_string, escaped;
};

/*
 * Finds the end of the object at the front of `input`, and enforces the limits before any memory is
 * spent on it. Consumes white space and a complete object. If *ret is empty, the object is
 * incomplete: append further bytes to the remaining input, and call again.
 */
[[nodiscard]] int json_scan(struct json_scanner *scanner, struct bytes *input, struct bytes *ret,
                            struct failure *failure);
/* Decodes an object from json_scan() into the arena. Unknown members are skipped. */
[[nodiscard]] int json_to_message(const ProtobufCMessageDescriptor *type, struct bytes text,
                                  struct arena *arena, ProtobufCMessage **ret,
                                  struct failure *failure);

/* Zero-initialised before the first piece. */
struct json_writer {
    bool begun, has_members;
    const ProtobufCFieldDescriptor *open_array;
};

void json_put_message(struct buffer *to, const ProtobufCMessage *message);
/* Encodes a piece for rpc_send_piece(). */
void json_put_piece(struct buffer *to, struct json_writer *writer, const ProtobufCMessage *piece,
                    bool last);
/* Write the JSON for rpc_enter_field() and rpc_leave_field(). */
void json_enter_field(struct buffer *to, struct json_writer *writer,
                      const ProtobufCFieldDescriptor *field);
void json_leave_field(struct buffer *to, struct json_writer *writer,
                      const ProtobufCFieldDescriptor *field);
/* Bytes that are not UTF-8 become U+FFFD. */
void json_put_string(struct buffer *to, const char *text);
void json_put_number(struct buffer *to, uint64_t number);
