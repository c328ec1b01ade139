/* Builds requests from text. The caller frees each result like an unpacked message. */
#pragma once

#include "proto/unpack.h"

void *new_message(const ProtobufCMessageDescriptor *type);
/* "lease=7", "range.prefix=a/": sets one field. A repeated one gets one more element; with ":" it
 * is the last one. */
void set_field(ProtobufCMessage *message, const char *word);
/* Builds a request from text such as "put key=a value=b". */
Raftkv__V1__Request *make_request(const char *text);
