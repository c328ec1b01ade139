/*
 * keys: the users' keys, as they are for everyone who reads and writes. The functions are those of
 * the state (src/store/state/state.h) without the keys that a range delete has deleted and not yet
 * removed (src/kv/deletes.h); with no such delete under way they only pass calls on. Of the kv room
 * only, which reads and writes users' keys in no other way.
 */
#pragma once

#include "store/state/state.h"

int keys_get(struct state *state, const void *key, size_t key_size, struct state_record *ret);
int keys_get_header(struct state *state, const void *key, size_t key_size,
                    struct state_record *ret);

int keys_walk(struct state *state, const void *from, size_t from_size, state_visit visit,
              void *data);
int keys_walk_headers(struct state *state, const void *from, size_t from_size, state_visit visit,
                      void *data);
int keys_walk_back(struct state *state, const void *before, size_t before_size, state_visit visit,
                   void *data);
int keys_walk_back_headers(struct state *state, const void *before, size_t before_size,
                           state_visit visit, void *data);
int keys_walk_deleting(struct state *state, const void *from, size_t from_size, state_visit visit,
                       void *data);
/* The same for the keys that were there before this revision, or were put since: only older range
 * deletes are looked at. */
int keys_walk_deleting_at(struct state *state, uint64_t revision, const void *from,
                          size_t from_size, state_visit visit, void *data);

/* The record of a key that a range delete has deleted and not removed yet. ERROR_NOT_FOUND: there
 * is none. */
int keys_get_deleted(struct state *state, const void *key, size_t key_size,
                     struct state_record *ret);
int keys_remove_deleted(struct state *state, const void *key, size_t key_size);

/* Only for a key of which keys_get_deleted() has none. */
int keys_put(struct state *state, const void *key, size_t key_size,
             const struct state_record *record);
int keys_delete(struct state *state, const void *key, size_t key_size);
