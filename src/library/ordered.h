/* ordered: keys with their values, in the order of their bytes: a skip list (Pugh: Skip lists, a
 * probabilistic alternative to balanced trees, 1990). */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "library/raftkv.h"

enum { ORDERED_LEVELS = 16 };

struct ordered_entry {
    struct raftkv_item item; /* with copies of its bytes; only the key when it is deleted */
    bool deleted;            /* at item.modify_revision */
    unsigned round;          /* for the owner of the list */
    unsigned levels;
    struct ordered_entry *next[];
};

struct ordered {
    struct ordered_entry *first[ORDERED_LEVELS];
    uint64_t random;
};

/* The first entry whose key is not before this one, or, with `behind`, comes after it. NULL: none.
 */
struct ordered_entry *ordered_seek(const struct ordered *list, struct raftkv_bytes key,
                                   bool behind);
/* The entry of this key; a new one is deleted, at revision 0. */
struct ordered_entry *ordered_put(struct ordered *list, struct raftkv_bytes key);
void ordered_remove(struct ordered *list, struct ordered_entry *entry);
void ordered_deinit(struct ordered *list);

int keys_compare(struct raftkv_bytes a, struct raftkv_bytes b);
/* A copy, with its own key and value. */
struct raftkv_item item_duplicate(const struct raftkv_item *item);
void item_deinit(struct raftkv_item *item);
