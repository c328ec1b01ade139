/* ordered: keys and their values in byte order, as a skip list (Pugh: Skip lists, a probabilistic
 * alternative to balanced trees, 1990). */
#pragma once

#include <stdint.h>

#include "library/raftkv.h"

enum { ORDERED_LEVELS = 16 };

struct ordered_entry {
    struct raftkv_item item; /* owns its key and value; the value is empty if `deleted` is set */
    bool deleted;            /* the key was deleted at item.modify_revision */
    /* A mirror counts how often it has listed its range. `round` is the value of that counter when
     * the key was last seen. If `round` is out of date after a complete list, the key has been
     * deleted. */
    unsigned round;
    unsigned levels;
    struct ordered_entry *next[];
};

struct ordered {
    struct ordered_entry *first[ORDERED_LEVELS];
    uint64_t random;
};

/* Returns the first entry whose key is >= `key`, or > `key` if `behind` is set. Returns NULL if
 * there is none. */
struct ordered_entry *ordered_seek(const struct ordered *list, struct raftkv_bytes key,
                                   bool behind);
/* Returns the key's entry, and adds one if there is none. A new entry has no value yet, so it
 * starts with `deleted` set and revision 0. */
struct ordered_entry *ordered_put(struct ordered *list, struct raftkv_bytes key);
void ordered_remove(struct ordered *list, struct ordered_entry *entry);
void ordered_deinit(struct ordered *list);

[[nodiscard]] int keys_compare(struct raftkv_bytes a, struct raftkv_bytes b);
/* Returns a copy of the item that owns its key and value. Free them with item_deinit(). */
struct raftkv_item item_duplicate(const struct raftkv_item *item);
void item_deinit(struct raftkv_item *item);
