#include "service/watch/watch_index.h"

#include "base/check.h"

/* The finalizer of MurmurHash3. */
static uint64_t mix(uint64_t number) {
    number = (number ^ (number >> 33)) * 0xff51afd7ed558ccdULL;
    number = (number ^ (number >> 33)) * 0xc4ceb9fe1a85ec53ULL;
    return number ^ (number >> 33);
}

/* Orders ranges by their first key, and then by number. The order must be independent of the
 * priorities, or ranges with equal keys would make the tree degenerate into a list. */
static bool comes_before(const struct watched_range *a, const struct watched_range *b) {
    int order = bytes_compare(a->first, b->first);

    return order < 0 || (order == 0 && a->number < b->number);
}

static bool ends_behind(const struct watched_range *range, struct bytes key) {
    return range->end.size == 0 || bytes_compare(range->end, key) > 0;
}

static const struct watched_range *later(const struct watched_range *a,
                                         const struct watched_range *b) {
    return b && (!a || b->end.size == 0 || !ends_behind(a, b->end)) ? b : a;
}

static void update(struct watched_range *range) {
    range->highest = later(range->hidden ? NULL : range, range->left ? range->left->highest : NULL);
    range->highest = later(range->highest, range->right ? range->right->highest : NULL);
}

/* Splits a tree into the ranges before `range` and those after it. */
static void split(struct watched_range *tree, const struct watched_range *range,
                  struct watched_range **ret_left, struct watched_range **ret_right) {
    if (!tree) {
        *ret_left = *ret_right = NULL;
        return;
    }
    if (comes_before(tree, range)) {
        split(tree->right, range, &tree->right, ret_right);
        *ret_left = tree;
    } else {
        split(tree->left, range, ret_left, &tree->left);
        *ret_right = tree;
    }
    update(tree);
}

/* Everything in `left` comes before everything in `right`. */
static struct watched_range *join(struct watched_range *left, struct watched_range *right) {
    if (!left || !right)
        return left ? left : right;
    if (left->priority > right->priority) {
        left->right = join(left->right, right);
        update(left);
        return left;
    }
    right->left = join(left, right->left);
    update(right);
    return right;
}

static struct watched_range *add(struct watched_range *tree, struct watched_range *range) {
    if (!tree || range->priority > tree->priority) {
        split(tree, range, &range->left, &range->right);
        update(range);
        return range;
    }
    if (comes_before(range, tree))
        tree->left = add(tree->left, range);
    else
        tree->right = add(tree->right, range);
    update(tree);
    return tree;
}

void watch_index_add(struct watch_index *index, struct watched_range *range) {
    range->number = ++index->added;
    range->priority = (uint32_t)mix(index->seed + range->number);
    index->root = add(index->root, range);
}

static struct watched_range *remove_from(struct watched_range *tree,
                                         const struct watched_range *range) {
    check(tree);
    if (tree == range)
        return join(tree->left, tree->right);
    if (comes_before(range, tree))
        tree->left = remove_from(tree->left, range);
    else
        tree->right = remove_from(tree->right, range);
    update(tree);
    return tree;
}

void watch_index_remove(struct watch_index *index, struct watched_range *range) {
    index->root = remove_from(index->root, range);
}

struct search {
    struct bytes first;
    const struct bytes *end; /* NULL: only `first` */
    watch_index_visit visit;
    void *data;
};

static bool reaches(const struct search *search, struct bytes key) {
    if (!search->end)
        return bytes_compare(key, search->first) <= 0;
    return search->end->size == 0 || bytes_compare(key, *search->end) < 0;
}

/* Returns whether a range was hidden. */
static bool find(struct watched_range *tree, const struct search *search) {
    bool changed;

    if (!tree || !tree->highest || !ends_behind(tree->highest, search->first))
        return false;
    changed = find(tree->left, search);
    if (reaches(search, tree->first)) {
        if (!tree->hidden && ends_behind(tree, search->first) && !search->visit(search->data, tree))
            tree->hidden = changed = true;
        changed |= find(tree->right, search);
    }
    if (changed) {
        tree->has_hidden = true;
        update(tree);
    }
    return changed;
}

void watch_index_find(struct watch_index *index, struct bytes key, watch_index_visit visit,
                      void *data) {
    find(index->root, &(struct search){key, NULL, visit, data});
}

void watch_index_find_range(struct watch_index *index, struct bytes first, struct bytes end,
                            watch_index_visit visit, void *data) {
    find(index->root, &(struct search){first, &end, visit, data});
}

static void reveal(struct watched_range *tree) {
    if (!tree || !tree->has_hidden)
        return;
    reveal(tree->left);
    reveal(tree->right);
    tree->hidden = tree->has_hidden = false;
    update(tree);
}

void watch_index_reveal(struct watch_index *index) {
    reveal(index->root);
}
