/* The shared settings: how a node reports them, and which of them a new node takes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "base/memory.h"
#include "config/shared_options.h"
#include "tests/support/options_fixture.h"

static void inherit(struct fixture *f, const char *own, const char *settings,
                    struct inherited_options *ret) {
    put(f, "nodeA.conf", own);
    shared_options_inherit("nodeA", f->file, &(struct inheritance){.settings = settings}, ret);
}

static void the_longest_values_arrive_unchanged(void **state) {
    _cleanup_(inherited_options_deinit) struct inherited_options inherited = {0};
    char sent[SETTINGS_TEXT_SIZE], arrived[SETTINGS_TEXT_SIZE];
    struct fixture *f = *state;
    struct options options;

    put(f, "nodeA.conf", "[Raft]\nHistorySec=1d\nHistoryBytes=1G\n");
    assert_int_equal(load(f, &options), 0);
    for (const struct option_key *key = option_keys; key < option_keys + KEY_COUNT; key++)
        if (key->shared && key->maximum > 0)
            *(uint64_t *)(void *)((char *)&options + key->offset) = key->maximum - 1;
    memset(options.log_writes, 'x', SETTING_VALUE_SIZE - 1);
    memcpy(options.log_writes, "#a ;b\\ c='ä' ", strlen("#a ;b\\ c='ä' "));
    shared_options_format(&options, sent);
    /* Leave room for the other keys' values, such as AllowJoin=nonvoter, to be longer than their
     * defaults. */
    assert_true(strlen(sent) + 16 < SETTINGS_TEXT_SIZE);
    inherit(f, "", sent, &inherited);
    assert_null(inherited.differing);
    put(f, "nodeA.conf", inherited.lines);
    assert_int_equal(load(f, &options), 0);
    shared_options_format(&options, arrived);
    assert_string_equal(sent, arrived);
}

static void only_valid_shared_keys_that_no_file_mentions_are_copied(void **state) {
    static const struct {
        const char *own, *settings, *copied, *differing;
    } table[] = {
        {"", "AllowJoin=ask HistorySec= QuotaBytes=0", "", ""},
        {"", "HistorySec=15min HistoryBytes=1G", "HistorySec=15min, HistoryBytes=1G", ""},
        {"", "HistorySec=infinity", "HistorySec=infinity", ""},
        {"[Raft]\nHistorySec = 24h\n", "HistorySec=1d", "", ""},
        {"[Raft]\nHistorySec=1h\n", "HistorySec=", "", "no HistorySec="},
        {"[Raft]\nQuotaBytes=0\n", "QuotaBytes=1G", "", "QuotaBytes=1G"},
        {"[Raft]\nQuotaBytes=\n", "QuotaBytes=1G", "", "QuotaBytes=1G"},
        {"", "ElectionTimeoutSec=90ms HeartbeatSec=20ms",
         "ElectionTimeoutSec=90ms, HeartbeatSec=20ms", ""},
        {"[Raft]\nElectionTimeoutSec=1s\n", "HeartbeatSec=2s VerifySec=1h", "VerifySec=1h",
         "HeartbeatSec=2s"},
        {"", "LogWrites=app/\tnginx/", "LogWrites=app/ nginx/", ""},
        {"[Node]\nLogWrites=nginx/  app/ app/\n", "LogWrites=app/\tnginx/", "", ""},
        {"[Node]\nLogWrites=app/\n", "LogWrites=", "", "no LogWrites="},
        {"", "LogWrites=a\"b", "", "LogWrites=a\"b"},
        {"", "LogWrites=app/\nBootstrap=yes", "", ""},
        {"", "AllowPlain=yes Bootstrap=yes Newer=1", "", ""},
        {"", "QuotaBytes=9T AllowJoin=maybe", "", "AllowJoin=maybe, QuotaBytes=9T"},
        {"", " = QuotaBytes=1G\nBootstrap=yes  AutoPromote=3 VerifySec ", "AutoPromote=3", ""},
    };

    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        _cleanup_(inherited_options_deinit) struct inherited_options inherited = {0};

        inherit(*state, table[i].own, table[i].settings, &inherited);
        assert_string_equal(inherited.copied ?: "", table[i].copied);
        assert_string_equal(inherited.differing ?: "", table[i].differing);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_longest_values_arrive_unchanged),
        TEST(only_valid_shared_keys_that_no_file_mentions_are_copied),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
