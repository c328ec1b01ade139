/*
 * last_address: the peer address of the node's last successful start, in the file `peer-address` of
 * its data directory. raftkv-etcd reads it, because etcd's users may leave the address out at a
 * restart.
 */
#pragma once

#include "base/limits.h"

/* Reads the address. `ret` is empty if no address is recorded, or the file cannot be read. */
void last_address_read(const char *directory, char ret[static ADDRESS_MAX + 1]);
/* Records the address, unless it is unchanged. The caller must hold the directory's lock. Returns 0
 * or a negative errno. */
[[nodiscard]] int last_address_write(const char *directory, const char *address);
