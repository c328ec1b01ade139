/* Where two logs differ, as far as their lineages show it. A span is {term, id, first, last}. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/lineage.h"

#define NOWHERE UINT64_MAX
#define LINEAGE(commit, ...)                                                                     \
    (&(struct lineage){.spans = (struct term_span[]){__VA_ARGS__},                               \
                       .count =                                                                  \
                           sizeof((struct term_span[]){__VA_ARGS__}) / sizeof(struct term_span), \
                       .committed = (commit)})

static void assert_fork(const struct lineage *a, const struct lineage *b, uint64_t index,
                        bool contradicts) {
    const struct lineage_fork forks[] = {lineage_compare(a, b), lineage_compare(b, a)};

    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(forks[i].index, index);
        assert_int_equal(forks[i].contradicts, contradicts);
    }
}

static void assert_lineage(const struct lineage *actual, const struct lineage *expected) {
    assert_int_equal(actual->count, expected->count);
    assert_memory_equal(actual->spans, expected->spans, expected->count * sizeof *expected->spans);
    assert_int_equal(actual->committed, expected->committed);
}

static void parts_of_one_log_do_not_fork(void **state) {
    const struct lineage *whole = LINEAGE(30, {2, 22, 1, 9}, {3, 33, 10, 19}, {5, 55, 20, 30});

    (void)state;
    assert_fork(whole, LINEAGE(12, {2, 22, 1, 9}, {3, 33, 10, 12}), NOWHERE, false);
    assert_fork(whole, LINEAGE(25, {2, 22, 1, 1}, {5, TERM_ID_UNKNOWN, 25, 25}), NOWHERE, false);
    assert_fork(whole, &(struct lineage){0}, NOWHERE, false);
}

static void a_fork_contradicts_only_where_both_have_committed(void **state) {
    const struct lineage *leader = LINEAGE(19, {2, 22, 1, 9}, {3, 33, 10, 19});

    (void)state;
    assert_fork(leader, LINEAGE(9, {2, 22, 1, 15}), 10, false);
    assert_fork(leader, LINEAGE(10, {2, 22, 1, 15}), 10, true);
    assert_fork(leader, LINEAGE(500, {2, TERM_ID_UNKNOWN, 500, 500}), 10, true);
}

static void a_term_with_two_beginnings_contradicts(void **state) {
    const struct lineage *leader = LINEAGE(0, {3, 33, 10, 19});

    (void)state;
    assert_fork(leader, LINEAGE(0, {3, 34, 10, 19}), 10, true);
    assert_fork(leader, LINEAGE(0, {3, TERM_ID_NONE, 10, 19}), 10, true);
    assert_fork(leader, LINEAGE(0, {3, TERM_ID_UNKNOWN, 8, 8}), 8, true);
}

static void assert_merge(struct term_span log, const struct lineage *saved,
                         const struct lineage *expected) {
    _cleanup_(lineage_deinit) struct lineage lineage = {0};

    lineage_add(&lineage, log);
    lineage_merge(&lineage, saved);
    assert_lineage(&lineage, expected);
}

static void a_saved_lineage_counts_as_far_as_the_log_agrees(void **state) {
    const struct lineage *saved = LINEAGE(10, {2, 22, 1, 9}, {3, 33, 10, 10});

    (void)state;
    assert_merge((struct term_span){3, TERM_ID_UNKNOWN, 50, 60}, saved,
                 LINEAGE(10, {2, 22, 1, 9}, {3, 33, 10, 60}));
    assert_merge((struct term_span){2, TERM_ID_UNKNOWN, 5, 15}, saved, LINEAGE(9, {2, 22, 1, 15}));
    assert_merge((struct term_span){3, 34, 10, 60}, saved, LINEAGE(0, {3, 34, 10, 60}));
}

static void a_message_has_the_term_of_the_previous_entry_however_old_it_is(void **state) {
    _cleanup_(lineage_deinit) struct lineage lineage = {.committed = 5000}, decoded = {0};
    _cleanup_(buffer_deinit) struct buffer bytes = BUFFER_NULL;

    (void)state;
    for (uint64_t term = 1; term <= 1000; term++)
        lineage_add(&lineage, (struct term_span){term, term + 1, term * 10, term * 10 + 9});
    lineage_trim(&lineage, 4000);
    assert_int_equal(lineage.spans[LINEAGE_TERMS_MAX].term, 400);
    lineage_encode(&lineage, (struct lineage_part){.last = 9005, .also = 4001, .terms = 1}, &bytes);
    assert_int_equal(lineage_decode(buffer_bytes(&bytes), &decoded), 0);
    assert_lineage(&decoded, LINEAGE(5000, {400, 401, 4000, 4009}, {900, 901, 9000, 9005}));
}

static void invalid_lineages_are_refused(void **state) {
    static const char *const invalid[] = {
        "\1\2\7\1",           /* truncated */
        "\1\2\7\5\4",         /* it ends before it begins */
        "\1\2\7\1\4\2\7\5\6", /* one term twice */
        "\1\2\7\1\4\3\7\4\6", /* one index twice */
        "\5\2\7\1\4",         /* more is committed than exists */
    };
    _cleanup_(lineage_deinit) struct lineage lineage = {0};

    (void)state;
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        assert_int_equal(lineage_decode(text_bytes(invalid[i]), &lineage), -EBADMSG);
        assert_int_equal(lineage.count, 0);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parts_of_one_log_do_not_fork),
        cmocka_unit_test(a_fork_contradicts_only_where_both_have_committed),
        cmocka_unit_test(a_term_with_two_beginnings_contradicts),
        cmocka_unit_test(a_saved_lineage_counts_as_far_as_the_log_agrees),
        cmocka_unit_test(a_message_has_the_term_of_the_previous_entry_however_old_it_is),
        cmocka_unit_test(invalid_lineages_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
