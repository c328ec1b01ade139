#include "library/ordered.h"

#include "base/memory.h"
#include "base/without_const.h"

int keys_compare(struct raftkv_bytes a, struct raftkv_bytes b) {
    return bytes_compare((struct bytes){a.data, a.size}, (struct bytes){b.data, b.size});
}

struct raftkv_item item_duplicate(const struct raftkv_item *item) {
    struct raftkv_item copy = *item;

    copy.key.data = xmemdup(item->key.data, item->key.size);
    copy.value.data = xmemdup(item->value.data, item->value.size);
    return copy;
}

void item_deinit(struct raftkv_item *item) {
    free(without_const(item->key.data));
    free(without_const(item->value.data));
}

/* ---- the list ---- */

/* For each level, finds the link that points to the first entry whose key is >= `key`, or > `key`
 * if `behind` is set. */
static void find_links(struct ordered *list, struct raftkv_bytes key, bool behind,
                       struct ordered_entry **links[ORDERED_LEVELS]) {
    struct ordered_entry **next = list->first;

    for (int level = ORDERED_LEVELS - 1; level >= 0; level--) {
        while (next[level]) {
            int r = keys_compare(next[level]->item.key, key);

            if (r > 0 || (r == 0 && !behind))
                break;
            next = next[level]->next;
        }
        links[level] = &next[level];
    }
}

struct ordered_entry *ordered_seek(const struct ordered *list, struct raftkv_bytes key,
                                   bool behind) {
    struct ordered_entry **links[ORDERED_LEVELS];

    find_links(without_const(list), key, behind, links);
    return *links[0];
}

/* Chooses the number of levels for a new entry at random. One in four entries of a level is also in
 * the next higher level. */
static unsigned choose_levels(struct ordered *list) {
    unsigned levels = 1;

    list->random = list->random * 6364136223846793005u + 1442695040888963407u;
    for (uint64_t bits = list->random >> 32; (bits & 3) == 0 && levels < ORDERED_LEVELS; bits >>= 2)
        levels++;
    return levels;
}

struct ordered_entry *ordered_put(struct ordered *list, struct raftkv_bytes key) {
    const struct raftkv_item item = {.key = key};
    struct ordered_entry **links[ORDERED_LEVELS], *entry;
    unsigned levels;

    find_links(list, key, false, links);
    if (*links[0] && keys_compare((*links[0])->item.key, key) == 0)
        return *links[0];
    levels = choose_levels(list);
    entry = xcalloc(1, sizeof *entry + levels * sizeof(struct ordered_entry *));
    entry->item = item_duplicate(&item);
    entry->deleted = true;
    entry->levels = levels;
    for (unsigned i = 0; i < levels; i++) {
        entry->next[i] = *links[i];
        *links[i] = entry;
    }
    return entry;
}

void ordered_remove(struct ordered *list, struct ordered_entry *entry) {
    struct ordered_entry **links[ORDERED_LEVELS];

    find_links(list, entry->item.key, false, links);
    for (unsigned i = 0; i < entry->levels; i++)
        *links[i] = entry->next[i];
    item_deinit(&entry->item);
    free(entry);
}

void ordered_deinit(struct ordered *list) {
    struct ordered_entry *entry, *next;

    for (entry = list->first[0]; entry; entry = next) {
        next = entry->next[0];
        item_deinit(&entry->item);
        free(entry);
    }
    *list = (struct ordered){0};
}
