/* Puts and deletes of single keys, in the state's open transaction. Private to src/kv. */
#pragma once

#include "kv/lease/lease.h"
#include "kv/mvcc/recorder.h"
#include "kv/core/range.h"
#include "kv/core/writer.h"
#include "store/state/state.h"

/* Puts a key. With a lease, it can fail like lease_read_for() and lease_move_key(). */
[[nodiscard]] int write_put(const struct writer *writer, struct bytes key, struct bytes value,
                            uint64_t lease, bool *ret_existed);
[[nodiscard]] int write_delete(const struct writer *writer, struct bytes key, bool *ret_existed);
/* Adds the delete of a key to the history. */
void write_record_delete(const struct writer *writer, struct bytes key,
                         const struct state_record *old, uint64_t ended_lease);
/* Ends a lease and deletes its keys. Fails as lease_read_for() does, or with
 * ERROR_PERMISSION_DENIED if the user may not write all of those keys. */
[[nodiscard]] int write_end_lease(const struct writer *writer, uint64_t lease,
                                  uint64_t *ret_deleted);
