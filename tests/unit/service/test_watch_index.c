/* The index of watches finds the right ranges, and stays balanced whatever the keys are. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "service/watch/watch_index.h"

enum { RANGES = 20000, DEPTH_MAX = 60, KEYS = 256 };

static struct watched_range ranges[RANGES];
static unsigned visits[RANGES];

static struct bytes key(size_t number) {
    static uint8_t keys[KEYS];

    keys[number] = (uint8_t)number;
    return (struct bytes){&keys[number], 1};
}

static size_t depth(const struct watched_range *tree) {
    size_t left, right;

    if (!tree)
        return 0;
    left = depth(tree->left);
    right = depth(tree->right);
    return 1 + (left > right ? left : right);
}

static void watches_of_one_key_form_a_balanced_tree(void **state) {
    struct watch_index index = {0};

    (void)state;
    for (size_t i = 0; i < RANGES; i++) {
        ranges[i] = (struct watched_range){.first = key(1), .end = key(2)};
        watch_index_add(&index, &ranges[i]);
    }
    for (size_t i = 0; i < RANGES; i++) {
        if (i % 1000 == 0)
            assert_in_range(depth(index.root), 1, DEPTH_MAX);
        watch_index_remove(&index, &ranges[i]);
    }
    assert_null(index.root);
}

static bool count_and_hide_most(void *data, struct watched_range *range) {
    (void)data;
    visits[range - ranges]++;
    return (range - ranges) % 7 == 0;
}

static void hidden_ranges_are_skipped_until_they_are_revealed(void **state) {
    struct watch_index index = {0};

    (void)state;
    for (size_t i = 0; i < RANGES; i++) {
        ranges[i] = (struct watched_range){.first = key(i % 199), .end = key(i % 199 + 1 + i % 50)};
        watch_index_add(&index, &ranges[i]);
    }
    for (size_t round = 1; round <= 2; round++) {
        for (size_t i = 0; i < KEYS; i++)
            watch_index_find(&index, key(i * 37 % KEYS), count_and_hide_most, NULL);
        for (size_t i = 0; i < RANGES; i++)
            assert_int_equal(visits[i], round * (i % 7 == 0 ? 1 + i % 50 : 1));
        watch_index_reveal(&index);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(watches_of_one_key_form_a_balanced_tree),
        cmocka_unit_test(hidden_ranges_are_skipped_until_they_are_revealed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
