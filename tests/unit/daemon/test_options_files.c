/* The files of a configuration: lines, drop-ins, and what can't be read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include "tests/support/options_fixture.h"

static void what_another_version_may_know_is_a_warning(void **state) {
    struct fixture *f = *state;
    struct options options;

    put(f, "nodeA.conf",
        "Early=1\n"
        "[Node]\n"
        "Colour=green\n"
        "[Snapshots]\n"
        "Every=1\n"
        "[Raft]\n"
        "HeartbeatSec=50ms\n");
    assert_int_equal(load(f, &options), 0);
    assert_string_equal(f->said, "w nodeA.conf:1: the setting is outside any section, ignored\n"
                                 "w nodeA.conf:3: unknown key Colour= in [Node], ignored\n"
                                 "w nodeA.conf:4: unknown section [Snapshots], ignored\n");
    assert_int_equal(options.heartbeat, 50);
}

static void
what_is_like_a_key_or_stands_elsewhere_is_an_error_that_says_what_is_meant(void **state) {
    static const struct {
        const char *text, *said;
    } table[] = {
        {"[node]\nBootstrap=yes\n", "1: unknown section [node]; did you mean [Node]?"},
        {"[ Raft ]\nHeartbeatSec=50ms\n", "1: unknown section [ Raft ]; did you mean [Raft]?"},
        {"[Node]\nbootstrap=yes\n", "2: unknown key bootstrap=; did you mean Bootstrap= under "
                                    "[Node]?"},
        {"[Node]\nBotstrap=yes\n", "2: unknown key Botstrap=; did you mean Bootstrap= under "
                                   "[Node]?"},
        {"[Node]\ndata-directory=/x\n", "2: unknown key data-directory=; did you mean "
                                        "DataDirectory= under [Node]?"},
        {"[Raft]\nElectionTimeout=1s\n", "2: unknown key ElectionTimeout=; did you mean "
                                         "ElectionTimeoutSec= under [Raft]?"},
        {"[Node]\nHeartbeatSec=50ms\n", "2: HeartbeatSec= belongs under [Raft], not under [Node]"},
        {"[Server]\nBootstrap=yes\n", "2: Bootstrap= belongs under [Node], not under [Server]"},
        {"Bootstrap=yes\n", "1: Bootstrap= belongs under [Node], but is outside any section"},
        {"bootstrap=yes\n", "1: unknown key bootstrap=; did you mean Bootstrap= under [Node]?"},
    };

    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        struct fixture *f = *state;
        _cleanup_free_ char *said = xasprintf("e nodeA.conf:%s\n", table[i].said);
        struct options options;

        put(f, "nodeA.conf", table[i].text);
        assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
        assert_non_null(strstr(f->said, said));
    }
}

static void a_line_without_an_equals_sign_is_an_error(void **state) {
    static const char *const lines[] = {"MaxConnections 5",
                                        "ListenClients 127.0.0.1:4711",
                                        "Join db1:4712 db2:4712",
                                        "db2:4712",
                                        "=5",
                                        "\"Bootstrap\"=yes"};

    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        _cleanup_free_ char *text = xasprintf("[Node]\n%s\n", lines[i]);

        bad(*state, text,
            "e nodeA.conf:2: the line is neither KEY=VALUE, nor [SECTION], nor a comment\n");
    }
    assert_string_equal(good(*state, "[Node]\nListenClients: [::1]:1\n").listen_clients, "[::1]:1");
}

static void comments_and_quotes_are_taken_off_a_value(void **state) {
    struct options o = good(*state, "[Node] # this node\n"
                                    "MaxConnections=5 # few\n"
                                    "MaxInFlight=6\t; fewer # still\n"
                                    "Bootstrap=\"yes\" # quoted\n"
                                    "DataDirectory=/srv/kv ; the fast disk\n"
                                    "ListenPeers= # the default\n"
                                    "StopTimeoutSec='5s'\n");

    assert_int_equal(o.max_connections, 5);
    assert_int_equal(o.max_in_flight, 6);
    assert_true(o.bootstrap);
    assert_string_equal(o.data_directory, "/srv/kv");
    assert_string_equal(o.listen_peers, "127.0.0.1:4712");
    assert_int_equal(o.stop_timeout, 5000);
    bad(*state, "[Node]\nBootstrap=\"yes\n",
        "e nodeA.conf:2: Bootstrap=\"yes is invalid: the closing quote is missing\n");
    bad(*state, "[Node]\nBootstrap='yes' no\n",
        "e nodeA.conf:2: Bootstrap='yes' no is invalid: there is text after the closing quote\n");
    bad(*state, "[Node]\nJoin=a:1 \\\n",
        "e nodeA.conf:2: Join=a:1 \\ is invalid: a value cannot continue on the next line\n");
}

static void a_path_may_hold_what_looks_like_a_comment(void **state) {
    static const char *const paths[] = {"/srv/a#b", "/srv/a;b c", "/srv/#1/kv"};
    static const char *const doubtful[] = {
        "/srv/kv  # the fast disk", "/srv/kv\t#1", "/srv/kv // fast", "/srv/kv;", "/srv/kv\\",
        "/srv/kv\xC2\xA0"};
    struct fixture *f = *state;
    struct options options;

    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        _cleanup_free_ char *text = xasprintf("[Node]\nDataDirectory=%s\n", paths[i]);

        assert_string_equal(good(f, text).data_directory, paths[i]);
    }
    for (size_t i = 0; i < sizeof doubtful / sizeof *doubtful; i++) {
        _cleanup_free_ char *text = xasprintf("[Node]\nDataDirectory=%s\n", doubtful[i]);
        _cleanup_free_ char *quoted = xasprintf("[Node]\nDataDirectory=\"%s\"\n", doubtful[i]);

        put(f, "nodeA.conf", text);
        assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
        assert_non_null(strstr(f->said, "put the path in quotes"));
        assert_string_equal(good(f, quoted).data_directory, doubtful[i]);
    }
}

/* The " #" in this path looks like the start of a comment. But a node that already has its data in
 * such a directory must keep using it. */
static void a_directory_that_is_there_is_taken_as_it_is_written(void **state) {
    struct fixture *f = *state;
    _cleanup_free_ char *path = xasprintf("%s/disk #1", f->directory);
    _cleanup_free_ char *text = xasprintf("[Node]\nDataDirectory=%s\n", path);
    struct options options;

    assert_int_equal(mkdir(path, 0700), 0);
    put(f, "nodeA.conf", text);
    assert_int_equal(load(f, &options), 0);
    assert_string_equal(options.data_directory, path);
    assert_non_null(strstr(f->said, "w nodeA.conf:2: DataDirectory="));
}

static void a_key_that_is_set_twice_in_a_file_is_a_warning(void **state) {
    struct fixture *f = *state;
    struct options options;

    put(f, "nodeA.conf", "[Node]\nMaxConnections=5\nMaxConnections=6\n");
    assert_int_equal(load(f, &options), 0);
    assert_int_equal(options.max_connections, 6);
    assert_string_equal(
        f->said,
        "w nodeA.conf:3: MaxConnections= is also set in line 2; the later value is used\n");
}

static void utf16_is_refused_by_its_name(void **state) {
    static const char little[] = "\xFF\xFE[\0N\0o\0d\0e\0]\0\n", big[] = "\0[\0N\0o\0d\0e\0]\0\n";
    struct fixture *f = *state;
    struct options options;

    put_bytes(f, "nodeA.conf", little, sizeof little);
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(f->said,
                        "e nodeA.conf:0: the file is written in UTF-16; save it as UTF-8\n");
    put_bytes(f, "nodeA.conf", big, sizeof big - 1);
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(f->said,
                        "e nodeA.conf:0: the file is written in UTF-16; save it as UTF-8\n");
}

static void note_origin(void *data, const struct option_key *key, const struct options *options,
                        const char *file, unsigned line) {
    struct fixture *f = data;
    char value[OPTION_VALUE_MAX];

    if (file)
        sprintf(f->said + strlen(f->said), "%s=%s %s:%u\n", key->name,
                option_value(options, key, value), file + strlen(f->directory) + 1, line);
}

static void each_value_is_told_with_its_origin(void **state) {
    struct fixture *f = *state;
    struct options options;

    make_drop_ins(f);
    put(f, "nodeA.conf", "[Node]\nMaxConnections=5\nMaxInFlight=7\n");
    put(f, "nodeA.conf.d/10.conf", "\n[Node]\nMaxConnections=6\n");
    assert_int_equal(options_load_from(&options, "nodeA", f->file, remember, f, note_origin), 0);
    assert_string_equal(f->said, "MaxConnections=6 nodeA.conf.d/10.conf:3\n"
                                 "MaxInFlight=7 nodeA.conf:3\n");
}

static void all_errors_are_reported_at_once_and_nothing_is_returned(void **state) {
    struct fixture *f = *state;
    struct options options;

    memset(&options, 0x5a, sizeof options);
    put(f, "nodeA.conf",
        "[Node]\n"
        "MaxConnections=many\n"
        "no assignment\n"
        "Colour=green\n"
        "[Raft\n"
        "[Raft] x\n"
        "Bootstrap=2\n");
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(
        f->said,
        "e nodeA.conf:2: MaxConnections=many is invalid; expected a whole number from 1 to 100000\n"
        "e nodeA.conf:3: the line is neither KEY=VALUE, nor [SECTION], nor a comment\n"
        "w nodeA.conf:4: unknown key Colour= in [Node], ignored\n"
        "e nodeA.conf:5: the section header has no closing bracket\n"
        "e nodeA.conf:6: there is text after the section header\n"
        "e nodeA.conf:7: Bootstrap=2 is invalid; expected yes or no\n");
    assert_int_equal(options.heartbeat, UINT64_C(0x5a5a5a5a5a5a5a5a));
}

static void a_malformed_last_line_is_reported_too(void **state) {
    bad(*state, "[Node]\nBootstrap",
        "e nodeA.conf:2: the line is neither KEY=VALUE, nor [SECTION], nor a comment\n");
}

static void drop_ins_are_read_in_order_of_their_names_and_the_last_wins(void **state) {
    struct fixture *f = *state;
    struct options options;

    make_drop_ins(f);
    put(f, "nodeA.conf", "[Node]\nMaxConnections=1\nMaxInFlight=1\nBootstrap=yes\n");
    put(f, "nodeA.conf.d/20-b.conf", "[Node]\nMaxConnections=20\n");
    put(f, "nodeA.conf.d/10-a.conf", "[Node]\nMaxConnections=10\nMaxInFlight=10\n");
    put(f, "nodeA.conf.d/90-c.conf.bak", "[Node]\nMaxConnections=90\n");
    put(f, "nodeA.conf.d/.95.conf", "[Node]\nMaxConnections=95\n");
    put(f, "nodeA.conf.d/B.conf", "[Node]\nStateCacheBytes=2M\n");
    put(f, "nodeA.conf.d/a.conf", "[Node]\nStateCacheBytes=3M\n");
    assert_int_equal(load(f, &options), 0);
    assert_string_equal(f->said, "");
    assert_int_equal(options.max_connections, 20);
    assert_int_equal(options.max_in_flight, 10);
    assert_int_equal(options.state_cache_size, 3 << 20);
    assert_true(options.bootstrap);
}

static void an_error_in_a_drop_in_names_the_drop_in(void **state) {
    struct fixture *f = *state;

    make_drop_ins(f);
    put(f, "nodeA.conf.d/10.conf", "\n[Node]\nBootstrap=2\n");
    put(f, "nodeA.conf.d/20.conf", "[Raft]\nHeartbeatSec=400ms\n");
    bad(f, "",
        "e nodeA.conf.d/10.conf:3: Bootstrap=2 is invalid; expected yes or no\n"
        "e nodeA.conf.d/20.conf:2: HeartbeatSec=400ms is invalid; expected at most a third of "
        "ElectionTimeoutSec=1s (the default), which is 333ms\n");
}

static void a_section_does_not_reach_into_the_next_file(void **state) {
    struct fixture *f = *state;
    struct options options;

    make_drop_ins(f);
    put(f, "nodeA.conf", "[Node]\n");
    put(f, "nodeA.conf.d/10.conf", "Bootstrap=yes\n");
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(
        f->said,
        "e nodeA.conf.d/10.conf:1: Bootstrap= belongs under [Node], but is outside any section\n");
}

static void an_empty_value_goes_back_to_the_default(void **state) {
    struct fixture *f = *state;
    struct options options;

    make_drop_ins(f);
    put(f, "nodeA.conf", "[Node]\nMaxConnections=5\nDataDirectory=/x\nAdvertisePeers=a:1\n");
    put(f, "nodeA.conf.d/10.conf", "[Node]\nMaxConnections=\nDataDirectory=\nAdvertisePeers=\n");
    assert_int_equal(load(f, &options), 0);
    assert_string_equal(f->said, "");
    assert_int_equal(options.max_connections, 15000);
    assert_string_equal(options.data_directory, "/var/lib/raftkv/nodeA");
    assert_string_equal(options.advertise_peers, "127.0.0.1:4712");
}

static void indented_lines_comments_and_windows_line_ends_are_read(void **state) {
    struct options o = good(*state, "\xEF\xBB\xBF"
                                    "; a comment\r\n"
                                    "  # another\r\n"
                                    "\t[Node]\r\n"
                                    "MaxConnections=5\r\n"
                                    "   MaxInFlight=6\r\n"
                                    "\r\n"
                                    "   \r\n"
                                    "\tBootstrap = on");

    assert_int_equal(o.max_connections, 5);
    assert_int_equal(o.max_in_flight, 6);
    assert_true(o.bootstrap);
}

static void a_long_line_is_read_and_an_overlong_one_is_an_error(void **state) {
    static char text[20000];
    struct options options;
    int n;

    n = sprintf(text, "[Node]\nDataDirectory=/");
    memset(text + n, 'x', 1000);
    text[n + 1000] = 0;
    assert_int_equal(strlen(good(*state, text).data_directory), 1001);

    memset(text + n, 'x', 9000);
    strcpy(text + n + 9000, "\nBootstrap=2\n");
    put(*state, "nodeA.conf", text);
    assert_int_equal(load(*state, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(((struct fixture *)*state)->said,
                        "e nodeA.conf:2: the line is longer than the limit of 8190 bytes\n"
                        "e nodeA.conf:3: Bootstrap=2 is invalid; expected yes or no\n");
}

static void a_nul_byte_is_an_error(void **state) {
    static const char text[] = "[Node]\nMaxConnections=5\0 6\nBootstrap=2\n";
    struct fixture *f = *state;
    struct options options;

    put_bytes(f, "nodeA.conf", text, sizeof text - 1);
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(f->said, "e nodeA.conf:2: the line contains a NUL byte\n"
                                 "e nodeA.conf:3: Bootstrap=2 is invalid; expected yes or no\n");
}

static void control_characters_of_a_value_are_not_repeated(void **state) {
    bad(*state, "[Node]\nBootstrap=a\033[2Jb\n",
        "e nodeA.conf:2: Bootstrap=a?[2Jb is invalid; expected yes or no\n");
}

static void a_huge_file_is_refused(void **state) {
    struct fixture *f = *state;
    struct options options;

    put(f, "nodeA.conf", "[Node]\n");
    assert_int_equal(truncate(f->file, 1 << 30), 0);
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(f->said,
                        "e nodeA.conf:2: the file is larger than the limit of 1048576 bytes\n");
}

static void a_missing_file_is_an_error_that_says_it_may_be_empty(void **state) {
    struct fixture *f = *state;
    struct options options;

    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(
        f->said, "e nodeA.conf:0: no such file; create it (an empty file selects the defaults)\n");
}

static void what_can_not_be_read_is_an_error(void **state) {
    struct fixture *f = *state;
    struct options options;
    _cleanup_free_ char *drop_in = xasprintf("%s.d/10.conf", f->file);
    _cleanup_free_ char *drop_ins = xasprintf("%s.d", f->file);

    /* A directory, which root can't read either. */
    assert_int_equal(mkdir(f->file, 0700), 0);
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(f->said, "e nodeA.conf:0: cannot read the file: Is a directory\n");
    assert_int_equal(rmdir(f->file), 0);

    make_drop_ins(f);
    put(f, "nodeA.conf", "");
    assert_int_equal(symlink("10.conf", drop_in), 0);
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(
        f->said,
        "e nodeA.conf.d/10.conf:0: cannot open the file: Too many levels of symbolic links\n");
    assert_int_equal(unlink(drop_in), 0);

    assert_int_equal(rmdir(drop_ins), 0);
    put(f, "nodeA.conf.d", "");
    assert_int_equal(load(f, &options), ERROR_INVALID_ARGUMENT);
    assert_string_equal(f->said, "e nodeA.conf.d:0: cannot list the drop-ins: Not a directory\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(what_another_version_may_know_is_a_warning),
        TEST(what_is_like_a_key_or_stands_elsewhere_is_an_error_that_says_what_is_meant),
        TEST(a_line_without_an_equals_sign_is_an_error),
        TEST(comments_and_quotes_are_taken_off_a_value),
        TEST(a_path_may_hold_what_looks_like_a_comment),
        TEST(a_directory_that_is_there_is_taken_as_it_is_written),
        TEST(a_key_that_is_set_twice_in_a_file_is_a_warning),
        TEST(utf16_is_refused_by_its_name),
        TEST(each_value_is_told_with_its_origin),
        TEST(all_errors_are_reported_at_once_and_nothing_is_returned),
        TEST(a_malformed_last_line_is_reported_too),
        TEST(drop_ins_are_read_in_order_of_their_names_and_the_last_wins),
        TEST(an_error_in_a_drop_in_names_the_drop_in),
        TEST(a_section_does_not_reach_into_the_next_file),
        TEST(an_empty_value_goes_back_to_the_default),
        TEST(indented_lines_comments_and_windows_line_ends_are_read),
        TEST(a_long_line_is_read_and_an_overlong_one_is_an_error),
        TEST(a_nul_byte_is_an_error),
        TEST(control_characters_of_a_value_are_not_repeated),
        TEST(a_huge_file_is_refused),
        TEST(a_missing_file_is_an_error_that_says_it_may_be_empty),
        TEST(what_can_not_be_read_is_an_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
