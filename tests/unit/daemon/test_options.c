/* The configuration of raftkvd: every key, every kind of wrong value, and what a reload changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <syslog.h>

#include "base/address.h"
#include "cluster/join_policy.h"
#include "tests/support/options_fixture.h"

static void an_empty_file_gives_every_default(void **state) {
    struct options o = good(*state, "");

    assert_string_equal(o.name, "nodeA");
    assert_string_equal(o.listen_clients, "127.0.0.1:4711");
    assert_string_equal(o.listen_peers, "127.0.0.1:4712");
    assert_string_equal(o.advertise_clients, "127.0.0.1:4711");
    assert_string_equal(o.advertise_peers, "127.0.0.1:4712");
    assert_string_equal(o.data_directory, "/var/lib/raftkv/nodeA");
    assert_false(o.bootstrap);
    assert_int_equal(o.max_connections, 15000);
    assert_int_equal(o.max_in_flight, CLIENT_IN_FLIGHT_MAX);
    assert_int_equal(o.state_cache_size, 16 << 20);
    assert_int_equal(o.entry_cache_size, 8 << 20);
    assert_int_equal(o.stop_timeout, 10000);
    assert_int_equal(o.reserve_bytes, 64 << 20);
    assert_int_equal(o.election_timeout, 1000);
    assert_int_equal(o.heartbeat, 100);
}

static void every_key_can_be_set(void **state) {
    struct options o = good(*state, "[Node]\n"
                                    "Name=nodeA\n"
                                    "ListenClients=[::]:5001\n"
                                    "ListenPeers = 0.0.0.0:5002\n"
                                    "AdvertiseClients=db1.example.org:5001\n"
                                    "AdvertisePeers=[2001:db8::1]:5002\n"
                                    "DataDirectory=/srv/raft kv\n"
                                    "Bootstrap=yes\n"
                                    "MaxConnections=17\n"
                                    "MaxInFlight=18\n"
                                    "StateCacheBytes=2G\n"
                                    "EntryCacheBytes=1048576\n"
                                    "StopTimeoutSec=1min 30s\n"
                                    "ReserveBytes=1G\n"
                                    "[Raft]\n"
                                    "ElectionTimeoutSec=1.5s\n"
                                    "HeartbeatSec=500ms\n");

    assert_string_equal(o.name, "nodeA");
    assert_string_equal(o.listen_clients, "[::]:5001");
    assert_string_equal(o.listen_peers, "0.0.0.0:5002");
    assert_string_equal(o.advertise_clients, "db1.example.org:5001");
    assert_string_equal(o.advertise_peers, "[2001:db8::1]:5002");
    assert_string_equal(o.data_directory, "/srv/raft kv");
    assert_true(o.bootstrap);
    assert_int_equal(o.max_connections, 17);
    assert_int_equal(o.max_in_flight, 18);
    assert_int_equal(o.state_cache_size, UINT64_C(2) << 30);
    assert_int_equal(o.entry_cache_size, 1 << 20);
    assert_int_equal(o.stop_timeout, 90000);
    assert_int_equal(o.reserve_bytes, 1 << 30);
    assert_int_equal(o.election_timeout, 1500);
    assert_int_equal(o.heartbeat, 500);
}

static void a_node_joins_through_those_that_are_named(void **state) {
    struct options o =
        good(*state, "[Node]\nJoin= db1.example.org:4712\t [2001:db8::1]:4712  a:1 \n"
                     "AllowJoin=nonvoter\n");

    assert_string_equal(o.join, "db1.example.org:4712 [2001:db8::1]:4712 a:1");
    assert_int_equal(o.allow_join, JOIN_NONVOTER);
    o = good(*state, "[Node]\nJoin=a:1\nJoin=\nBootstrap=yes\n");
    assert_string_equal(o.join, "");
    assert_int_equal(o.allow_join, JOIN_ASK);
    bad(*state, "[Node]\nJoin=a:1\nBootstrap=yes\n",
        "e nodeA.conf:2: Join= and Bootstrap=yes are both set; a node either creates a cluster or "
        "joins one\n");
}

static void the_initial_cluster_lists_this_node_at_its_address(void **state) {
    static const char *const invalid[] = {
        "a:1",
        "a=",
        "=a:1",
        "a=b",
        "a=0.0.0.0:1",
        "a=a:1 a=b:1",
        "a=a:1 b=a:1",
        "a-b=a:1 a_b=b:1",
        "a=a:1 b=a:2 c=a:3 d=a:4 e=a:5 f=a:6 g=a:7 h=a:8 i=a:9 j=a:10"};
    struct initial_cluster cluster;
    struct options o = good(*state, "[Node]\nInitialCluster=z=z:1,  nodeA=127.0.0.1:4712\n");

    assert_string_equal(o.initial_cluster, "nodeA=127.0.0.1:4712 z=z:1");
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_true(initial_cluster_parse(invalid[i], &cluster) < 0);
    bad(*state, "[Node]\nInitialCluster=z=z:1\n",
        "e nodeA.conf:2: InitialCluster= does not list this node, nodeA; add it, or use Join= "
        "instead\n");
    bad(*state, "[Node]\nInitialCluster=nodeA=a:1\n",
        "e nodeA.conf:2: InitialCluster= has nodeA=a:1, but this node advertises 127.0.0.1:4712; "
        "ListenPeers= or AdvertisePeers= must be the same as the entry\n");
    bad(*state, "[Node]\nInitialCluster=nodeA=127.0.0.1:4712\nBootstrap=yes\n",
        "e nodeA.conf:2: InitialCluster= and Bootstrap=yes are both set; use only one of them\n");
}

static void every_key_says_what_it_takes_and_what_for(void **state) {
    char text[256];

    (void)state;
    for (size_t i = 0; i < KEY_COUNT; i++) {
        assert_non_null(option_keys[i].name);
        assert_true(strlen(option_keys[i].sentence) > 10);
        assert_true(strlen(option_allowed(&option_keys[i], text, sizeof text)) > 5);
    }
}

static void a_listen_key_takes_a_list_and_advertises_what_others_can_reach(void **state) {
    struct options o = good(*state, "[Node]\n"
                                    "ListenClients=localhost:1, 0.0.0.0:7\t db:2 other:3\n"
                                    "ListenPeers=[::1]:4 127.0.0.1:4\n"
                                    "ListenEtcd=127.0.0.1:5 [::]:6\n");

    assert_string_equal(o.listen_clients, "localhost:1 0.0.0.0:7 db:2 other:3");
    assert_string_equal(o.advertise_clients, "db:2");
    assert_string_equal(o.advertise_peers, "[::1]:4");
    assert_string_equal(o.advertise_etcd, "db:6");
    bad(*state, "[Node]\nListenClients=127.0.0.1:1 0.0.0.0:2\n",
        "e nodeA.conf:2: ListenClients=0.0.0.0:2 is a wildcard address, so AdvertiseClients= must "
        "be set to an address that others can reach\n");
    bad(*state, "[Node]\nListenClients=a:1 b:2\nListenPeers=c:3 b:2\n",
        "e nodeA.conf:3: ListenClients= and ListenPeers= are both b:2; they must differ\n");
}

static void clients_on_the_etcd_port_get_its_addresses(void **state) {
    struct options o = good(*state, "[Node]\nClientsOnEtcdPort=yes\n"
                                    "ListenEtcd=http://127.0.0.1:5 https://0.0.0.0:6\n"
                                    "ListenPeers=https://db:4\n");

    assert_string_equal(o.listen_clients, "127.0.0.1:5 0.0.0.0:6");
    assert_string_equal(o.advertise_peers, "db:4");
    assert_string_equal(o.advertise_etcd, "https://db:6");
    assert_string_equal(o.advertise_clients, "db:6");
    bad(*state, "[Node]\nClientsOnEtcdPort=yes\nListenEtcd=a:1\nListenClients=a:2\n",
        "e nodeA.conf:2: ClientsOnEtcdPort=yes needs ListenEtcd=, and replaces ListenClients=\n");
}

static void a_restriction_that_would_have_no_effect_is_an_error(void **state) {
    struct options o = good(*state, "[TLS]\nEtcdRules=yes\nAllowedPeerNames=a b , c\n");

    assert_string_equal(o.allowed_peer_names, "a b,c");
    bad(*state, "[TLS]\nMinVersion=1.3\n", "e nodeA.conf:2: MinVersion= needs EtcdRules=yes\n");
    bad(*state, "[TLS]\nAllowedPeerNames=a\nEtcdRules=yes\nPeerCertificates=allow\n",
        "e nodeA.conf:2: AllowedPeerNames= needs PeerCertificates=require\n");
    bad(*state, "[TLS]\nAllowedClientHosts=a\nEtcdRules=yes\nClientCertificates=no\n",
        "e nodeA.conf:2: AllowedClientHosts= needs ClientCertificates=require\n");
    bad(*state, "[TLS]\nSelfSignedPeers=yes\nEtcdRules=yes\n",
        "e nodeA.conf:2: SelfSignedPeers= needs PeerCertificates=no, and replaces Certificate= "
        "and OutgoingCertificate=\n");
}

static void a_wrong_value_is_an_error_with_place_value_and_what_is_allowed(void **state) {
    static const struct {
        const char *assignment, *allowed;
    } table[] = {
        {"Name=-a", MEMBER_NAME_RULE},
        {"Name=node.conf", MEMBER_NAME_RULE},
        {"ListenClients=4711", "HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:4711, "
                               "[::1]:4711 or 0.0.0.0:4711, or up to 8 of them"},
        {"ListenPeers=127.0.0.1:0",
         "HOST:PORT with a port from 1 to 65535, such as "
         "127.0.0.1:4711, [::1]:4711 or 0.0.0.0:4711, or up to 8 of them"},
        {"ListenPeers=::1:4712", "HOST:PORT with a port from 1 to 65535, such as "
                                 "127.0.0.1:4711, [::1]:4711 or 0.0.0.0:4711, or up to 8 of them"},
        {"ListenEtcd=a:1 a:2 a:3 a:4 a:5 a:6 a:7 a:8 a:9",
         "HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:4711, [::1]:4711 or "
         "0.0.0.0:4711, or up to 8 of them"},
        {"AdvertiseClients=0.0.0.0:1", "HOST:PORT that others can connect to, such as "
                                       "db1.example.org:4711, 192.0.2.1:4711 or "
                                       "[2001:db8::1]:4711"},
        {"AdvertisePeers=:4712", "HOST:PORT that others can connect to, such as "
                                 "db1.example.org:4711, 192.0.2.1:4711 or [2001:db8::1]:4711"},
        {"DataDirectory=data", "an absolute path of less than 4096 bytes"},
        {"Bootstrap=maybe", "yes or no"},
        {"Join=localhost", "1 to 16 peer addresses (HOST:PORT), separated by spaces"},
        {"Join=localhost:1 0.0.0.0:2", "1 to 16 peer addresses (HOST:PORT), separated by spaces"},
        {"Join=a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1 a:1",
         "1 to 16 peer addresses (HOST:PORT), separated by spaces"},
        {"AllowJoin=yes", "no, ask, nonvoter or voter"},
        {"AllowJoin=Voter", "no, ask, nonvoter or voter"},
        {"Leadership=never", "allow or avoid"},
        {"MaxConnections=0", "a whole number from 1 to 100000"},
        {"MaxConnections=100001", "a whole number from 1 to 100000"},
        {"MaxConnections=-1", "a whole number from 1 to 100000"},
        {"MaxConnections=1e3", "a whole number from 1 to 100000"},
        {"MaxConnections=18446744073709551617", "a whole number from 1 to 100000"},
        {"MaxInFlight=1025", "a whole number from 1 to 1024"},
        {"StateCacheBytes=1023K", "a size from 1M to 64G, such as 16M"},
        {"StateCacheBytes=16m", "a size from 1M to 64G, such as 16M"},
        {"StateCacheBytes=65G", "a size from 1M to 64G, such as 16M"},
        {"StateCacheBytes=99999999999T", "a size from 1M to 64G, such as 16M"},
        {"EntryCacheBytes=8 M", "a size from 1M to 64G, such as 8M"},
        {"ReserveBytes=31M", "a size from 32M to 64G, such as 64M"},
        {"StopTimeoutSec=11min", "a time span from 0s to 10min, such as 10s"},
        {"StopTimeoutSec=infinity", "a time span from 0s to 10min, such as 10s"},
        {"StopTimeoutSec=10 parsecs", "a time span from 0s to 10min, such as 10s"},
    };

    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        _cleanup_free_ char *text = xasprintf("[Node]\n# a comment\n%s\n", table[i].assignment);
        _cleanup_free_ char *said = xasprintf("e nodeA.conf:3: %s is invalid; expected %s\n",
                                              table[i].assignment, table[i].allowed);

        bad(*state, text, said);
    }
    bad(*state, "[Raft]\nElectionTimeoutSec=10ms\n",
        "e nodeA.conf:2: ElectionTimeoutSec=10ms is invalid; expected a time span from 50ms to "
        "1min, such as 1s\n");
    bad(*state, "[Raft]\nHeartbeatSec=1h\n",
        "e nodeA.conf:2: HeartbeatSec=1h is invalid; expected a time span from 10ms to 20s, such "
        "as 100ms\n");
}

static void every_example_of_a_size_or_span_has_a_unit_and_is_accepted(void **state) {
    for (const struct option_key *key = option_keys; key < option_keys + KEY_COUNT; key++) {
        _cleanup_free_ char *text = NULL;
        const char *example;
        char allowed[256];

        if (key->type != OPTION_SIZE && key->type != OPTION_SPAN)
            continue;
        example = strstr(option_allowed(key, allowed, sizeof allowed), "such as ");
        assert_non_null(example);
        example += strlen("such as ");
        assert_true(strspn(example, "0123456789") < strcspn(example, ","));
        text = xasprintf("[%s]\n%s=%.*s\n", key->section, key->name, (int)strcspn(example, ","),
                         example);
        good(*state, text);
    }
}

static void the_smallest_and_largest_values_are_allowed(void **state) {
    struct options o;

    o = good(*state, "[Node]\nMaxConnections=1\nMaxInFlight=1\nStateCacheBytes=1M\n"
                     "EntryCacheBytes=1M\nStopTimeoutSec=0\n"
                     "[Raft]\nElectionTimeoutSec=50ms\nHeartbeatSec=10ms\n");
    assert_int_equal(o.stop_timeout, 0);
    assert_int_equal(o.heartbeat, 10);
    o = good(*state, "[Node]\nMaxConnections=10000\nMaxInFlight=1024\nStateCacheBytes=64G\n"
                     "EntryCacheBytes=64G\nStopTimeoutSec=10min\n"
                     "[Raft]\nElectionTimeoutSec=1min\nHeartbeatSec=20s\n");
    assert_int_equal(o.state_cache_size, UINT64_C(64) << 30);
    assert_int_equal(o.election_timeout, 60000);
}

static void a_long_name_and_a_long_path_are_refused(void **state) {
    char text[5000], value[4200];
    struct options options;

    memset(value, 'a', 64);
    value[64] = 0;
    snprintf(text, sizeof text, "[Node]\nName=%s\n", value);
    put(*state, "nodeA.conf", text);
    assert_int_equal(load(*state, &options), ERROR_INVALID_ARGUMENT);

    memset(value, '/', PATH_MAX);
    value[PATH_MAX] = 0;
    snprintf(text, sizeof text, "[Node]\nDataDirectory=%s\n", value);
    put(*state, "nodeA.conf", text);
    assert_int_equal(load(*state, &options), ERROR_INVALID_ARGUMENT);
}

static void the_name_must_agree_with_the_command_line(void **state) {
    bad(*state, "[Node]\nName=nodeB\n",
        "e nodeA.conf:2: Name=nodeB does not match the name nodeA on the command line\n");
}

static void without_a_name_on_the_command_line_the_file_must_say_it(void **state) {
    struct fixture *f = *state;
    struct options options;

    put(f, "nodeA.conf", "[Node]\nName=nodeB\n");
    assert_int_equal(options_load(&options, NULL, f->file, remember, f), 0);
    assert_string_equal(options.name, "nodeB");
    assert_string_equal(options.data_directory, "/var/lib/raftkv/nodeB");

    put(f, "nodeA.conf", "");
    assert_int_equal(options_load(&options, NULL, f->file, remember, f), ERROR_INVALID_ARGUMENT);
    assert_string_equal(
        f->said,
        "e nodeA.conf:0: [Node] Name= is required because no name is given on the command line\n");
}

static void a_wildcard_needs_an_address_to_advertise(void **state) {
    bad(*state, "[Node]\nListenClients=0.0.0.0:4711\nListenPeers=[::]:4712\n",
        "e nodeA.conf:2: ListenClients=0.0.0.0:4711 is a wildcard address, so AdvertiseClients= "
        "must be set to an address that others can reach\n"
        "e nodeA.conf:3: ListenPeers=[::]:4712 is a wildcard address, so AdvertisePeers= must be "
        "set to an address that others can reach\n");
}

static void both_listeners_must_differ(void **state) {
    bad(*state, "[Node]\nListenPeers=127.0.0.1:4711\n",
        "e nodeA.conf:2: ListenClients= and ListenPeers= are both 127.0.0.1:4711; they must "
        "differ\n");
}

static void the_heartbeat_is_at_most_a_third_of_the_election_timeout(void **state) {
    assert_int_equal(good(*state, "[Raft]\nHeartbeatSec=333ms\n").heartbeat, 333);
    bad(*state, "[Raft]\nHeartbeatSec=334ms\n",
        "e nodeA.conf:2: HeartbeatSec=334ms is invalid; expected at most a third of "
        "ElectionTimeoutSec=1s (the default), which is 333ms\n");
    bad(*state, "[Raft]\n\nElectionTimeoutSec=299ms\n",
        "e nodeA.conf:3: HeartbeatSec=100ms (the default) is invalid; expected at most a third of "
        "ElectionTimeoutSec=299ms, which is 99ms\n");
}

static void a_voter_is_not_replaced_before_four_election_timeouts(void **state) {
    assert_int_equal(good(*state, "[Raft]\nAutoPromote=3\nAutoPromoteAfterSec=4s\n").auto_promote,
                     3);
    assert_int_equal(good(*state, "[Raft]\nAutoPromoteAfterSec=3s\n").auto_promote_after, 3000);
    bad(*state, "[Raft]\nAutoPromote=3\nAutoPromoteAfterSec=3s\n",
        "e nodeA.conf:3: AutoPromoteAfterSec=3s is invalid; expected at least four times "
        "ElectionTimeoutSec=1s\n");
}

static void the_example_configuration_is_valid_and_names_every_key(void **state) {
    struct fixture *f = *state;
    struct options options;
    char text[8192];
    FILE *stream = fopen(EXAMPLE_CONFIGURATION, "re");
    size_t n;

    assert_non_null(stream);
    n = fread(text, 1, sizeof text - 1, stream);
    text[n] = 0;
    fclose(stream);
    for (size_t i = 0; i < KEY_COUNT; i++) {
        _cleanup_free_ char *line =
            xasprintf("\n#%s=%s", option_keys[i].name,
                      option_keys[i].preset[0] == '<' ? "" : option_keys[i].preset);

        assert_non_null(strstr(text, line));
    }
    f->said[0] = 0;
    assert_int_equal(options_load(&options, "nodeA", EXAMPLE_CONFIGURATION, remember, f), 0);
    assert_string_equal(f->said, "");
}

/* ---- options of a running node ---- */

static void note_change(void *data, const struct option_key *key, const struct options *newer) {
    char *said = data, value[OPTION_VALUE_MAX];

    sprintf(said + strlen(said), "%s%s=%s\n", key->reloads ? "" : "restart: ", key->name,
            option_value(newer, key, value));
}

static void a_running_node_takes_over_what_it_can_and_names_all_that_differs(void **state) {
    struct options running = good(*state, "");
    struct options newer = good(*state, "[Node]\n"
                                        "ListenClients=127.0.0.1:5001\n"
                                        "Bootstrap=yes\n"
                                        "MaxConnections=17\n"
                                        "StopTimeoutSec=90s\n"
                                        "ReserveBytes=1G\n"
                                        "[Raft]\n"
                                        "HeartbeatSec=50ms\n");
    char said[1024] = "";

    options_take_over(&running, &newer, note_change, said);
    assert_string_equal(said, "restart: ListenClients=127.0.0.1:5001\n"
                              "restart: AdvertiseClients=127.0.0.1:5001\n"
                              "restart: Bootstrap=yes\n"
                              "MaxConnections=17\n"
                              "StopTimeoutSec=1min 30s\n"
                              "ReserveBytes=1G\n"
                              "restart: HeartbeatSec=50ms\n");
    assert_int_equal(running.max_connections, 17);
    assert_int_equal(running.stop_timeout, 90000);
    assert_int_equal(running.reserve_bytes, 1 << 30);
    assert_string_equal(running.listen_clients, "127.0.0.1:4711");
    assert_int_equal(running.heartbeat, 100);
    assert_false(running.bootstrap);
}

static void what_did_not_change_is_not_mentioned(void **state) {
    struct options running = good(*state, "[Node]\nMaxConnections=17\n");
    struct options newer = running;
    char said[1024] = "";

    options_take_over(&running, &newer, note_change, said);
    assert_string_equal(said, "");
}

static void the_last_changes_stay_unless_the_age_of_the_history_is_set(void **state) {
    struct options running = good(*state, "[Raft]\nHistorySec=1h\nHistorySec=\n");
    struct options newer = good(*state, "[Raft]\nHistorySec=15min\n");
    char said[1024] = "";

    assert_int_equal(running.history_changes, 10000);
    options_take_over(&running, &newer, note_change, said);
    assert_int_equal(running.history_changes, 0);
}

/* options_take_over() counts on it. */
static void what_a_reload_takes_over_are_numbers_or_prefixes(void **state) {
    (void)state;
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (option_keys[i].reloads && option_keys[i].type != OPTION_PREFIXES)
            assert_true(option_keys[i].type == OPTION_COUNT || option_keys[i].type == OPTION_SIZE ||
                        option_keys[i].type == OPTION_SPAN || option_keys[i].type == OPTION_CHOICE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_empty_file_gives_every_default),
        TEST(a_listen_key_takes_a_list_and_advertises_what_others_can_reach),
        TEST(the_initial_cluster_lists_this_node_at_its_address),
        TEST(the_last_changes_stay_unless_the_age_of_the_history_is_set),
        TEST(every_key_can_be_set),
        TEST(clients_on_the_etcd_port_get_its_addresses),
        TEST(a_restriction_that_would_have_no_effect_is_an_error),
        TEST(a_node_joins_through_those_that_are_named),
        TEST(every_key_says_what_it_takes_and_what_for),
        TEST(a_wrong_value_is_an_error_with_place_value_and_what_is_allowed),
        TEST(every_example_of_a_size_or_span_has_a_unit_and_is_accepted),
        TEST(the_smallest_and_largest_values_are_allowed),
        TEST(a_long_name_and_a_long_path_are_refused),
        TEST(the_name_must_agree_with_the_command_line),
        TEST(without_a_name_on_the_command_line_the_file_must_say_it),
        TEST(a_wildcard_needs_an_address_to_advertise),
        TEST(both_listeners_must_differ),
        TEST(the_heartbeat_is_at_most_a_third_of_the_election_timeout),
        TEST(a_voter_is_not_replaced_before_four_election_timeouts),
        TEST(the_example_configuration_is_valid_and_names_every_key),
        TEST(a_running_node_takes_over_what_it_can_and_names_all_that_differs),
        TEST(what_did_not_change_is_not_mentioned),
        cmocka_unit_test(what_a_reload_takes_over_are_numbers_or_prefixes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
