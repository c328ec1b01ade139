/*
 * keys: wrappers around the state's functions for keys (src/store/state/state.h). They hide the
 * keys that a range delete has deleted but not yet removed, and maintain its markers
 * (src/kv/mvcc/deletes.h). Private to src/kv, which writes keys only through them.
 */
#pragma once

#include "store/state/history.h"

[[nodiscard]] int keys_get_header(struct state *state, const void *key, size_t key_size,
                                  struct state_record *ret);

/* Scans the current revision. Skips the keys that are hidden by a range delete whose revision is
 * below `deletes_before`. */
[[nodiscard]] int keys_scan(struct state *state, const struct state_scan *scan,
                            uint64_t deletes_before, state_visit visit, void *data);

/* Puts a key. If a range delete hides an old record of the key, the caller must remove that record
 * first. */
[[nodiscard]] int keys_put(struct state *state, const void *key, size_t key_size,
                           const struct state_record *record);
/* Deletes an existing key as of `revision`. `modify_revision` is that of the key's current
 * record. */
[[nodiscard]] int keys_delete(struct state *state, struct bytes key, uint64_t modify_revision,
                              uint64_t revision);
