/*
 * persistent_tree: a sorted set of pointers with copy-on-write versions, which share their
 * unchanged nodes. To keep a version, take a reference to it. A change copies the shared nodes on
 * its path instead of modifying them, so other threads may read and release their versions
 * meanwhile. NULL is the empty tree.
 */
#pragma once

#include <stddef.h>

struct persistent_tree;

/* A comparison function as for bsearch(), except that it gets the item itself. */
typedef int (*persistent_tree_compare)(const void *key, const void *item);

struct persistent_tree_type {
    persistent_tree_compare order; /* of two items */
    /* Both are NULL if something else keeps the items alive. */
    void (*ref)(void *item);
    void (*unref)(void *item);
};

/* Takes a reference to this version of the tree, and returns `tree`. */
struct persistent_tree *persistent_tree_ref(struct persistent_tree *tree);
void persistent_tree_unref(struct persistent_tree *tree, const struct persistent_tree_type *type);

/* Adds the item, or replaces an equal one. */
void persistent_tree_put(struct persistent_tree **tree, const struct persistent_tree_type *type,
                         void *item);
/* Removes the item that is equal to this one, if there is any. */
void persistent_tree_remove(struct persistent_tree **tree, const struct persistent_tree_type *type,
                            const void *item);

size_t persistent_tree_count(const struct persistent_tree *tree);
/* Returns the item at `index` in sorted order, or NULL if `index` is past the last item. */
void *persistent_tree_at(const struct persistent_tree *tree, size_t index);
/* For persistent_tree_find() and persistent_tree_count_before(), `compare` must agree with the
 * order of the tree, but may match several items. */
void *persistent_tree_find(const struct persistent_tree *tree, const void *key,
                           persistent_tree_compare compare);
size_t persistent_tree_count_before(const struct persistent_tree *tree, const void *key,
                                    persistent_tree_compare compare);
