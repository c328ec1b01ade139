/* Helpers for shared records: the parts of the state that are not keys, such as leases and users.
 * Private to src/kv. */
#pragma once

#include "backup/format/shared_name.h"
#include "kv/core/range.h"
#include "store/state/state.h"

/* Deletes the lease's shared records of this kind. Appends their names to `names`, unless that is
 * NULL. Use shared_next_name() to iterate over them. */
[[nodiscard]] int shared_take(struct state *state, enum shared_kind kind, uint64_t lease,
                              struct buffer *names);
void shared_add_name(struct buffer *names, struct bytes name);
bool shared_next_name(struct bytes *names, struct bytes *ret);

[[nodiscard]] int shared_put_message(struct state *state, struct bytes name,
                                     const ProtobufCMessage *message);

/* These write and read a record that holds a single number. */
[[nodiscard]] int shared_put_number(struct state *state, struct bytes name, uint64_t number);
[[nodiscard]] int shared_get_number(struct state *state, struct bytes name, uint64_t *ret);
