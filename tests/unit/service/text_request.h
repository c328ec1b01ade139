/* Builds requests from text. The caller frees each result like an unpacked message. */
#pragma once

#include "proto/unpack.h"

void *new_message(const ProtobufCMessageDescriptor *type);
/* Sets one field from a word such as "lease=7" or "range.prefix=a/". For a repeated field, it
 * appends an element, or with ":" uses the last element. */
void set_field(ProtobufCMessage *message, const char *word);
/* Builds a request from text such as "put key=a value=b". */
Raftkv__V1__Request *make_request(const char *text);
