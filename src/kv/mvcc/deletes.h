/*
 * deletes: range deletes that have taken effect, but have not yet removed all their keys. Private
 * to src/kv.
 *
 * A key in such a range is hidden from readers if its modify revision is below the revision of the
 * delete (src/kv/mvcc/keys.h). Shared records hold a StoredDelete for each delete, and a marker for
 * each key that was put into its range later. A scan skips from a deleted key to the next marker.
 */
#pragma once

#include "kv/mvcc/list.h"

struct deletes {
    size_t count;
    Raftkv__V1__StoredDelete *items[RANGE_DELETES_MAX]; /* the oldest first */
};

/* Returns the list of unfinished range deletes, which is loaded on first use and then cached. The
 * list is valid until a write is undone. */
[[nodiscard]] int deletes_get(struct state *state, struct deletes **ret);

/* Returns the range delete that hides a key with this modify revision, or NULL if the key is
 * visible. Only deletes with a revision below `before` count. */
Raftkv__V1__StoredDelete *deletes_find(const struct deletes *deletes, struct bytes key,
                                       uint64_t modify_revision, uint64_t before);
/* Returns the unfinished range delete that started at `revision`, or NULL if there is none. */
Raftkv__V1__StoredDelete *deletes_of_revision(const struct deletes *deletes, uint64_t revision);

/* Adds and stores a new range delete, and takes ownership of `stored`. There must be fewer than
 * RANGE_DELETES_MAX deletes. */
[[nodiscard]] int deletes_add(struct state *state, struct deletes *deletes,
                              Raftkv__V1__StoredDelete *stored);
/* Stores a delete again after it was modified. */
[[nodiscard]] int deletes_write(struct state *state, const Raftkv__V1__StoredDelete *stored);
[[nodiscard]] int deletes_end(struct state *state, struct deletes *deletes,
                              Raftkv__V1__StoredDelete *stored);
/* Raises the start of the remaining range to this key. */
void deletes_advance(Raftkv__V1__StoredDelete *stored, struct bytes from);

/* Call it when a key is put. Adds a marker to each unfinished range delete whose range contains the
 * key. `old_revision` is the key's previous modify revision, or 0. */
[[nodiscard]] int deletes_note_put(struct state *state, const struct deletes *deletes,
                                   struct bytes key, uint64_t old_revision);
/* Call it when a key is deleted. Removes the markers that the key got when it was put into the
 * range of an unfinished range delete. `modify_revision` is the revision of the key's last put. */
[[nodiscard]] int deletes_note_removal(struct state *state, const struct deletes *deletes,
                                       struct bytes key, uint64_t modify_revision);
/* Removes the marker of `key`. Call it when the range delete has advanced past that key. */
[[nodiscard]] int deletes_pass(struct state *state, const Raftkv__V1__StoredDelete *stored,
                               struct bytes key);

/* These find the nearest key that has a marker: the first function searches after `key`, and the
 * second before it. They return ERROR_NOT_FOUND if there is none. */
[[nodiscard]] int deletes_next_put(struct state *state, const Raftkv__V1__StoredDelete *stored,
                                   struct bytes key, struct buffer *ret);
[[nodiscard]] int deletes_last_put(struct state *state, const Raftkv__V1__StoredDelete *stored,
                                   struct bytes key, struct buffer *ret);
