/* raftkvctl: its command line, what it prints, and its exit status. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <wordexp.h>

#include <cmocka.h>

#include "base/base64.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "proto/bytes.h"
#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/help.h"
#include "raftkvctl/core/option_rules.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output.h"
#include "raftkvctl/output/text.h"

enum { ARGUMENTS_MAX = 16 };

/* Parses words, of which the last is NULL; argv and what it points to outlive the call. */
static int parse(struct arguments *arguments, char **argv, const char *const *words) {
    int argc = 0;

    argv[argc++] = without_const("raftkvctl");
    for (; *words; words++)
        argv[argc++] = without_const(*words);
    argv[argc] = NULL;
    return command_arguments_parse(arguments, argc, argv, commands);
}

#define PARSE(arguments, ...)  \
    char *argv[ARGUMENTS_MAX]; \
    int result = parse(arguments, argv, (const char *const[]){__VA_ARGS__, NULL})

static void assert_refused(const char *const *words) {
    struct arguments arguments;
    char *argv[ARGUMENTS_MAX];

    assert_int_equal(parse(&arguments, argv, words), -EINVAL);
    arguments_deinit(&arguments);
}

#define REFUSED(...) assert_refused((const char *const[]){__VA_ARGS__, NULL})

static void no_endpoints_are_named_by_default(void **state) {
    struct arguments arguments;

    (void)state;
    unsetenv("RAFTKV_ENDPOINTS");
    PARSE(&arguments, "status");
    assert_int_equal(result, 0);
    assert_null(arguments.endpoints);
    assert_int_equal(arguments.timeout_ms, 20000);
    arguments_deinit(&arguments);
}

static void endpoints_come_from_the_environment_unless_given(void **state) {
    struct arguments arguments;

    (void)state;
    setenv("RAFTKV_ENDPOINTS", "a:1,[::1]:2", 1);
    {
        PARSE(&arguments, "status");
        assert_int_equal(result, 0);
        assert_string_equal(arguments.endpoints, "a:1 [::1]:2");
        arguments_deinit(&arguments);
    }
    {
        PARSE(&arguments, "--endpoints=b:3", "status");
        assert_int_equal(result, 0);
        assert_string_equal(arguments.endpoints, "b:3");
        arguments_deinit(&arguments);
    }
    unsetenv("RAFTKV_ENDPOINTS");
}

static void options_may_stand_on_both_sides_of_the_command(void **state) {
    struct arguments arguments;

    (void)state;
    PARSE(&arguments, "--output=json", "list", "prefix", "--limit", "7", "--timeout=1.5",
          "--keys-only", "--from=k");
    assert_int_equal(result, 0);
    assert_string_equal(arguments.command->name, "list");
    assert_true(arguments.json);
    assert_true(arguments.keys_only);
    assert_int_equal(arguments.limit, 7);
    assert_int_equal(arguments.timeout_ms, 1500);
    assert_string_equal(arguments.from, "k");
    assert_int_equal(arguments.positional_count, 1);
    assert_string_equal(arguments.positional[0], "prefix");
    arguments_deinit(&arguments);
}

static void arguments_behind_two_dashes_are_no_options(void **state) {
    struct arguments arguments;

    (void)state;
    PARSE(&arguments, "put", "--", "--raw", "-x");
    assert_int_equal(result, 0);
    assert_int_equal(arguments.positional_count, 2);
    assert_string_equal(arguments.positional[0], "--raw");
    assert_string_equal(arguments.positional[1], "-x");
    arguments_deinit(&arguments);
}

static void numbers_below_zero_are_arguments(void **state) {
    static const char *const numbers[] = {"-5", "-15", "-5.3", "-.5", "-0"};

    (void)state;
    for (size_t i = 0; i < 5; i++) {
        struct arguments arguments;

        PARSE(&arguments, "put", "temperature", numbers[i], "--timeout=7");
        assert_int_equal(result, 0);
        assert_int_equal(arguments.positional_count, 2);
        assert_string_equal(arguments.positional[0], "temperature");
        assert_string_equal(arguments.positional[1], numbers[i]);
        assert_int_equal(arguments.timeout_ms, 7000);
        arguments_deinit(&arguments);
    }
}

static void times_have_units(void **state) {
    static const struct {
        const char *text;
        uint32_t ms;
    } times[] = {{"--timeout=5s", 5000},      {"--timeout=500ms", 500},
                 {"--timeout=2 min", 120000}, {"--timeout=1min 30s", 90000},
                 {"--timeout=1h", 3600000},   {"--timeout=0.5", 500}};

    (void)state;
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        struct arguments arguments;

        PARSE(&arguments, times[i].text, "-o", "json", "status");
        assert_int_equal(result, 0);
        assert_int_equal(arguments.timeout_ms, times[i].ms);
        assert_true(arguments.json);
        arguments_deinit(&arguments);
    }
}

static void addresses_of_a_certificate_add_up(void **state) {
    struct arguments arguments;

    (void)state;
    PARSE(&arguments, "certificate", "node", "nodeA", "--address=a,b", "--days=7", "--address=c");
    assert_int_equal(result, 0);
    assert_string_equal(arguments.addresses, "a,b,c");
    assert_int_equal(arguments.days, 7);
    arguments_deinit(&arguments);
}

static void a_certificate_that_ends_soon_is_a_warning(void **state) {
    char name[] = "nodeA", issuer[] = "ours", addresses[] = "";
    struct certificate_summary summary = {.identity = {CERTIFICATE_NODE, name, addresses},
                                          .issuer = issuer,
                                          .until = time(NULL) + 3600};
    char *shown, *warnings;
    size_t shown_size, warnings_size;
    struct output output = {.file = open_memstream(&shown, &shown_size)};
    FILE *errors = open_memstream(&warnings, &warnings_size);
    struct certificate_list list;

    (void)state;
    certificate_list_begin(&list, &output, errors);
    certificate_list_add(&list, "tls.crt", &summary);
    summary.until -= 7200;
    certificate_list_add(&list, "tls.crt", &summary);
    summary.until += 2 * summary.until;
    certificate_list_add(&list, "tls.crt", &summary);
    certificate_list_end(&list);
    fclose(output.file);
    fclose(errors);
    assert_non_null(strstr(warnings, "of nodeA expires at"));
    assert_non_null(strstr(warnings, "of nodeA expired at"));
    assert_null(strchr(strchr(strchr(warnings, '\n') + 1, '\n') + 1, '\n'));
    free(shown);
    free(warnings);
}

static void endpoints_are_separated_as_people_write_them(void **state) {
    static const char *const lists[] = {"--endpoints=a:1, b:2", "--endpoints=a:1 b:2",
                                        "--endpoints= a:1,b:2,", "--endpoints=a:1 ,\tb:2\n"};

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct arguments arguments;

        PARSE(&arguments, lists[i], "status");
        assert_int_equal(result, 0);
        assert_string_equal(arguments.endpoints, "a:1 b:2");
        arguments_deinit(&arguments);
    }
}

static void help_is_shown_for_a_command_without_its_arguments(void **state) {
    struct arguments arguments;

    (void)state;
    PARSE(&arguments, "add-voter", "--help");
    assert_int_equal(result, 0);
    assert_true(arguments.help);
    assert_string_equal(arguments.command->name, "add-voter");
    arguments_deinit(&arguments);
}

static void wrong_usage_is_refused(void **state) {
    (void)state;
    REFUSED(NULL);
    REFUSED("fetch", "x");
    REFUSED("reject");
    REFUSED("get", "a", "b");
    REFUSED("status", "a");
    REFUSED("delete", "a", "--limit=1");
    REFUSED("--limit=1", "list");
    REFUSED("--endpoints=localhost", "status");
    REFUSED("--endpoints=,", "status");
    REFUSED("--endpoints=a:0", "status");
    REFUSED("--endpoints=::1:4711", "status");
    REFUSED("--output=xml", "status");
    REFUSED("--timeout=0", "status");
    REFUSED("--timeout=nan", "status");
    REFUSED("--timeout=5 fortnights", "status");
    REFUSED("--timeout=2h", "status");
    REFUSED("--timeout=-1", "status");
    REFUSED("put", "temperature", "-x");
    REFUSED("--timeout=3601", "status");
    REFUSED("list", "--limit=0");
    REFUSED("list", "--limit=-1");
    REFUSED("list", "--limit=99999999999999999999");
    REFUSED("--bus=system", "status");
    REFUSED("--node=a", "status");
    REFUSED("--bus=system", "--node=a/b", "status");
    REFUSED("--bus=system", "--node=a", "--endpoints=a:1", "status");
}

static int status_of(const char *const *words) {
    struct arguments arguments;
    char *argv[ARGUMENTS_MAX], *text = NULL;
    size_t size;
    struct invocation invocation = {.arguments = &arguments};
    FILE *errors = open_memstream(&text, &size);
    int status;

    assert_int_equal(parse(&arguments, argv, words), 0);
    if (option_rules_check(&arguments, errors) < 0)
        status = EXIT_STATUS_USAGE;
    else
        status = arguments.command->run(&invocation,
                                        &arguments); /* refused, so no transport is needed */
    command_failure_print(&invocation.failure, errors);
    fclose(errors);
    assert_non_null(strstr(text, "raftkvctl: "));
    free(text);
    arguments_deinit(&arguments);
    return status;
}

#define WRONG_USAGE(...) \
    assert_int_equal(status_of((const char *const[]){__VA_ARGS__, NULL}), EXIT_STATUS_USAGE)

static void a_put_has_one_condition(void **state) {
    (void)state;
    WRONG_USAGE("put", "k", "v", "--if-absent", "--if-revision=3");
    WRONG_USAGE("put", "k", "v", "--if-absent", "--if-value=");
    WRONG_USAGE("put", "k", "v", "--if-revision=3", "--if-value=x");
    REFUSED("put", "k", "v", "--if-revision=0");
    REFUSED("put", "k", "v", "--if-revision=x");
}

static void a_delete_has_a_key_or_a_whole_range(void **state) {
    (void)state;
    WRONG_USAGE("delete");
    WRONG_USAGE("delete", "k", "--prefix=p");
    WRONG_USAGE("delete", "k", "--from=a", "--to=b");
    WRONG_USAGE("delete", "--prefix=p", "--from=a", "--to=b");
    WRONG_USAGE("delete", "--from=a");
    WRONG_USAGE("delete", "--to=b");
    WRONG_USAGE("delete", "--prefix=");
    WRONG_USAGE("delete", "--from=a", "--to=");
    WRONG_USAGE("delete", "--from=", "--to=b");
    WRONG_USAGE("delete", "--prefix=p", "--previous");
    WRONG_USAGE("delete", "--prefix=p", "--if-revision=3");
}

static void a_lease_has_an_action_with_its_argument(void **state) {
    (void)state;
    REFUSED("lease", "extend");
    REFUSED("lease", "grant");
    WRONG_USAGE("lease", "grant", "soon");
    WRONG_USAGE("lease", "renew", "x");
    REFUSED("lease", "list", "5");
    REFUSED("lease");
    REFUSED("put", "k", "v", "--lease=0");
}

static void a_lock_has_a_name_and_a_command(void **state) {
    (void)state;
    WRONG_USAGE("lock", "a");
    WRONG_USAGE("lock", "a", "true");
    WRONG_USAGE("lock", "", "--", "true");
    WRONG_USAGE("--bus=system", "--node=n", "lock", "a", "--", "true");
    WRONG_USAGE("elect", "a");
    WRONG_USAGE("elect", "a", "--value=v", "--show");
    WRONG_USAGE("elect", "a", "--follow", "--", "true");
    REFUSED("lock", "a", "--ttl=never", "--", "true");
}

static void every_command_has_help(void **state) {
    (void)state;
    for (const struct command *c = commands; c->name; c++) {
        char *text = NULL;
        size_t size;
        FILE *file = open_memstream(&text, &size);

        help_print(file, commands, c);
        fclose(file);
        assert_non_null(strstr(text, c->name));
        assert_non_null(memmem(text, size, c->details, 40)); /* the rest is wrapped */
        free(text);
    }
}

static void check_example(const struct command *command, char *example) {
    char *line = strstr(example, "raftkvctl "), *warnings = NULL;
    size_t size;
    FILE *errors = open_memstream(&warnings, &size);
    struct arguments arguments;
    wordexp_t words;

    line[strcspn(line, "|>#")] = 0;
    assert_int_equal(wordexp(line, &words, WRDE_NOCMD), 0);
    assert_int_equal(
        command_arguments_parse(&arguments, (int)words.we_wordc, words.we_wordv, commands), 0);
    assert_ptr_equal(arguments.command, command);
    assert_int_equal(option_rules_check(&arguments, errors), 0);
    fclose(errors);
    assert_string_equal(warnings, "");
    free(warnings);
    arguments_deinit(&arguments);
    wordfree(&words);
}

static void every_command_has_valid_examples(void **state) {
    (void)state;
    for (const struct command *c = commands; c->name; c++) {
        _cleanup_free_ char *examples = c->run ? xstrdup(c->examples) : NULL;
        char *rest = examples, *example;

        while ((example = strsep(&rest, "\n")))
            check_example(c, example);
    }
}

static bool utf8(const char *text, size_t size) {
    return utf8_is_text((const uint8_t *)text, size);
}

static void only_valid_utf8_without_nul_is_text(void **state) {
    (void)state;
    assert_true(utf8("", 0));
    assert_true(utf8("a\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80\n", 11));
    assert_false(utf8("a\0b", 3));
    assert_false(utf8("\xff", 1));
    assert_false(utf8("\xc3", 1));     /* cut off */
    assert_false(utf8("\xc0\x80", 2)); /* longer than needed */
    assert_false(utf8("\xe0\x80\xaf", 3));
    assert_false(utf8("\xed\xa0\x80", 3));     /* a surrogate */
    assert_false(utf8("\xf4\x90\x80\x80", 4)); /* above U+10FFFF */
    assert_false(utf8("\xf8\x88\x80\x80\x80", 5));
    assert_false(utf8("\x80", 1));
}

static void assert_escaped(const char *bytes, size_t size, const char *expected) {
    char *text = text_escape((const uint8_t *)bytes, size);

    assert_string_equal(text, expected);
    free(text);
}

static void what_could_steer_a_terminal_is_escaped(void **state) {
    (void)state;
    assert_escaped("plain \xc3\xa4", 8, "plain \xc3\xa4");
    assert_escaped("a\\b\n\r\t", 6, "a\\\\b\\n\\r\\t");
    assert_escaped("\x1b[31m", 5, "\\x1b[31m");
    assert_escaped("\0\x7f\xff", 3, "\\x00\\x7f\\xff");
    assert_escaped("\xc2\x9b", 2, "\\xc2\\x9b");          /* C1 */
    assert_escaped("\xe2\x80\xae", 3, "\\xe2\\x80\\xae"); /* right-to-left override */
    assert_escaped("\xc3", 1, "\\xc3");
}

/* Long texts are examined in runs of several bytes. */
static void a_byte_is_treated_alike_at_each_place_of_a_long_text(void **state) {
    (void)state;
    for (unsigned number = 0; number <= UINT8_MAX; number++)
        for (size_t place = 0; place < 40; place++) {
            uint8_t byte = (uint8_t)number, text[40];
            _cleanup_free_ char *alone = text_escape(&byte, 1), *expected = NULL;

            memset(text, 'a', sizeof text);
            expected = xasprintf("%.*s%s%.*s", (int)place, (char *)text, alone,
                                 (int)(sizeof text - place - 1), (char *)text);
            text[place] = byte;
            assert_escaped((char *)text, sizeof text, expected);
            assert_int_equal(utf8_is_text(text, sizeof text), byte > 0 && byte < 0x80);
        }
}

static void base64_input_must_be_canonical_apart_from_white_space(void **state) {
    static const char *const accepted[] = {"Zg==", " Z\tg\r\n= =\v\f"};
    static const char *const refused[] = {"Zg", "Zg=", "Zg===", "Zh==", "-_8=", "=", "Zg==Zg=="};
    uint8_t bytes[16];
    size_t size;

    (void)state;
    for (size_t i = 0; i < sizeof accepted / sizeof *accepted; i++) {
        struct bytes text = {(const uint8_t *)accepted[i], strlen(accepted[i])};

        assert_true(base64_decode_strict(text, bytes, &size));
        assert_true(size == 1 && bytes[0] == 'f');
    }
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        struct bytes text = {(const uint8_t *)refused[i], strlen(refused[i])};

        assert_false(base64_decode_strict(text, bytes, &size));
    }
}

static void base64_is_padded(void **state) {
    static const char *const expected[] = {"", "Zg==", "Zm8=", "Zm9v", "Zm9vYg=="};

    (void)state;
    for (size_t i = 0; i < 5; i++) { /* RFC 4648, section 10 */
        char *text = text_base64((const uint8_t *)"foobar", i);

        assert_string_equal(text, expected[i]);
        free(text);
    }
}

static char *printed;
static size_t printed_size;

static struct output output_to_memory(bool json) {
    printed = NULL;
    return (struct output){.file = open_memstream(&printed, &printed_size), .json = json};
}

static void assert_printed(struct output *output, const char *expected) {
    fclose(output->file);
    assert_string_equal(printed, expected);
    free(printed);
}

static void print_value(const struct output *output, const char *value, size_t size, bool raw) {
    Raftkv__V1__KeyValue item = RAFTKV__V1__KEY_VALUE__INIT;
    Raftkv__V1__GetResponse response = RAFTKV__V1__GET_RESPONSE__INIT;

    item.key = bytes_field("k", 1);
    item.value = bytes_field(value, size);
    item.create_revision = 1;
    item.modify_revision = 2;
    item.version = 3;
    response.item = &item;
    response.revision = UINT64_MAX;
    output_get(output, &response, raw);
}

static void get_prints_the_value_alone(void **state) {
    struct output output = output_to_memory(false);

    (void)state;
    print_value(&output, "a\x1b", 2, false);
    print_value(&output, "b", 1, true);
    print_value(&output, "", 0, false);
    assert_printed(&output, "a\x1b\nb\n");
}

static void get_escapes_on_a_terminal_what_is_not_text(void **state) {
    struct output output = output_to_memory(false);

    (void)state;
    output.terminal = true;
    print_value(&output, "a\x1b", 2, false);
    print_value(&output, "two\nlines", 9, false);
    print_value(&output, "\x1b", 1, true);
    assert_printed(&output, "a\\x1b\ntwo\nlines\n\x1b");
}

static void json_gives_text_as_strings_and_other_bytes_as_base64(void **state) {
    struct output output = output_to_memory(true);

    (void)state;
    print_value(&output, "\"x\"", 3, false);
    print_value(&output, "\xff", 1, true);
    assert_printed(&output, "{ \"key\": \"k\", \"value\": \"\\\"x\\\"\", \"create_revision\": 1, "
                            "\"modify_revision\": 2, \"version\": 3, \"revision\": "
                            "18446744073709551615 }\n"
                            "{ \"key\": \"k\", \"value_base64\": \"/w==\", \"create_revision\": 1, "
                            "\"modify_revision\": 2, \"version\": 3, \"revision\": "
                            "18446744073709551615 }\n");
}

static void values_in_json_are_escaped_as_json_c_escapes_them(void **state) {
    char value[] = "a value that is longer than a run, with ? and \xc3\xa4", *place = strchr(value, '?');

    (void)state;
    for (int character = 1; character < 0x80; character++) {
        struct json_object *ours = json_object_new_object(), *theirs = json_object_new_object();
        ProtobufCBinaryData bytes = bytes_field(value, strlen(value));

        *place = (char)character;
        json_add_bytes(ours, "value", &bytes);
        json_add_string(theirs, "value", value);
        assert_string_equal(json_object_to_json_string_ext(ours, JSON_C_TO_STRING_NOSLASHESCAPE),
                            json_object_to_json_string_ext(theirs, JSON_C_TO_STRING_NOSLASHESCAPE));
        json_object_put(ours);
        json_object_put(theirs);
    }
}

static void print_previous_values(const struct output *output) {
    Raftkv__V1__KeyValue item = RAFTKV__V1__KEY_VALUE__INIT, *items[] = {&item};
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;
    Raftkv__V1__DeleteResponse delete = RAFTKV__V1__DELETE_RESPONSE__INIT;

    item.key = bytes_field("k", 1);
    item.value = bytes_field("a\n", 2);
    item.modify_revision = 2;
    put.revision = 3;
    output_put(output, &put, true);
    put.previous = &item;
    output_put(output, &put, true);
    delete.revision = 4;
    delete.existed = true;
    delete.previous = items;
    delete.n_previous = 1;
    delete.deleted = 1;
    output_delete(output, &delete, true);
    output_delete_range(output, &delete);
}

static void what_a_key_was_before_is_shown(void **state) {
    struct output output = output_to_memory(false);

    (void)state;
    print_previous_values(&output);
    assert_printed(&output, "revision 3\n"
                            "revision 3\nprevious revision 2: a\\n\n"
                            "deleted\nprevious revision 2: a\\n\n"
                            "deleted 1 key\n");
    output = output_to_memory(true);
    print_previous_values(&output);
    assert_printed(&output, "{ \"revision\": 3, \"created\": false, \"previous\": null }\n"
                            "{ \"revision\": 3, \"created\": false, \"previous\": { \"key\": "
                            "\"k\", \"value\": \"a\\n\", "
                            "\"create_revision\": 0, \"modify_revision\": 2, \"version\": 0 } }\n"
                            "{ \"revision\": 4, \"existed\": true, \"previous\": { \"key\": \"k\", "
                            "\"value\": \"a\\n\", "
                            "\"create_revision\": 0, \"modify_revision\": 2, \"version\": 0 } }\n"
                            "{ \"revision\": 4, \"deleted\": 1 }\n");
}

static void print_list(const struct output *output) {
    Raftkv__V1__KeyValue first = RAFTKV__V1__KEY_VALUE__INIT, second = first;
    Raftkv__V1__KeyValue *one[] = {&first}, *two[] = {&second};
    Raftkv__V1__ListResponse page = RAFTKV__V1__LIST_RESPONSE__INIT;
    struct output_list list;

    first.key = bytes_field("a", 1);
    first.value = bytes_field("\n", 1);
    second.key = bytes_field("longer", 6);
    second.value = bytes_field("v", 1);
    output_list_begin(&list, output, false);
    page.items = one;
    page.n_items = 1;
    output_list_page(&list, &page);
    page.items = two;
    output_list_page(&list, &page);
    output_list_end(&list, 9, true, NULL, NULL);
}

static void a_list_of_several_pages_is_one_output(void **state) {
    struct output output = output_to_memory(true);

    (void)state;
    print_list(&output);
    assert_printed(&output,
                   "{ \"items\": [ { \"key\": \"a\", \"value\": \"\\n\", \"create_revision\": 0, "
                   "\"modify_revision\": 0, \"version\": 0 }, { \"key\": \"longer\", \"value\": "
                   "\"v\", \"create_revision\": 0, \"modify_revision\": 0, \"version\": 0 } ], "
                   "\"revision\": 9, \"more\": true }\n");
    output = output_to_memory(false);
    print_list(&output);
    assert_printed(&output, "KEY  REVISION  VERSION  VALUE\n"
                            "a    0         0        \\n\n"
                            "longer  0         0        v\n");
}

static void print_keys(const struct output *output) {
    Raftkv__V1__KeyValue first = RAFTKV__V1__KEY_VALUE__INIT, second = first;
    Raftkv__V1__KeyValue *items[] = {&first, &second};
    Raftkv__V1__ListResponse page = RAFTKV__V1__LIST_RESPONSE__INIT;
    struct output_list list;

    first.key = bytes_field("two\nlines", 9);
    second.key = bytes_field("b", 1);
    page.items = items;
    page.n_items = 2;
    output_list_begin(&list, output, true);
    output_list_page(&list, &page);
    output_list_end(&list, 9, false, NULL, NULL);
}

static void keys_alone_are_lines_in_a_pipe_and_a_table_on_a_terminal(void **state) {
    struct output output = output_to_memory(false);

    (void)state;
    print_keys(&output);
    assert_printed(&output, "two\\nlines\nb\n");
    output = output_to_memory(false);
    output.terminal = true;
    print_keys(&output);
    assert_printed(&output, "KEY         REVISION  VERSION\n"
                            "two\\nlines  0         0\n"
                            "b           0         0\n");
}

static void a_cell_is_shortened_between_characters(void **state) {
    static const char *const headers[] = {"A", "B", NULL};
    struct output output = output_to_memory(false);
    struct table *table = table_new(headers);

    (void)state;
    table_limit_width(table, 10); /* the last column still gets 24 */
    table_add_format(table, "1");
    table_add_format(table, "01234567890123456789üüüü");
    table_add_format(table, "2");
    table_add_format(table, "01234567890123456789üüüüü");
    table_print(table, output.file, false);
    table_free(table);
    assert_printed(&output, "A  B\n1  01234567890123456789üüüü\n2  01234567890123456789ü...\n");
}

static void the_times_of_a_lease_are_rounded_as_by_printf(void **state) {
    static const uint64_t bases[] = {0, 9000, 999999000, 1000000000, 9000000000000};
    Raftkv__V1__Lease lease = RAFTKV__V1__LEASE__INIT;

    (void)state;
    lease.id = UINT64_MAX;
    for (size_t i = 0; i < sizeof bases / sizeof *bases; i++)
        for (uint64_t ms = bases[i]; ms < bases[i] + 1000; ms++) {
            struct output output = output_to_memory(false);
            _cleanup_free_ char *ttl = xasprintf("%-7g", (double)ms / 1000);
            _cleanup_free_ char *left = xasprintf("%-9.1f", (double)ms / 1000);
            _cleanup_free_ char *expected =
                xasprintf("%-20s  %-*s  %-*s  KEYS\n18446744073709551615  %s  %s  0\n", "LEASE",
                          (int)strlen(ttl), "SECONDS", (int)strlen(left), "REMAINING", ttl, left);

            lease.ttl_ms = lease.remaining_ms = ms;
            output_lease(&output, &lease);
            assert_printed(&output, expected);
        }
}

static void a_count_is_a_number_alone(void **state) {
    struct output output = output_to_memory(false);

    (void)state;
    WRONG_USAGE("list", "--count", "--limit=3");
    WRONG_USAGE("list", "--count", "--keys-only");
    output_count(&output, 3, 9);
    output.json = true;
    output_count(&output, 3, 9);
    assert_printed(&output, "3\n{ \"count\": 3, \"revision\": 9 }\n");
}

static int report_error(FILE *file, Raftkv__V1__Error *error) {
    struct invocation invocation = {0};
    int status = fail_call(&invocation, 0, &(Response){.error = error}, NULL);

    command_failure_print(&invocation.failure, file);
    return status;
}

static void an_error_of_a_node_has_its_own_exit_status(void **state) {
    Raftkv__V1__Error error;
    struct output output = output_to_memory(false);

    (void)state;
    raftkv__v1__error__init(&error);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND;
    error.message = without_const("There is no key \"x\".");
    assert_int_equal(report_error(output.file, &error), 12);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_TIMEOUT;
    error.message = without_const("It took\x1b too long.");
    error.outcome_unknown = true;
    assert_int_equal(report_error(output.file, &error), 17);
    assert_printed(&output, "raftkvctl: NotFound: There is no key \"x\".\n"
                            "raftkvctl: Timeout: It took\\x1b too long. The outcome is unknown: it "
                            "may or may not take effect.\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_endpoints_are_named_by_default),
        cmocka_unit_test(endpoints_come_from_the_environment_unless_given),
        cmocka_unit_test(options_may_stand_on_both_sides_of_the_command),
        cmocka_unit_test(arguments_behind_two_dashes_are_no_options),
        cmocka_unit_test(numbers_below_zero_are_arguments),
        cmocka_unit_test(times_have_units),
        cmocka_unit_test(addresses_of_a_certificate_add_up),
        cmocka_unit_test(a_certificate_that_ends_soon_is_a_warning),
        cmocka_unit_test(endpoints_are_separated_as_people_write_them),
        cmocka_unit_test(help_is_shown_for_a_command_without_its_arguments),
        cmocka_unit_test(wrong_usage_is_refused),
        cmocka_unit_test(a_put_has_one_condition),
        cmocka_unit_test(a_delete_has_a_key_or_a_whole_range),
        cmocka_unit_test(a_lease_has_an_action_with_its_argument),
        cmocka_unit_test(a_lock_has_a_name_and_a_command),
        cmocka_unit_test(every_command_has_help),
        cmocka_unit_test(every_command_has_valid_examples),
        cmocka_unit_test(only_valid_utf8_without_nul_is_text),
        cmocka_unit_test(what_could_steer_a_terminal_is_escaped),
        cmocka_unit_test(base64_is_padded),
        cmocka_unit_test(a_byte_is_treated_alike_at_each_place_of_a_long_text),
        cmocka_unit_test(base64_input_must_be_canonical_apart_from_white_space),
        cmocka_unit_test(get_prints_the_value_alone),
        cmocka_unit_test(get_escapes_on_a_terminal_what_is_not_text),
        cmocka_unit_test(json_gives_text_as_strings_and_other_bytes_as_base64),
        cmocka_unit_test(values_in_json_are_escaped_as_json_c_escapes_them),
        cmocka_unit_test(what_a_key_was_before_is_shown),
        cmocka_unit_test(a_list_of_several_pages_is_one_output),
        cmocka_unit_test(keys_alone_are_lines_in_a_pipe_and_a_table_on_a_terminal),
        cmocka_unit_test(a_cell_is_shortened_between_characters),
        cmocka_unit_test(the_times_of_a_lease_are_rounded_as_by_printf),
        cmocka_unit_test(a_count_is_a_number_alone),
        cmocka_unit_test(an_error_of_a_node_has_its_own_exit_status),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
