/* etcd's notation for the keys of a permission. */
#pragma once

#include "base/memory.h"
#include "proto/unpack.h"

/*
 * Converts etcd's key and range end to a KeyRange. An empty `end` means the key alone, and a zero
 * byte means no end. The range is expressed as a prefix if possible, because raftkvctl can show and
 * set prefixes. `memory` must have key.size + 1 bytes. The result points into `key`, `end` and
 * `memory`. Returns false if the range is empty.
 */
bool range_from_etcd(struct bytes key, struct bytes end, uint8_t *memory,
                     Raftkv__V1__KeyRange *ret);
