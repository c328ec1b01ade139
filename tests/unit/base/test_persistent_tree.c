#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/persistent_tree.h"

enum { ITEMS = 4096, SMALL_SET = 60, VERSIONS = 4 };

/* Each item is just an int that counts the references to it. Items are ordered by their
 * addresses. */
static int items[ITEMS];
static size_t comparisons, copies;

static int order_items(const void *a, const void *b) {
    comparisons++;
    return (a > b) - (a < b);
}

static void ref_item(void *item) {
    copies++;
    ++*(int *)item;
}

static void unref_item(void *item) {
    assert_true(--*(int *)item >= 0);
}

static const struct persistent_tree_type type = {order_items, ref_item, unref_item};

struct version {
    struct persistent_tree *tree;
    bool has[SMALL_SET];
};

static void expect_content(const struct version *version) {
    size_t count = 0;

    for (size_t i = 0; i < SMALL_SET; i++) {
        int *item = &items[i];

        assert_int_equal(persistent_tree_count_before(version->tree, item, order_items), count);
        assert_ptr_equal(persistent_tree_find(version->tree, item, order_items),
                         version->has[i] ? item : NULL);
        if (!version->has[i])
            continue;
        assert_ptr_equal(persistent_tree_at(version->tree, count++), item);
        assert_true(*item > 0);
    }
    assert_int_equal(persistent_tree_count(version->tree), count);
    assert_null(persistent_tree_at(version->tree, count));
}

static void a_change_affects_no_other_version(void **state) {
    struct version versions[VERSIONS] = {0};
    unsigned seed = 1;

    (void)state;
    for (int step = 0; step < 10000; step++) {
        struct version *changed = &versions[rand_r(&seed) % VERSIONS];
        const struct version source = versions[rand_r(&seed) % VERSIONS];
        int number = rand_r(&seed) % SMALL_SET;

        persistent_tree_ref(source.tree);
        persistent_tree_unref(changed->tree, &type);
        *changed = source;
        changed->has[number] = rand_r(&seed) % 2;
        if (changed->has[number])
            persistent_tree_put(&changed->tree, &type, &items[number]);
        else
            persistent_tree_remove(&changed->tree, &type, &items[number]);
        for (size_t i = 0; i < VERSIONS; i++)
            expect_content(&versions[i]);
    }
    for (size_t i = 0; i < VERSIONS; i++)
        persistent_tree_unref(versions[i].tree, &type);
    for (size_t i = 0; i < SMALL_SET; i++)
        assert_int_equal(items[i], 0);
}

static void a_change_copies_only_one_short_path(void **state) {
    /* In a balanced tree, a subtree has at most three quarters of its parent's weight (the number
     * of items plus one). That limits the depth of a tree with ITEMS items. */
    enum { DEPTH_MAX = 28 };
    enum { ASCENDING, DESCENDING, INWARDS, ORDERS };

    (void)state;
    for (int order = 0; order < ORDERS; order++) {
        struct persistent_tree *tree = NULL;

        for (int step = 0; step < 2 * ITEMS; step++) {
            struct persistent_tree *before = persistent_tree_ref(tree);
            int offset = step % ITEMS / (order == INWARDS ? 2 : 1);
            bool is_from_end = order == INWARDS ? step % 2 : order == DESCENDING;
            int *item = &items[is_from_end ? ITEMS - 1 - offset : offset];

            comparisons = copies = 0;
            if (step < ITEMS)
                persistent_tree_put(&tree, &type, item);
            else
                persistent_tree_remove(&tree, &type, item);
            assert_in_range(comparisons, 0, DEPTH_MAX);
            assert_in_range(copies, 1, 2 * DEPTH_MAX);
            persistent_tree_unref(before, &type);
        }
        assert_null(tree);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_affects_no_other_version),
        cmocka_unit_test(a_change_copies_only_one_short_path),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
