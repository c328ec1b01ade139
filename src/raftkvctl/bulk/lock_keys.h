/* Recognises the keys of locks and elections, which only their clients may create and delete. */
#pragma once

#include "proto/bytes.h"
#include "proto/unpack.h"

/* Whether it is the turn to restart or reboot, the only lock that may have no lease. */
bool is_turn_key(struct bytes key);
/* Whether the key belongs to a client that holds a lock or waits for it. `item` may be NULL. */
bool is_key_of_lock(const Raftkv__V1__KeyValue *item);
