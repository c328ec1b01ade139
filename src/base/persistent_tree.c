/* A weight-balanced tree, with the parameters that Hirai and Yamamoto proved correct in "Balancing
 * weight-balanced trees" (2011). */
#include "base/persistent_tree.h"

#include <stdatomic.h>

#include "base/check.h"
#include "base/memory.h"

enum { LEFT, RIGHT };
enum { IMBALANCE_MAX = 3, DOUBLE_ROTATION_FROM = 2 }; /* ratios of weights */

struct persistent_tree {
    atomic_uint references;
    unsigned count;
    void *item;
    struct persistent_tree *children[2];
};

typedef struct persistent_tree Node;
typedef struct persistent_tree_type Type;

/* ---- reading ---- */

size_t persistent_tree_count(const Node *tree) {
    return tree ? tree->count : 0;
}

void *persistent_tree_at(const Node *tree, size_t index) {
    while (tree) {
        size_t before = persistent_tree_count(tree->children[LEFT]);

        if (index == before)
            return tree->item;
        tree = tree->children[index > before];
        if (index > before)
            index -= before + 1;
    }
    return NULL;
}

void *persistent_tree_find(const Node *tree, const void *key, persistent_tree_compare compare) {
    while (tree) {
        int order = compare(key, tree->item);

        if (order == 0)
            return tree->item;
        tree = tree->children[order > 0];
    }
    return NULL;
}

size_t persistent_tree_count_before(const Node *tree, const void *key,
                                    persistent_tree_compare compare) {
    size_t count = 0;

    while (tree) {
        bool is_before = compare(key, tree->item) > 0;

        if (is_before)
            count += persistent_tree_count(tree->children[LEFT]) + 1;
        tree = tree->children[is_before];
    }
    return count;
}

/* ---- sharing ---- */

static void set_item(Node *node, const Type *type, void *item) {
    if (item && type->ref)
        type->ref(item);
    if (node->item && type->unref)
        type->unref(node->item);
    node->item = item;
}

static Node *new_leaf(const Type *type, void *item) {
    Node *node = xmalloc(sizeof *node);

    *node = (Node){.references = 1, .count = 1};
    set_item(node, type, item);
    return node;
}

Node *persistent_tree_ref(Node *tree) {
    if (tree)
        atomic_fetch_add(&tree->references, 1);
    return tree;
}

void persistent_tree_unref(Node *tree, const Type *type) {
    if (!tree || atomic_fetch_sub(&tree->references, 1) > 1)
        return;
    persistent_tree_unref(tree->children[LEFT], type);
    persistent_tree_unref(tree->children[RIGHT], type);
    set_item(tree, type, NULL);
    free(tree);
}

/* Returns the node *link, ready to be modified. If another version of the tree also uses that node,
 * it is first replaced by a copy. The node's parent must be writable already. */
static Node *make_writable(Node **link, const Type *type) {
    Node *shared = *link, *copy;

    check(shared);
    if (atomic_load(&shared->references) == 1)
        return shared;
    copy = *link = new_leaf(type, shared->item);
    copy->count = shared->count;
    copy->children[LEFT] = persistent_tree_ref(shared->children[LEFT]);
    copy->children[RIGHT] = persistent_tree_ref(shared->children[RIGHT]);
    persistent_tree_unref(shared, type);
    return copy;
}

/* ---- changing ---- */

static size_t weight(const Node *parent, int side) {
    return persistent_tree_count(parent->children[side]) + 1;
}

static void recount(Node *node) {
    node->count = (unsigned)(weight(node, LEFT) + weight(node, RIGHT) - 1);
}

/* Rotates the subtree at *link, so that the child on `side` takes the place of its parent. */
static void rotate(Node **link, const Type *type, int side) {
    Node *parent = make_writable(link, type), *child = make_writable(&parent->children[side], type);

    parent->children[side] = child->children[!side];
    child->children[!side] = parent;
    recount(parent);
    recount(child);
    *link = child;
}

static void rebalance(Node **link, const Type *type) {
    Node *node = *link;
    int side = weight(node, RIGHT) > weight(node, LEFT);
    const Node *heavy = node->children[side];

    recount(node);
    if (weight(node, side) <= IMBALANCE_MAX * weight(node, !side))
        return;
    check(heavy);
    if (weight(heavy, !side) >= DOUBLE_ROTATION_FROM * weight(heavy, side))
        rotate(&node->children[side], type, !side);
    rotate(link, type, side);
}

void persistent_tree_put(Node **tree, const Type *type, void *item) {
    Node *node;
    int order;

    if (!*tree) {
        *tree = new_leaf(type, item);
        return;
    }
    node = make_writable(tree, type);
    order = type->order(item, node->item);
    if (order == 0)
        set_item(node, type, item);
    else
        persistent_tree_put(&node->children[order > 0], type, item);
    rebalance(tree, type);
}

void persistent_tree_remove(Node **tree, const Type *type, const void *item) {
    Node *node;
    int order;

    if (!*tree)
        return;
    node = make_writable(tree, type);
    order = type->order(item, node->item);
    if (order == 0 && !node->children[RIGHT]) {
        *tree = TAKE(node->children[LEFT]);
        persistent_tree_unref(node, type);
        return;
    }
    if (order == 0) { /* the next item moves up */
        set_item(node, type, persistent_tree_at(node->children[RIGHT], 0));
        item = node->item;
    }
    persistent_tree_remove(&node->children[order >= 0], type, item);
    rebalance(tree, type);
}
