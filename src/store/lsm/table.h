/*
 * table: recent changes in memory. A skip list orders the keys, and a hash table finds one in fewer
 * steps. Each key has all its versions, and nothing is overwritten, so a reader can ignore what was
 * added after a savepoint.
 *
 * Only one lane changes a table. Meanwhile others may use table_get() and cursors without a lock,
 * at a savepoint that was taken after table_sort() and table_keep(). A frozen table has no such
 * restrictions.
 */
#pragma once

#include "store/lsm/file/row.h"

struct table;
struct table_node;

/* Reading at this savepoint sees all changes. */
constexpr uint32_t TABLE_LATEST = UINT32_MAX;

/* Creates an empty table. A key's value can count as large from `large_value` bytes on. Each large
 * value gets an id, starting at `first_value_id`. */
struct table *table_create(uint64_t first_value_id, size_t large_value);
struct table *table_ref(struct table *table);
/* Takes NULL; returns NULL. */
struct table *table_unref(struct table *table);

/* Return the number of keys and the size of the table, including changes that were undone. */
size_t table_keys(const struct table *table);
size_t table_bytes(const struct table *table);
/* The part of table_bytes() that table_inherit() has copied as values. */
size_t table_inherited_bytes(const struct table *table);

/* ---- changes ---- */

/* Finds or adds the node of a key. A new one has no version. `hash` is its row_key_hash(). */
struct table_node *table_node_for(struct table *table, const struct row_key *key, uint32_t hash);
/* Prefetches a key's slot (depth 0), its node (1) or its latest version (2). */
void table_prefetch(const struct table *table, uint32_t hash, unsigned depth);
/* Copies the key's current row from an older table or run into `node`, which must not have a
 * version yet. */
void table_inherit(struct table *table, struct table_node *node, const struct row *row);
/* Adds a copy of `record` as the node's latest version, or a tombstone if `record` is NULL. Returns
 * the revision at which the previous version of a user's key ends, or 0 if no old version joins the
 * history. */
uint64_t table_add_version(struct table *table, struct table_node *node,
                           const struct state_record *record, uint64_t revision);

/* Changes since a savepoint can be undone, until table_keep(). */
uint32_t table_savepoint(const struct table *table);
/* Undoes the last change, which lowers the savepoint by one. Returns the key of that change. */
const struct row_key *table_undo_last(struct table *table);
void table_keep(struct table *table);

/* ---- reading; rows stay valid as long as the table ---- */

/* The node's latest version, which may be a tombstone. False: it has none. */
bool table_node_latest(const struct table_node *node, struct row *ret);
/* Finds the first row that has the space and bytes of `key`, and a number of at least
 * key->number. */
bool table_get(const struct table *table, uint32_t savepoint, const struct row_key *key,
               uint32_t hash, struct row *ret);

/* Must be called before a cursor reads TABLE_LATEST, and before the table is frozen. */
void table_sort(struct table *table);

/* Set the first three members. */
struct table_cursor {
    const struct table *table;
    uint32_t savepoint;
    bool with_old; /* also visits old versions */
    const struct table_node *node;
    uint32_t index, count; /* of the node's versions */
};

/* Move the cursor like file_cursor_seek() and file_cursor_step(). Return false if there is no such
 * row. */
bool table_cursor_seek(struct table_cursor *cursor, const struct row_key *key, bool backwards);
bool table_cursor_step(struct table_cursor *cursor, bool backwards);
void table_cursor_row(const struct table_cursor *cursor, struct row *ret);

uint64_t table_first_value_id(const struct table *table);
uint64_t table_next_value_id(const struct table *table);
/* Reads the version whose large value has this id, which must be one of the table's. A version that
 * was never visible has the number 0. */
void table_large_value(const struct table *table, uint64_t id, struct row *ret);
/* Reads one of the inherited versions that have a large value; `index` counts only those. Returns
 * false if there are no more. */
bool table_inherited_value(const struct table *table, size_t index, struct row *ret);

/* The sum of version_bytes() over the versions that table_add_version() has ended, and whose end is
 * after `floor`. */
uint64_t table_history_bytes(const struct table *table, uint64_t floor);
