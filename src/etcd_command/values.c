#include "etcd_command/values.h"

#include <ctype.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <stddef.h>
#include <string.h>

bool go_boolean_parse(const char *text, int64_t *ret) {
    static const char *const words[] = {"0",     "1",    "f",     "t",    "F",     "T",
                                        "false", "true", "FALSE", "TRUE", "False", "True"};

    for (size_t i = 0; i < countof(words); i++)
        if (strcmp(text, words[i]) == 0) {
            *ret = (int64_t)(i % 2);
            return true;
        }
    return false;
}

/* Consumes an optional sign, and returns whether it is a minus. */
static bool take_sign(const char **text) {
    bool is_negative = **text == '-';

    if (is_negative || **text == '+')
        (*text)++;
    return is_negative;
}

static unsigned take_base(const char **text) {
    const char *digits = *text;
    int letter;

    if (digits[0] != '0')
        return 10;
    letter = tolower((unsigned char)digits[1]);
    if (letter != 'b' && letter != 'o' && letter != 'x')
        return 8;
    *text += 2;
    return letter == 'b' ? 2 : letter == 'o' ? 8 : 16;
}

bool go_integer_parse(const char *text, int64_t *ret) {
    static const char digits[] = "0123456789abcdef";
    bool is_negative = take_sign(&text);
    unsigned base;
    uint64_t value = 0;

    if (!isdigit((unsigned char)*text))
        return false;
    base = take_base(&text);
    do {
        const char *digit;

        text += *text == '_';
        digit = memchr(digits, tolower((unsigned char)*text), base);
        if (!digit || ckd_mul(&value, value, base) ||
            ckd_add(&value, value, (uint64_t)(digit - digits)))
            return false;
    } while (*++text);
    if (value > INT64_MAX)
        value = INT64_MAX;
    *ret = is_negative ? -(int64_t)value : (int64_t)value;
    return true;
}

/* Consumes a unit of time. Returns its length in nanoseconds, or 0 if there is no unit. */
static int64_t take_unit(const char **text) {
    static const struct {
        const char *name;
        int64_t ns;
    } units[] = {
        {"ns", 1},       {"us", 1000},      {"\xC2\xB5s", 1000}, {"\xCE\xBCs", 1000},
        {"ms", 1000000}, {"s", 1000000000}, {"m", 60000000000},  {"h", 3600000000000},
    };
    size_t length = strcspn(*text, ".0123456789");

    for (size_t i = 0; i < countof(units); i++)
        if (strlen(units[i].name) == length && memcmp(units[i].name, *text, length) == 0) {
            *text += length;
            return units[i].ns;
        }
    return 0;
}

/* Consumes one number and its unit, such as the "30m" of "1h30m". */
static bool take_part(const char **text, int64_t *ret_ns) {
    const char *whole = *text, *fraction;
    size_t whole_digits = strspn(whole, "0123456789"), fraction_digits;
    int64_t ns = 0, unit;

    fraction = whole + whole_digits + (whole[whole_digits] == '.');
    fraction_digits = strspn(fraction, "0123456789");
    *text = fraction + fraction_digits;
    unit = take_unit(text);
    if (whole_digits + fraction_digits == 0 || unit == 0)
        return false;
    for (size_t i = 0; i < whole_digits; i++)
        if (ckd_mul(&ns, ns, 10) || ckd_add(&ns, ns, (whole[i] - '0') * unit))
            return false;
    for (size_t i = 0; i < fraction_digits; i++) {
        unit /= 10;
        if (ckd_add(&ns, ns, (fraction[i] - '0') * unit))
            return false;
    }
    *ret_ns = ns;
    return true;
}

bool go_duration_parse(const char *text, int64_t *ret_ns) {
    bool is_negative = take_sign(&text);
    int64_t total = 0, part;

    if (!*text)
        return false;
    if (strcmp(text, "0") == 0)
        text++;
    while (*text)
        if (!take_part(&text, &part) || ckd_add(&total, total, part))
            return false;
    *ret_ns = is_negative ? -total : total;
    return true;
}
