/* etcd's notation for the keys of a permission. */
#pragma once

#include "base/memory.h"
#include "proto/unpack.h"

/*
 * Converts etcd's key and range end. An empty `end` means the key alone, and a zero byte means no
 * end. Prefers a prefix, which raftkvctl can show and set. The result points into `key`, `end`, and
 * `memory`, which has key.size + 1 bytes. Returns false if the range is empty.
 */
bool range_from_etcd(struct bytes key, struct bytes end, uint8_t *memory,
                     Raftkv__V1__KeyRange *ret);
