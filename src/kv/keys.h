/*
 * keys: the users' keys, as they are for everyone who reads and writes. The functions are those of
 * the state (src/store/state/state.h) without the keys that a range delete has deleted and not yet
 * removed (src/kv/deletes.h); with no such delete under way they only pass calls on. Of the kv room
 * only, which reads and writes users' keys in no other way.
 */
#pragma once

#include "store/state/history.h"

int keys_get_header(struct state *state, const void *key, size_t key_size,
                    struct state_record *ret);

/* Scans the current revision, skipping the keys of range deletes before `deletes_before`. */
int keys_scan(struct state *state, const struct state_scan *scan, uint64_t deletes_before,
              state_visit visit, void *data);

/* A record that a range delete has left must be deleted first. */
int keys_put(struct state *state, const void *key, size_t key_size,
             const struct state_record *record);
/* Ends the existing record, which has this modify revision, at `revision`. */
int keys_delete(struct state *state, struct bytes key, uint64_t modify_revision, uint64_t revision);
