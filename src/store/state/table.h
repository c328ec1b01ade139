/*
 * table: changes of records in memory, in the order of their keys. A skip list gives the order,
 * and a hash table finds a key in fewer steps. Nothing is removed until the table goes, so a
 * pointer to a row stays valid. Not for two threads at a time.
 */
#pragma once

#include "base/memory.h"

struct table;

/* Ordered by tree first. */
struct table_key {
    uint8_t tree;
    struct bytes bytes;
};

enum table_change {
    TABLE_UNCHANGED, /* undone; no function returns such a row */
    TABLE_PUT,
    TABLE_DELETED,
};

struct table_row {
    uint8_t *value;
    uint32_t value_size, capacity;
    uint32_t key_size;
    uint8_t tree;
    uint8_t change;           /* enum table_change */
    uint8_t levels;           /* of the skip list, that it is on */
    struct table_row *next[]; /* on each of them; the key follows */
};

static inline struct bytes table_row_key(const struct table_row *row) {
    return (struct bytes){(const uint8_t *)&row->next[row->levels], row->key_size};
}

static inline struct bytes table_row_value(const struct table_row *row) {
    return (struct bytes){row->value, row->value_size};
}

struct table *table_new(void);
/* Takes NULL; returns NULL. */
struct table *table_free(struct table *table);

/* Both count what was undone, too. */
size_t table_rows(const struct table *table);
size_t table_bytes(const struct table *table);

/* The value must not lie in the table. */
void table_put(struct table *table, struct table_key key, struct bytes value);
void table_delete(struct table *table, struct table_key key);

/* Changes since a savepoint can be undone, until table_keep(); 0 is the savepoint right after that.
 */
size_t table_savepoint(const struct table *table);
void table_undo(struct table *table, size_t savepoint);
void table_keep(struct table *table);

/* All return NULL when there is no such row. */
const struct table_row *table_find(const struct table *table, struct table_key key);
const struct table_row *table_first_from(const struct table *table, struct table_key key);
const struct table_row *table_last_before(const struct table *table, struct table_key key);
const struct table_row *table_next(const struct table_row *row);
