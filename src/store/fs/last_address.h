/*
 * last_address: the file `peer-address` of a data directory. It has the peer address that the node
 * was configured with at its last successful start. raftkv-etcd reads that, because etcd's users
 * may leave the address out at a restart. If MemberUpdate has moved the member since that setting
 * last changed, the file also has the new address.
 */
#pragma once

#include "base/limits.h"

#define LAST_ADDRESS_FILE "peer-address"

/* Reads the configured address. `ret` is empty if none is recorded, or the file cannot be read. */
void last_address_read(const char *directory, char ret[static ADDRESS_MAX + 1]);
/* Returns the address that a node with the address `configured` has to advertise. */
void last_address_resolve(const char *directory, const char *configured,
                          char ret[static ADDRESS_MAX + 1]);
/* Records the configured address, unless it is unchanged. The caller must hold the directory's
 * lock. Returns 0 or a negative errno. */
[[nodiscard]] int last_address_write(const char *directory, const char *address);
/* Returns the file's text for a member that has moved. The caller frees it. */
char *last_address_format_move(const char *configured, const char *moved);
