/* hash: the steps of state_hash(). Begin, then add each key, and then each shared record. */
#pragma once

#include "store/state/state.h"

uint64_t state_hash_begin(uint64_t applied_index);
uint64_t state_hash_add(uint64_t hash, const uint8_t *key, size_t key_size,
                        const struct state_record *record);
uint64_t state_hash_add_shared(uint64_t hash, struct bytes name, struct bytes data);
