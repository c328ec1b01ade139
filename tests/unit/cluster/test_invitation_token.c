/* The format of tokens. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <ctype.h>

#include "cluster/invitation_token.h"
#include "base/memory.h"

static const struct invitation_token sample = {
    .is_node = true,
    .fingerprint = {1, 2, 3, [31] = 255},
    .cluster_id = 0x1122334455667788,
    .id = 300,
    .secret = {9, 8, [15] = 7},
    .name = "nodeB",
    .addresses = {"192.0.2.1:4711", "[2001:db8::1]:4711"},
    .address_count = 2,
};

static void expect_parsed(const char *text, const struct invitation_token *expected) {
    _cleanup_free_ char *wanted = invitation_token_format(expected), *again = NULL;
    struct invitation_token token;

    assert_int_equal(invitation_token_parse(text, &token, NULL), 0);
    assert_int_equal(token.cluster_id, expected->cluster_id);
    assert_int_equal(token.id, expected->id);
    assert_string_equal(token.name, expected->name);
    again = invitation_token_format(&token);
    assert_string_equal(again, wanted);
}

static void expect_refused(const char *text, const char *reason) {
    struct invitation_token token;
    struct failure failure;

    assert_int_equal(invitation_token_parse(text, &token, &failure), ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(failure.message, reason));
}

static void a_token_is_one_word_at_every_length(void **state) {
    struct invitation_token token = sample;

    (void)state;
    token.is_node = false;
    token.id = UINT64_MAX;
    for (size_t length = 1; length <= USER_NAME_MAX; length++) {
        _cleanup_free_ char *text = NULL;

        memset(token.name, 0, sizeof token.name);
        memset(token.name, 'u', length);
        text = invitation_token_format(&token);
        assert_int_equal(strspn(text, "abcdefghijklmnopqrstuvwxyz234567_"), strlen(text));
        expect_parsed(text, &token);
    }
}

static void line_breaks_and_case_do_not_matter(void **state) {
    _cleanup_free_ char *text = invitation_token_format(&sample);
    _cleanup_free_ char *pasted = xasprintf(" %.80s\r\n  %s\n", text, text + 80);

    (void)state;
    for (char *at = pasted; *at; at++)
        *at = (char)toupper(*at);
    expect_parsed(pasted, &sample);
}

static void each_changed_or_missing_character_is_noticed(void **state) {
    _cleanup_free_ char *text = invitation_token_format(&sample);

    (void)state;
    for (size_t i = 0; text[i]; i++) {
        const char *reason = i < strlen(INVITATION_TOKEN_PREFIX) ? "is not the token" : "altered";
        const char original = text[i];

        text[i] = original == 'a' ? 'b' : 'a';
        expect_refused(text, reason);
        text[i] = '\0';
        expect_refused(text, reason);
        text[i] = original;
    }
}

static void a_name_or_address_that_is_unsafe_to_use_is_refused(void **state) {
    struct invitation_token tokens[] = {sample, sample, sample};

    (void)state;
    strcpy(tokens[0].name, "../x");
    strcpy(tokens[1].addresses[1], "host:1\nKey=value");
    tokens[2].address_count = 0;
    for (size_t i = 0; i < sizeof tokens / sizeof *tokens; i++) {
        _cleanup_free_ char *text = invitation_token_format(&tokens[i]);

        expect_refused(text, "invalid contents");
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_is_one_word_at_every_length),
        cmocka_unit_test(line_breaks_and_case_do_not_matter),
        cmocka_unit_test(each_changed_or_missing_character_is_noticed),
        cmocka_unit_test(a_name_or_address_that_is_unsafe_to_use_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
