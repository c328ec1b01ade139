/* Decodes the shared record in which backups and archives store a lease. */
#pragma once

#include "base/memory.h"
#include "proto/unpack.h"

/* Decodes a lease from its shared record. Returns false if `name` or `data` is invalid. */
bool lease_decode(struct bytes name, struct bytes data, Raftkv__V1__StoredLease *ret);
