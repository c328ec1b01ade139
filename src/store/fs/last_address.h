/*
 * last_address: the peer address of the node's last successful start, in the file `peer-address` of
 * its data directory. raftkv-etcd reads it, because etcd's users may leave the address out at a
 * restart.
 */
#pragma once

#include "base/limits.h"

/* Empty if none is recorded, or the file cannot be read. */
void last_address_read(const char *directory, char ret[static ADDRESS_MAX + 1]);
/* Writes only if the address has changed. Needs the directory's lock. Negative errno. */
int last_address_write(const char *directory, const char *address);
