/* Building and copying messages, and converting the keys and ranges that all services use. */
#pragma once

#include <sys/param.h>

#include "proto/bytes.h"
#include "proto/copy.h"
#include "proto/etcd/messages.h"
#include "proto/unpack.h"

/* A new, empty message: ETCD_NEW(arena, key_value), NATIVE_NEW(arena, put_request). */
#define ETCD_NEW(arena, type) etcd_message_new(arena, &etcd__##type##__descriptor)
#define NATIVE_NEW(arena, type) etcd_message_new(arena, &raftkv__v1__##type##__descriptor)
void *etcd_message_new(struct arena *arena, const ProtobufCMessageDescriptor *type);
/* Allocates the elements of a repeated message field. */
void *etcd_pointers(struct arena *arena, size_t count);

/* About how much memory a copy takes, if the message holds this many KeyValues. */
size_t etcd_copy_size(const ProtobufCMessage *message, size_t items);

/* The results of the following functions point to the bytes of their arguments. */

/* Converts an item to etcd's message. Returns NULL for NULL. */
Etcd__KeyValue *etcd_item(struct arena *arena, const Raftkv__V1__KeyValue *item);
Etcd__KeyValue **etcd_items(struct arena *arena, Raftkv__V1__KeyValue *const *items, size_t count);

[[nodiscard]] int etcd_compare_keys(ProtobufCBinaryData a, ProtobufCBinaryData b);
/* Whether a request's key and range_end name one valid key. */
bool etcd_is_single_key(ProtobufCBinaryData key, ProtobufCBinaryData end);
/* Whether a request's key and range_end select only keys before `other`. */
bool etcd_ends_before(ProtobufCBinaryData key, ProtobufCBinaryData end, ProtobufCBinaryData other);
/* Converts any key and range_end to a valid native range with the same keys. */
Raftkv__V1__KeyRange *etcd_range(struct arena *arena, ProtobufCBinaryData key,
                                 ProtobufCBinaryData end);
