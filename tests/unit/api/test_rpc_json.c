/* protobuf's JSON mapping. The texts use ` for a double quote. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "api/rpc/json.h"
#include "kv.pb-c.h"

static char *with_quotes(const char *text) {
    char *copy = xstrdup(text);

    for (char *at = copy; (at = strchr(at, '`'));)
        *at = '"';
    return copy;
}

static void assert_text(struct buffer *actual, const char *expected) {
    _cleanup_free_ char *text = with_quotes(expected);

    buffer_append(actual, "", 1);
    assert_string_equal((char *)actual->data, text);
    buffer_deinit(actual);
}

/* Decodes a Compare from JSON. Returns it encoded as JSON again, or the error message. */
static struct buffer decode(const char *given) {
    _cleanup_free_ char *json = with_quotes(given);
    struct bytes input = {(uint8_t *)json, strlen(json)}, text;
    struct buffer output = BUFFER_NULL;
    ProtobufCMessage *message;
    struct failure failure;
    ARENA_ON_STACK(arena, 256);

    if (json_scan(&(struct json_scanner){0}, &input, &text, &failure) == 0 &&
        json_to_message(&etcd__compare__descriptor, text, &arena, &message, &failure) == 0)
        json_put_message(&output, message);
    else
        buffer_append_text(&output, failure.message);
    return output;
}

static void assert_decodes(const char *given, const char *expected) {
    struct buffer output = decode(given);

    assert_text(&output, expected);
}

/* Recent versions of json-c refuse such a number themselves, with a different message. */
static void a_number_below_the_range_is_refused(void **state) {
    _cleanup_(buffer_deinit) struct buffer output = decode("{`lease`:-9223372036854775809}");

    (void)state;
    buffer_append(&output, "", 1);
    assert_true(strstr((char *)output.data, "within the range of its type") ||
                strstr((char *)output.data, "Invalid JSON"));
}

static void numbers_are_exact_or_refused(void **state) {
    static const char *const invalid[] = {"9223372036854775808",
                                          "`99999999999999999999`",
                                          "1.5",
                                          "1e17",
                                          "NaN",
                                          "``",
                                          "` 1`",
                                          "`1x`",
                                          "`--1`",
                                          "true",
                                          "[]"};

    (void)state;
    assert_decodes("{`lease`:9223372036854775807}", "{`lease`:`9223372036854775807`}");
    assert_decodes("{`lease`:`-9223372036854775808`}", "{`lease`:`-9223372036854775808`}");
    assert_decodes("{`lease`:-1e3}", "{`lease`:`-1000`}");
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        _cleanup_free_ char *text = xasprintf("{`lease`:%s}", invalid[i]);

        assert_decodes(text, "The field `lease` must be an integer within the range of its type.");
    }
}

static void bytes_are_base64_in_any_variant(void **state) {
    static const char *const invalid[] = {"{`key`:`Y`}", "{`key`:`YQ=`}", "{`key`:`YQ==YQ==`}",
                                          "{`key`:`a b`}", "{`key`:1}"};

    (void)state;
    assert_decodes("{`key`:`YQ`,`value`:`-_-_\\nYWI=`}", "{`key`:`YQ==`,`value`:`+/+/YWI=`}");
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_decodes(invalid[i], "The field `key` must be a string in base64.");
}

static void enums_are_names_or_numbers(void **state) {
    (void)state;
    assert_decodes("{`result`:2,`target`:`MOD`}", "{`result`:`LESS`,`target`:`MOD`}");
    assert_decodes("{`result`:`EQUAL`,`target`:-7}", "{`target`:-7}");
    assert_decodes("{`result`:`less`}",
                   "The field `result` must be EQUAL, GREATER, LESS, NOT_EQUAL, or a number.");
}

static void members_may_be_camel_case_null_or_unknown(void **state) {
    (void)state;
    assert_decodes(" {`modRevision`:0,`lease`:null,`key`:``,`x`:[{}]}", "{`mod_revision`:`0`}");
    assert_decodes("{`version`:1,`lease`:1}",
                   "The field `lease` must be the only one of its alternatives.");
    assert_decodes("[]", "A request must be a JSON object.");
    assert_decodes("{'key':1}", "JSON strings need double quotes.");
}

static void only_strings_may_have_characters_outside_ascii(void **state) {
    static const char *const invalid[] = {"{`x`:é}", "{`x`:1é}", "{`x`:`é`,}", "{`é`:/**/1}"};

    (void)state;
    assert_decodes("{`é`:`ü\\`'é\\\\`,`lease`:1}", "{`lease`:`1`}");
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        _cleanup_(buffer_deinit) struct buffer output = decode(invalid[i]);

        buffer_append(&output, "", 1);
        assert_non_null(strstr((char *)output.data, "Invalid JSON"));
    }
}

static void strings_are_always_valid(void **state) {
    struct buffer output = BUFFER_NULL;

    (void)state;
    json_put_string(&output, "\\\x01\xff\xc3\xa9");
    assert_text(&output, "`\\\\\\u0001\\ufffd\xc3\xa9`");
}

static void pieces_share_one_array(void **state) {
    Etcd__RangeResponse first = ETCD__RANGE_RESPONSE__INIT, middle = first, last = first;
    Etcd__ResponseHeader header = ETCD__RESPONSE_HEADER__INIT;
    Etcd__KeyValue item = ETCD__KEY_VALUE__INIT, *items[] = {&item};
    struct buffer output = BUFFER_NULL;
    struct json_writer writer = {0};

    (void)state;
    first.kvs = last.kvs = items;
    first.n_kvs = last.n_kvs = 1;
    first.count = 2;
    last.header = &header;
    header.member_id = UINT64_MAX;
    json_put_piece(&output, &writer, &first.base, false);
    json_put_piece(&output, &writer, &middle.base, false);
    json_put_piece(&output, &writer, &last.base, true);
    assert_text(&output,
                "{`count`:`2`,`kvs`:[{},{}],`header`:{`member_id`:`18446744073709551615`}}");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_number_below_the_range_is_refused),
        cmocka_unit_test(numbers_are_exact_or_refused),
        cmocka_unit_test(bytes_are_base64_in_any_variant),
        cmocka_unit_test(enums_are_names_or_numbers),
        cmocka_unit_test(members_may_be_camel_case_null_or_unknown),
        cmocka_unit_test(only_strings_may_have_characters_outside_ascii),
        cmocka_unit_test(strings_are_always_valid),
        cmocka_unit_test(pieces_share_one_array),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
