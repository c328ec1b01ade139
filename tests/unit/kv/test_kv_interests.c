/* Combined interests are compared with the interests that they were made of, key by key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

#include "kv/core/range.h"
#include "kv/mvcc/interests.h"

enum { KEYS = 8, INTERESTS_MAX = 5, ROUNDS = 5000 };

/* The keys "a" to "g", by number. Key 0 is empty, which means no bound at the end of a range. */
static struct bytes key_of(size_t number) {
    return (struct bytes){(const uint8_t *)"-abcdefg" + number, number > 0};
}

static struct kv_interest random_interest(unsigned *seed) {
    struct kv_interest interest = {.first = key_of(rand_r(seed) % KEYS)};

    interest.end = key_of(rand_r(seed) % KEYS);
    interest.parts = rand_r(seed) % 4;
    interest.from_revision = rand_r(seed) % 3;
    return interest;
}

static bool holds(const struct kv_interest *interest, struct bytes key) {
    return bytes_compare(interest->first, key) <= 0 && key_is_below(key, interest->end);
}

static struct kv_interest wanted_of(const struct kv_interest *interests, size_t count,
                                    struct bytes key) {
    struct kv_interest wanted = {.from_revision = UINT64_MAX};

    for (size_t i = 0; i < count; i++)
        if (holds(&interests[i], key)) {
            wanted.parts |= interests[i].parts;
            wanted.from_revision = MIN(wanted.from_revision, interests[i].from_revision);
        }
    return wanted;
}

static void check_round(unsigned *seed) {
    struct kv_interest interests[INTERESTS_MAX], other = random_interest(seed);
    size_t count = rand_r(seed) % (INTERESTS_MAX + 1), budget = KEYS;
    struct kv_interests combined;
    struct arena memory = {0};
    bool includes = true;

    for (size_t i = 0; i < count; i++)
        interests[i] = random_interest(seed);
    combined = kv_interests_combine(interests, count, &memory);
    for (size_t i = 0; i < KEYS; i++) {
        size_t index = kv_interests_find(combined, key_of(i));
        struct kv_interest expected = wanted_of(interests, count, key_of(i));
        struct kv_interest found = index < combined.count
                                       ? wanted_of(&combined.items[index], 1, key_of(i))
                                       : wanted_of(NULL, 0, key_of(i));

        assert_int_equal(found.parts, expected.parts);
        assert_int_equal(found.from_revision, expected.from_revision);
        if (holds(&other, key_of(i)))
            includes &=
                !(other.parts & ~expected.parts) && other.from_revision >= expected.from_revision;
    }
    if (key_is_below(other.first, other.end))
        assert_int_equal(kv_interests_include(combined, &other, &budget), includes);
    budget = 0;
    assert_false(kv_interests_include(combined, &other, &budget));
    arena_deinit(&memory);
}

static void combined_interests_want_exactly_what_their_parts_want(void **state) {
    unsigned seed = 1;

    (void)state;
    for (size_t i = 0; i < ROUNDS; i++)
        check_round(&seed);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(combined_interests_want_exactly_what_their_parts_want),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
