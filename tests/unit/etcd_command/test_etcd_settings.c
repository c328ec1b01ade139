/* etcd's flags, variables and YAML file, and the raftkv.conf that they become. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "etcd_command/sources.h"
#include "etcd_command/substitute.h"
#include "etcd_command/translation.h"
#include "etcd_command/values.h"

#define CLIENT_TLS "--listen-client-urls=https://h:1 --cert-file=/c --key-file=/k "
#define PEER_TLS "--listen-peer-urls=https://h:2 --peer-cert-file=/pc --peer-key-file=/pk "
#define NODE_A "--name=a --initial-advertise-peer-urls=http://10.0.0.1:2 "

/* Flags and variables are separated by blanks. */
struct run {
    const char *flags, *variables, *yaml;
    const struct stored_member *stored;
};

static void split(char *text, char **ret) {
    for (char *word; (word = strsep(&text, " "));)
        if (*word)
            *ret++ = word;
    *ret = NULL;
}

static char *make_file(const char *text, int *ret_fd) {
    *ret_fd = memfd_create("test", MFD_CLOEXEC);
    assert_int_equal(write(*ret_fd, text, strlen(text)), strlen(text));
    return xasprintf("/proc/self/fd/%d", *ret_fd);
}

static void refuse_report(void *data, int priority, const char *file, unsigned line,
                          const char *message) {
    (void)data;
    fail_msg("%s:%u: %s (priority %d)", file, line, message, priority);
}

static int substitute_and_translate(struct settings *settings, const struct stored_member *stored,
                                    struct translation *translation, struct failure *failure) {
    substitute_names(settings);
    substitute_urls(settings);
    return translate(settings, stored, translation, failure);
}

/* Returns "error: MESSAGE", or the notes and the configuration, which raftkvd has to accept. */
static const char *outcome(struct run run) {
    static char text[16384];
    static struct options options;
    _cleanup_(settings_deinit) struct settings settings = {0};
    _cleanup_(translation_deinit) struct translation translation = {0};
    _cleanup_close_ int yaml_fd = -1, fd = -1;
    _cleanup_free_ char *yaml = run.yaml ? make_file(run.yaml, &yaml_fd) : NULL;
    _cleanup_free_ char *flags = xasprintf("%s --config-file=%s", run.flags ?: "", yaml ?: "");
    _cleanup_free_ char *variables = xstrdup(run.variables ?: ""), *made = NULL, *file = NULL;
    char *arguments[64], *environment[64], *end = text;
    struct failure failure;
    enum action action;

    split(flags, arguments);
    split(variables, environment);
    if (flags_parse(&settings, arguments, &action, &failure) != 0 ||
        sources_complete(&settings, environment, &failure) != 0 ||
        substitute_and_translate(&settings, run.stored, &translation, &failure) != 0) {
        snprintf(text, sizeof text, "error: %s", failure.message);
        return text;
    }
    made = translation_format(&translation);
    file = make_file(made, &fd);
    assert_int_equal(options_load(&options, NULL, file, refuse_report, NULL), 0);
    for (size_t i = 0; i < settings.notes_count; i++)
        end += sprintf(end, "# %s\n", settings.notes[i].text);
    sprintf(end, "%s%s", made, translation.recovers ? "# recovers\n" : "");
    return text;
}

/* Checks that the outcome contains each of `texts`. A text that starts with "!" must be absent
 * instead. */
static void expect(struct run run, bool is_error, const char *const *texts) {
    const char *said = outcome(run);

    if ((strncmp(said, "error: ", 7) == 0) != is_error)
        fail_msg("%s %s: %s", run.flags ?: "", run.yaml ?: "", said);
    for (; *texts; texts++)
        if ((strstr(said, *texts + (**texts == '!')) == NULL) != (**texts == '!'))
            fail_msg("expected %s in:\n%s", *texts, said);
}

#define RUN(...) ((struct run){.flags = __VA_ARGS__})
#define FLAGS(text) RUN(text)
#define YAML(text) RUN("", "", text)
#define gives(run, ...) expect(run, false, (const char *const[]){__VA_ARGS__, NULL})
#define fails(run, ...) expect(run, true, (const char *const[]){__VA_ARGS__, NULL})

static void values_have_the_syntax_of_go(void **state) {
    static const struct {
        bool (*parse)(const char *text, int64_t *ret);
        const char *text;
        int64_t value; /* INT64_MIN: invalid */
    } rows[] = {
        {go_boolean_parse, "True", 1},
        {go_boolean_parse, "f", 0},
        {go_boolean_parse, "yes", INT64_MIN},
        {go_integer_parse, "0", 0},
        {go_integer_parse, "-1_000", -1000},
        {go_integer_parse, "0x1F", 31},
        {go_integer_parse, "010", 8},
        {go_integer_parse, "18446744073709551615", INT64_MAX},
        {go_integer_parse, "18446744073709551616", INT64_MIN},
        {go_integer_parse, "0x", INT64_MIN},
        {go_integer_parse, "1_", INT64_MIN},
        {go_integer_parse, "8G", INT64_MIN},
        {go_duration_parse, "0", 0},
        {go_duration_parse, "1h30m", 5400000000000},
        {go_duration_parse, "-.5s1ms", -501000000},
        {go_duration_parse, "5", INT64_MIN},
        {go_duration_parse, "1d", INT64_MIN},
        {go_duration_parse, "9999999h", INT64_MIN},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        int64_t value = INT64_MIN;

        assert_int_equal(rows[i].parse(rows[i].text, &value), rows[i].value != INT64_MIN);
        assert_int_equal(value, rows[i].value);
    }
}

static void no_settings_give_the_defaults_of_etcd(void **state) {
    (void)state;
    gives(FLAGS(""), "Name=default\n", "/default.etcd/raftkv", "ListenEtcd=http://localhost:2379\n",
          "InitialCluster=default=localhost:2380\n", "InitialClusterToken=etcd-cluster\n",
          "HistorySec=infinity\n", "EtcdMaxRequestBytes=1536K\n", "AllowJoin=no\n", "!# ");
}

static void flags_have_the_syntax_of_go(void **state) {
    (void)state;
    gives(FLAGS("-name x --name=y -data-dir /d/ --pre-vote -vv"), "Name=y\n", "=/d/raftkv\n");
    gives(FLAGS("--name=x --name="), "Name=default\n");
    fails(FLAGS("--pre-vote false"), "\"false\" is not a flag");
    fails(FLAGS("--pre-vote=no"), "--pre-vote: the value \"no\" is invalid");
    fails(FLAGS("--data-dri=/d"), "did you mean --data-dir?");
    fails(FLAGS("--experimental-name=x"), "is not a known flag");
    fails(FLAGS("--initial-cluster-state=old"), "expected new|existing");
    fails(FLAGS("grpc-proxy start"), "is not a flag");
}

static void a_setting_has_one_of_its_names(void **state) {
    (void)state;
    gives(FLAGS("--experimental-watch-progress-notify-interval=5s"), "EtcdProgressSec=5s\n");
    gives(FLAGS("--experimental-corrupt-check-time=1h --corrupt-check-time=2h"), "VerifySec=2h\n");
    gives(RUN("--experimental-corrupt-check-time=1h", "ETCD_CORRUPT_CHECK_TIME=1h"),
          "VerifySec=1h\n");
    gives(FLAGS("--feature-gates=InitialCorruptCheck=true,Other=false"), "gates has no effect");
}

static void variables_complete_the_flags(void **state) {
    (void)state;
    gives(RUN("--name=x", "ETCD_NAME= ETCD_DATA_DIR=/d ETCD_PROXY=off ETCDCTL_API=3 ETCD_CORS="),
          "Name=x\n", "=/d/raftkv\n", "!# ");
    gives(RUN("", "ETCD_PORT=secret ETCD_ENABLE_V2=True"), "# ETCD_PORT has no effect", "!secret",
          "# ETCD_ENABLE_V2 has no effect: raftkv has no v2 API.");
    fails(RUN("--name=x", "ETCD_NAME=x"), "--name: ETCD_NAME is also set");
    fails(RUN("", "ETCD_PROXY=on"), "ETCD_PROXY: not supported");
    fails(RUN("", "ETCD_CONFIG_FILE=/nonexistent/etcd.yaml"), "Cannot read /nonexistent/etcd.yaml");
}

static void the_file_replaces_flags_and_variables(void **state) {
    (void)state;
    gives(RUN("--name=x", "ETCD_DATA_DIR=/d ETCD_MAX_WALS=x", "name: y"), "Name=y\n", "!=/d/",
          "# --name has no effect", "# ETCD_DATA_DIR has no effect");
    gives(RUN("--client-cert-auth", "", "name: y"), "# --client-cert-auth has no effect");
    gives(RUN("", "ETCD_TLS_MIN_VERSION=TLS1.3", "tls-min-version: TLS1.3"), "MinVersion=1.3\n");
}

static void the_file_has_sections_lists_aliases_and_empty_values(void **state) {
    (void)state;
    gives(YAML("name: 1\n"
               "data-dir:\n"
               "wal-dir: ''\n"
               "cors: null\n"
               "listen-client-urls: https://h:1, http://127.0.0.1:1\n"
               "listen-peer-urls: https://h:2\n"
               "watch-progress-notify-interval: 5000000000\n"
               "cipher-suites: [TLS_AES_128_GCM_SHA256, TLS_RSA_WITH_AES_128_CBC_SHA]\n"
               "client-cert-auth: no\n"
               "client-transport-security: &tls\n"
               "  {cert-file: /c, key-file: /k, client-cert-auth: yes, ca-file: }\n"
               "peer-transport-security:\n"
               "  key-file: /pk\n"
               "  <<: *tls\n"
               "  allowed-cn: [a b, c]\n"
               "other: 1\n"),
          "Name=1\n", "ListenEtcd=https://h:1 http://127.0.0.1:1\n", "EtcdProgressSec=5s\n",
          "SHA256,TLS_RSA", "ClientCertificates=require\n", "CertificateUsers=yes\n",
          "\nCertificate=/c\n", "\nKey=/pk\n", "EtcdKey=/k\n", "PeerCertificates=require\n",
          "AllowedPeerNames=a b,c\n", ":16: other has no effect", "!wal-dir");
    gives(YAML("# nothing\n"), "Name=default\n");
    gives(YAML("client-transport-security:\n  client-cert-aut: true"),
          ":2: client-cert-aut has no effect");
    gives(YAML("listen-client-urls: https://h:1\nclient-transport-security:\n"
               "  {cert-file: /c, key-file: /k, trusted-ca-file: /a, allowed-cn: [a]}"),
          "AllowedClientNames=a\n");
    fails(YAML("name: [a]"), ":1: name: expected a single value");
    fails(YAML("name: \"a\\0b\""), "expected a single value");
    fails(YAML("\nname: 'a"), ":2: invalid YAML");
    fails(YAML("- a"), "expected lines");
    fails(YAML("&a {<<: *a}"), "too many keys or aliases");
}

/* A value that is valid, and is not the default. */
static const char *sample_of(const struct setting *setting) {
    static const char *const samples[][2] = {
        {"initial-cluster", "default=https://h:2,b=https://b:2"},
        {"cipher-suites", "TLS_AES_128_GCM_SHA256"},
        {"tls-max-version", "TLS1.2"},
        {"election-timeout", "2000"},
        {"auto-compaction-retention", "7"},
        {"auth-token", "jwt,priv-key=/k"},
    };

    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++)
        if (strcmp(samples[i][0], setting->name) == 0)
            return samples[i][1];
    if (setting->choices)
        return strrchr(setting->choices, '|') + 1;
    if (setting->type == SETTING_BOOLEAN)
        return strcmp(setting->preset, "true") == 0 ? "false" : "true";
    if (strstr(setting->name, "-urls"))
        return "https://other:7";
    return setting->type == SETTING_DURATION ? "7s" : setting->type >= SETTING_COUNT ? "77" : "x";
}

static void every_setting_is_treated_as_the_table_says(void **state) {
    static const char base[] =
        CLIENT_TLS PEER_TLS "--trusted-ca-file=/a --peer-trusted-ca-file=/a "
                            "--auto-compaction-retention=1 --listen-client-http-urls=http://h:3";
    _cleanup_free_ char *before = xstrdup(outcome(FLAGS(base)));

    (void)state;
    assert_null(strstr(before, "error: "));
    for (const struct setting *s = setting_table; s < setting_table + setting_count; s++) {
        _cleanup_free_ char *flags = xasprintf("%s --%s=%s", base, s->name, sample_of(s));
        _cleanup_free_ char *noted =
            xasprintf("# --%s has no effect: %s.\n%s", s->name, s->note, before);
        /* config-file and log-outputs act outside of the translation, and a CA file already implies
         * peer-client-cert-auth. */
        bool is_exempt = strcmp(s->name, "config-file") == 0 ||
                         strcmp(s->name, "log-outputs") == 0 ||
                         strcmp(s->name, "peer-client-cert-auth") == 0;

        assert_ptr_equal(setting_find(s->name, NULL), s);
        if (s->treatment == NO_EFFECT)
            assert_string_equal(outcome(FLAGS(flags)), noted);
        else if (s->treatment == REFUSED)
            fails(FLAGS(flags), s->name, s->note);
        else if (!is_exempt && strcmp(outcome(FLAGS(flags)), before) == 0)
            fail_msg("--%s changes nothing", s->name);
    }
}

static void a_restriction_that_etcd_would_not_apply_is_logged(void **state) {
    (void)state;
    gives(FLAGS("--client-cert-auth"),
          "restricts nobody, because --listen-client-urls has no https");
    gives(FLAGS(CLIENT_TLS "--peer-trusted-ca-file=/a"), "--listen-peer-urls has no https URL",
          "!=/a");
    gives(FLAGS("--client-crl-file=/r"), "# --client-crl-file has no effect", "!=/r");
    gives(FLAGS(PEER_TLS "--peer-cert-allowed-cn=a"), "no certificates are required", "!Allowed");
    gives(FLAGS("--listen-peer-urls=https://h:2 --peer-auto-tls --peer-client-cert-auth"),
          "peers cannot verify", "PeerCertificates=no\n");
    gives(FLAGS(CLIENT_TLS "--host-whitelist=a --enable-grpc-gateway=false"),
          "# --host-whitelist has no effect", "# --enable-grpc-gateway has no effect");
    fails(FLAGS("--host-whitelist=a"), "not supported");
    fails(FLAGS("--cipher-suites=TLS_RSA_WITH_NULL"), "not a known cipher suite");
    gives(FLAGS(CLIENT_TLS "--listen-client-http-urls=http://h:3 --client-cert-auth"),
          "http://h:3 accepts connections without a certificate");
}

static void the_schemes_decide_about_tls(void **state) {
    (void)state;
    gives(FLAGS("--cert-file=/c --key-file=/k --peer-cert-file=/c"), "--cert-file has no effect",
          "!Certificate=");
    gives(FLAGS(CLIENT_TLS), "EtcdCertificate=/c\n", "ClientCertificates=no\n", "!\nCertificate=");
    gives(FLAGS(CLIENT_TLS "--trusted-ca-file=/a --client-cert-auth=false"),
          "ClientCertificates=require\n", "CertificateUsers=no\n");
    gives(FLAGS(PEER_TLS "--peer-client-cert-auth"), "PeerCertificates=require\n");
    gives(FLAGS(PEER_TLS "--peer-auto-tls --listen-client-urls=https://h:1 --auto-tls"),
          "SelfSignedEtcd=yes\n", "!SelfSignedPeers");
    fails(FLAGS("--listen-client-urls=https://h:1"), "https needs --cert-file and --key-file");
    fails(FLAGS("--listen-client-urls=https://h:1 --cert-file=/c"), "--key-file is missing");
    fails(FLAGS(PEER_TLS "--initial-cluster=default=https://h:2,b=http://b:2"), "same scheme");
    gives(FLAGS(PEER_TLS "--initial-advertise-peer-urls=http://h:2"), "with another scheme");
    gives(FLAGS(CLIENT_TLS "--listen-client-urls=http://h:1,HTTPS://h:1,http://h:1"),
          "ListenEtcd=http://h:1 https://h:1\n");
    fails(FLAGS(PEER_TLS "--listen-peer-urls=http://h:2,https://h:2"), "use two ports");
    gives(FLAGS("--listen-client-urls=unix://a:1,http://h:1 --listen-metrics-urls=unix://m:1"),
          "ListenEtcd=http://h:1\n", "Unix sockets", "!ListenMetrics");
    fails(FLAGS("--listen-client-urls=unix://a:1"), "Unix sockets");
    fails(FLAGS("--listen-client-urls=http://h:1/v3"), "expected http://HOST:PORT");
    fails(FLAGS("--listen-peer-urls=,"), "expected at least one URL");
}

static void files_that_programs_write_are_accepted(void **state) {
    (void)state;
    gives(YAML("quota-backend-bytes: 8.589934592e+09\nsnapshot-count: 1e4\nmax-txn-ops: 256.0\n"
               "auto-compaction-retention: 1.0\nwatch-progress-notify-interval: 5e+09\nname: 1e3"),
          "HistoryBytes=8G\n", "SnapshotEntries=10000\n", "EtcdMaxTxnOps=256\n", "HistorySec=1h\n",
          "EtcdProgressSec=5s\n", "Name=1e3\n");
    fails(YAML("snapshot-count: 1.5"), "expected a whole number");
    fails(YAML("snapshot-count: 1e30"), "expected a whole number");
    gives(YAML("log-level: INFO"), "!LogLevel");
    gives(YAML("log-level: Debug"), "LogLevel=debug\n");
    gives(FLAGS("--log-level=WARNING"), "LogLevel=warning\n");
    gives(YAML("client-transport-security: {ca-file: /a}"), ":1: ca-file has no effect", "!=/a");
    gives(YAML("logger: {a: b}\nraft-read-timeout: soon"), ":1: logger has no effect",
          ":2: raft-read-timeout has no effect");
}

static void a_file_that_would_take_long_is_refused(void **state) {
    static char text[YAML_FILE_MAX];

    (void)state;
    memset(stpcpy(text, "a: "), '[', sizeof text - 4);
    fails(YAML(text), ":1: lists and mappings are nested more than 64 levels deep");
    for (int i = 0, size = sprintf(text, "a: ["); i < 20000; i++)
        size += sprintf(text + size, "&%d a,", i);
    fails(YAML(text), "more than 10000 keys and values");
}

static void port_0_becomes_a_free_port(void **state) {
    (void)state;
    gives(
        FLAGS("--listen-client-urls=http://0.0.0.0:0 --advertise-client-urls=http://h:0 "
              "--listen-peer-urls=http://localhost:0 --initial-cluster=default=http://localhost:0 "
              "--initial-advertise-peer-urls=http://localhost:0"),
        "the node listens on http://0.0.0.0:", "AdvertiseEtcd=http://h:", "!:0\n");
}

static void any_name_and_token_can_be_used(void **state) {
    (void)state;
    gives(FLAGS("--name=a:b --initial-cluster=a:b=http://localhost:2380,a/b=http://localhost:2"),
          "Name=a_b-", "/a:b.etcd/raftkv", "InitialCluster=a_b-", " a_b-", "the member is named");
    gives(FLAGS("--name=a-node-of-a-cloud.europe-west4-a.c.a-project-with-a-long-name.internal"),
          "Name=a-node-of-a-cloud_europe-west4-a_c_a-project-with-a-lo-");
    gives(YAML("initial-cluster-token: |\n  token\n"), "InitialClusterToken=token_-");
}

static void a_jwt_is_replaced_by_a_token_that_expires_alike(void **state) {
    (void)state;
    gives(FLAGS("--auth-token=jwt,pub-key=/p,priv-key=/k,sign-method=RS256,ttl=10m"),
          "EtcdTokenLifetimeSec=10min\n", "EtcdTokenRenewal=no\n");
    gives(FLAGS("--auth-token=jwt,priv-key=/k --auth-token-ttl=900"),
          "EtcdTokenLifetimeSec=5min\n");
    fails(FLAGS("--auth-token=jwt,pub-key=/p"), "without priv-key");
    fails(FLAGS("--auth-token=other"), "expected simple or jwt");
}

static void a_value_cannot_add_a_key(void **state) {
    (void)state;
    gives(YAML("data-dir: '/a ;b'\ninitial-cluster-token: '#\"'"),
          "DataDirectory=\"/a ;b/raftkv\"\n", "InitialClusterToken='#\"'\n");
    fails(FLAGS("--data-dir=/a\nBootstrap=yes"), "control characters");
}

static void an_empty_node_forms_or_joins(void **state) {
    (void)state;
    gives(FLAGS(NODE_A), "InitialCluster=a=10.0.0.1:2\n");
    gives(FLAGS(NODE_A "--initial-cluster=b=http://c:2,a=http://10.0.0.1:2,b=http://b:2"),
          "InitialCluster=a=10.0.0.1:2 b=b:2\n", "!Join=b");
    gives(FLAGS(NODE_A "--initial-cluster=a=http://a.example:2"), "AdvertisePeers=a.example:2\n");
    gives(FLAGS(NODE_A "--initial-cluster=a=http://10.0.0.1:2,=http://b:2,=http://c:2 "
                       "--initial-cluster-state=existing"),
          "\nJoin=b:2 c:2\n", "!InitialCluster=");
    gives(FLAGS("--listen-peer-urls=http://0.0.0.0:2 --initial-cluster=default=http://0.0.0.0:2 "
                "--initial-advertise-peer-urls=http://0.0.0.0:2 "
                "--advertise-client-urls=http://0.0.0.0:1 --force-new-cluster"),
          "InitialCluster=default=localhost:2\n", "!AdvertiseEtcd", "!recovers");
    fails(FLAGS(NODE_A "--initial-cluster=b=http://b:2"), "this node, a, is not listed");
    fails(FLAGS(NODE_A "--initial-cluster=a=http://10.0.0.2:2"), "a is listed at 10.0.0.2:2");
    fails(FLAGS(NODE_A "--initial-cluster=a=http://10.0.0.1:2,b=http://10.0.0.1:2"), "different");
    fails(FLAGS(NODE_A "--initial-cluster-state=existing"), "lists no member to join");
}

static void members_may_share_a_client_url(void **state) {
    (void)state;
    gives(FLAGS(NODE_A), "AdvertiseClients=10.0.0.1:2379\n");
    gives(FLAGS(NODE_A "--advertise-client-urls=http://localhost:2379"),
          "AdvertiseClients=10.0.0.1:2379\n", "AdvertiseEtcd=http://localhost:2379\n");
    gives(FLAGS(NODE_A "--advertise-client-urls=http://all:1 --listen-client-urls=http://[::]:3"),
          "AdvertiseClients=10.0.0.1:1\n", "AdvertiseEtcd=http://all:1\n");
    gives(FLAGS(NODE_A "--advertise-client-urls=http://h:1 --listen-client-urls=http://h:1"),
          "!AdvertiseClients");
}

static void a_member_starts_with_stale_initial_settings(void **state) {
    static const struct stored_member stored = {.peer_address = "old:2"};

    (void)state;
    gives(RUN("--discovery=https://d/1 --proxy=on", .stored = &stored),
          "# --discovery has no effect");
    gives(RUN(NODE_A "--initial-cluster=a=https://10.0.0.9:2,b=http://b:2", .stored = &stored),
          "AdvertisePeers=10.0.0.1:2\n", "\nJoin=b:2\n", "!InitialCluster=");
    gives(RUN(NODE_A "--initial-cluster=rubbish", .stored = &stored), "cluster has no effect");
    gives(RUN("--initial-cluster-state=existing", .stored = &stored), "AdvertisePeers=old:2\n");
    gives(RUN(NODE_A "--initial-cluster=b=http://b:2 --force-new-cluster", .stored = &stored),
          "# recovers", "!\nJoin=", "!InitialCluster=");
}

static void limits_are_converted_and_kept_in_range(void **state) {
    (void)state;
    gives(FLAGS("--auto-compaction-retention=8"), "HistorySec=8h\n");
    gives(FLAGS("--auto-compaction-retention=90m"), "HistorySec=1h 30min\n");
    gives(FLAGS("--auto-compaction-retention=1000 --auto-compaction-mode=revision"),
          "HistoryRevisions=1000\n");
    gives(FLAGS("--auto-compaction-retention=1h --auto-compaction-mode=revision"),
          "HistorySec=infinity\n", "it is not a number of revisions");
    fails(FLAGS("--auto-compaction-retention=1d"), "a number of hours");
    gives(FLAGS("--snapshot-count=1 --max-request-bytes=33554432 --quota-backend-bytes=-1"),
          "SnapshotEntries=10\n", "raftkv's minimum, 10,", "raftkv's maximum, 8M,",
          "HistoryBytes=1T\n");
    gives(FLAGS("--raftkv-state-cache-bytes=268435456 --raftkv-trailing-bytes=4294967296"),
          "StateCacheBytes=256M\n", "TrailingBytes=4G\n");
    gives(FLAGS("--raftkv-state-cache-bytes=256 --raftkv-trailing-bytes=0"), "StateCacheBytes=1M\n",
          "raftkv's minimum, 1M,", "!TrailingBytes");
    gives(FLAGS("--quota-backend-bytes=100"), "QuotaBytes=100\n", "HistoryBytes=1K\n",
          "!is used instead");
    gives(FLAGS("--heartbeat-interval=1000 --election-timeout=5000 --log-level=warn"),
          "HeartbeatSec=1s\n", "ElectionTimeoutSec=5s\n", "LogLevel=warning\n");
    fails(FLAGS("--heartbeat-interval=250"), "--election-timeout: 1000 ms is invalid");
}

static void the_example_for_a_number_is_accepted_as_it_is(void **state) {
    (void)state;
    for (const struct setting *setting = setting_table; setting < setting_table + setting_count;
         setting++) {
        char flag[128];
        const char *example;

        if (setting->type != SETTING_COUNT && setting->type != SETTING_INTEGER)
            continue;
        snprintf(flag, sizeof flag, "--%s=8G", setting->name);
        example = strstr(outcome((struct run){.flags = flag}), "such as ");
        assert_non_null(example);
        example += strlen("such as ");
        assert_true(example[0] != '0');
        snprintf(flag, sizeof flag, "--%s=%.*s", setting->name, (int)strcspn(example, "."),
                 example);
        assert_null(strstr(outcome((struct run){.flags = flag}), "error: "));
        assert_null(strstr(outcome((struct run){.flags = flag}), "is used instead"));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_have_the_syntax_of_go),
        cmocka_unit_test(no_settings_give_the_defaults_of_etcd),
        cmocka_unit_test(flags_have_the_syntax_of_go),
        cmocka_unit_test(a_setting_has_one_of_its_names),
        cmocka_unit_test(variables_complete_the_flags),
        cmocka_unit_test(the_file_replaces_flags_and_variables),
        cmocka_unit_test(the_file_has_sections_lists_aliases_and_empty_values),
        cmocka_unit_test(every_setting_is_treated_as_the_table_says),
        cmocka_unit_test(a_restriction_that_etcd_would_not_apply_is_logged),
        cmocka_unit_test(the_schemes_decide_about_tls),
        cmocka_unit_test(files_that_programs_write_are_accepted),
        cmocka_unit_test(a_file_that_would_take_long_is_refused),
        cmocka_unit_test(port_0_becomes_a_free_port),
        cmocka_unit_test(any_name_and_token_can_be_used),
        cmocka_unit_test(a_jwt_is_replaced_by_a_token_that_expires_alike),
        cmocka_unit_test(a_value_cannot_add_a_key),
        cmocka_unit_test(an_empty_node_forms_or_joins),
        cmocka_unit_test(members_may_share_a_client_url),
        cmocka_unit_test(a_member_starts_with_stale_initial_settings),
        cmocka_unit_test(limits_are_converted_and_kept_in_range),
        cmocka_unit_test(the_example_for_a_number_is_accepted_as_it_is),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
