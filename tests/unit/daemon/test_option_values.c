/* Values of the configuration as text: booleans, sizes and times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "base/memory.h"
#include "config/option_values.h"

static void booleans_are_those_of_systemd(void **state) {
    static const char *const yes[] = {"1", "yes", "Y", "true", "T", "on", "ON"};
    static const char *const no[] = {"0", "no", "N", "false", "F", "off", "Off"};
    bool value;

    (void)state;
    for (size_t i = 0; i < 7; i++) {
        value = false;
        assert_int_equal(boolean_parse(yes[i], &value), 0);
        assert_true(value);
        assert_int_equal(boolean_parse(no[i], &value), 0);
        assert_false(value);
    }
    assert_int_equal(boolean_parse("", &value), -EINVAL);
    assert_int_equal(boolean_parse("yes ", &value), -EINVAL);
}

static void sizes_take_suffixes(void **state) {
    uint64_t value;

    (void)state;
    assert_int_equal(size_parse("0", &value), 0);
    assert_int_equal(value, 0);
    assert_int_equal(size_parse("7B", &value), 0);
    assert_int_equal(value, 7);
    assert_int_equal(size_parse("3K", &value), 0);
    assert_int_equal(value, 3072);
    assert_int_equal(size_parse("2T", &value), 0);
    assert_int_equal(value, UINT64_C(2) << 40);
    assert_int_equal(size_parse("16777215T", &value), 0);
    assert_int_equal(size_parse("16777216T", &value), -ERANGE);
    assert_int_equal(size_parse("18446744073709551616", &value), -ERANGE);
    assert_int_equal(size_parse("K", &value), -EINVAL);
    assert_int_equal(size_parse("1KB", &value), -EINVAL);
    assert_int_equal(size_parse(" 1", &value), -EINVAL);
}

static void time_spans_are_those_of_systemd(void **state) {
    static const struct {
        const char *text;
        uint64_t ms;
    } table[] = {
        {"5", 5000},      {"500ms", 500},          {"1min 30s", 90000},   {"1min30s", 90000},
        {"0", 0},         {"0.25s", 250},          {"1.5", 1500},         {"2 h", 7200000},
        {"1d", 86400000}, {" 3 sec ", 3000},       {"1.0009s", 1000},     {"2 minutes", 120000},
        {"0.001min", 60}, {"1 hour 1ms", 3600001}, {"0.123456789s", 123},
    };
    static const char *const wrong[] = {"",   " ",    "s",   "-1s", "1.s", ".5s",
                                        "1y", "5 5x", "1s,", "0x1", "1us"};
    uint64_t value;

    (void)state;
    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        assert_int_equal(span_parse(table[i].text, &value), 0);
        assert_int_equal(value, table[i].ms);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(span_parse(wrong[i], &value), -EINVAL);
    assert_int_equal(span_parse("99999999999999999d", &value), -ERANGE);
    assert_int_equal(span_parse("213503982334d 213503982334d", &value), -ERANGE);
}

static void values_are_written_as_a_person_would(void **state) {
    char text[VALUE_TEXT_MAX];

    (void)state;
    assert_string_equal(span_format(0, text), "0s");
    assert_string_equal(span_format(90000, text), "1min 30s");
    assert_string_equal(span_format(86400000 + 3600000 + 1, text), "1d 1h 1ms");
    assert_true(strlen(span_format(UINT64_MAX, text)) < VALUE_TEXT_MAX - 1);
    assert_string_equal(size_format(0, text), "0");
    assert_string_equal(size_format(1025, text), "1025");
    assert_string_equal(size_format(16 << 20, text), "16M");
    assert_string_equal(size_format(UINT64_C(2048) << 40, text), "2048T");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(booleans_are_those_of_systemd),
        cmocka_unit_test(sizes_take_suffixes),
        cmocka_unit_test(time_spans_are_those_of_systemd),
        cmocka_unit_test(values_are_written_as_a_person_would),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
