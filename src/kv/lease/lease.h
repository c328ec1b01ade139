/* Leases and their lists of keys, in shared records. Private to src/kv. */
#pragma once

#include "kv/core/shared.h"
#include "kv/core/writer.h"
#include "proto/unpack.h"

/* Reads a lease's record. Returns ERROR_NOT_FOUND if the lease does not exist. */
[[nodiscard]] int lease_read(struct state *state, uint64_t lease, Raftkv__V1__StoredLease *ret);
/* Like lease_read(), but returns KV_FOREIGN_LEASE if the lease belongs to another user. `user` is
 * as in Command.user; user 0 may use all leases. */
[[nodiscard]] int lease_read_for(struct state *state, uint64_t user, uint64_t lease,
                                 Raftkv__V1__StoredLease *ret);
[[nodiscard]] int lease_write(struct state *state, uint64_t lease,
                              const Raftkv__V1__StoredLease *stored);

/* Like lease_read(), but the lease counts as existing only if it was granted at the revision
 * `granted`. If `granted` is 0, any revision matches. */
[[nodiscard]] int lease_read_granted(struct state *state, uint64_t lease, uint64_t granted,
                                     Raftkv__V1__StoredLease *ret);
/* Checks the limit that applies before protocol 5: returns KV_LIMIT_LEASE_KEYS if the lease has
 * more than LEASE_KEYS_MAX keys. */
[[nodiscard]] int lease_check_old_limit(struct state *state, uint64_t lease);

/* Creates a lease. Sets *ret_lease to its ID, or to 0 if the ID equals `revision`. Returns
 * ERROR_BUSY if there are already LEASES_MAX leases, and ERROR_ALREADY_EXISTS if the ID that the
 * client has chosen is in use. */
[[nodiscard]] int lease_grant(struct state *state, uint64_t user, uint64_t revision,
                              const Raftkv__V1__GrantLeaseCommand *grant, uint64_t *ret_lease);
/* Removes an existing lease, and the answers of its session. The caller has removed its keys and
 * its list of keys. */
[[nodiscard]] int lease_remove(struct state *state, uint64_t lease);

/*
 * Moves a key from the lease `from` to the lease `to`. The two may be equal, and 0 means no lease.
 * `bytes` is the size of the key and its new value. Returns ERROR_NOT_FOUND if the new lease does
 * not exist, or a kv_limit if it would have too many keys or bytes. The caller then undoes the
 * write.
 */
[[nodiscard]] int lease_move_key(const struct writer *writer, struct bytes key, uint64_t from,
                                 uint64_t to, uint64_t bytes);

/* The state for detaching many deleted keys from their leases. Call lease_drop_key() for each key,
 * with its size. A lease's record is updated only once for consecutive keys of that lease, so call
 * lease_drop_end() to write the last update. */
struct lease_dropping {
    uint64_t lease, keys, bytes; /* not yet subtracted from the lease */
};
[[nodiscard]] int lease_drop_key(const struct writer *writer, struct lease_dropping *dropping,
                                 uint64_t lease, struct bytes key, uint64_t bytes);
[[nodiscard]] int lease_drop_end(const struct writer *writer, struct lease_dropping *dropping);

/* Stores the lease clock and the leases' expiry times from a checkpoint. Returns ERROR_INTERNAL if
 * the command's lists differ in length. */
[[nodiscard]] int lease_checkpoint_apply(struct state *state,
                                         const Raftkv__V1__LeaseCheckpointCommand *command);
