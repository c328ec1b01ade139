/* The keys of the configuration, and what is allowed for each. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "cluster/join_policy.h"
#include "cluster/repair.h"
#include "base/log_levels.h"
#include "config/option_values.h"
#include "config/options.h"
#include "tls/tls.h"

constexpr uint64_t MIB = UINT64_C(1024) * 1024;
#define AT(member) offsetof(struct options, member)

static const char *const policies[] = {
    [JOIN_NO] = "no",
    [JOIN_ASK] = "ask",
    [JOIN_NONVOTER] = "nonvoter",
    [JOIN_VOTER] = "voter",
    NULL,
};
static const char *const demands[] = {
    [TLS_WANTS_NO_CERTIFICATE] = "no",
    [TLS_ALLOWS_CERTIFICATE] = "allow",
    [TLS_REQUIRES_CERTIFICATE] = "require",
    NULL,
};
static const char *const snapshot_formats[] = {
    [SNAPSHOT_FORMAT_RAFTKV] = "raftkv",
    [SNAPSHOT_FORMAT_ETCD] = "etcd",
    NULL,
};
static const char *const repair_policies[] = {
    [REPAIR_NO] = "no",
    [REPAIR_YES] = "yes",
    [REPAIR_EMPTY] = "empty",
    NULL,
};
static const char *const leaderships[] = {
    [LEADERSHIP_ALLOW] = "allow",
    [LEADERSHIP_AVOID] = "avoid",
    NULL,
};
static const char *const log_levels[] = {LOG_LEVEL_NAMES, NULL};
static const char *const tls_versions[] = {
    [TLS_VERSION_1_2] = "1.2",
    [TLS_VERSION_1_3] = "1.3",
    NULL,
};

const struct option_key option_keys[KEY_COUNT] = {
    [KEY_NAME] = {"Node", "Name", OPTION_NAME, AT(name), "<NAME>", 0, 0,
                  "Name of the node; must match the command line.", .reloads = false},
    [KEY_LISTEN_CLIENTS] = {"Node", "ListenClients", OPTION_LISTEN, AT(listen_clients),
                            "127.0.0.1:4711", 0, 0, "Addresses to listen on for clients.",
                            .reloads = false},
    [KEY_LISTEN_PEERS] = {"Node", "ListenPeers", OPTION_LISTEN, AT(listen_peers), "127.0.0.1:4712",
                          0, 0, "Addresses to listen on for other nodes.", .reloads = false},
    [KEY_LISTEN_ETCD] = {"Node", "ListenEtcd", OPTION_LISTEN, AT(listen_etcd), "<none>", 0, 0,
                         "Addresses to listen on for clients of the etcd v3 API.",
                         .reloads = false},
    [KEY_CLIENTS_ON_ETCD_PORT] =
        {"Node", "ClientsOnEtcdPort", OPTION_BOOLEAN, AT(clients_on_etcd_port), "no", 0, 0,
         "Serve raftkv's own clients on the etcd port, instead of on ListenClients=.",
         .reloads = false},
    [KEY_ADVERTISE_CLIENTS] =
        {"Node", "AdvertiseClients", OPTION_ADVERTISE, AT(advertise_clients), "<ListenClients=>", 0,
         0, "Address that clients connect to; required when listening on a wildcard address.",
         .reloads = false},
    [KEY_ADVERTISE_PEERS] =
        {"Node", "AdvertisePeers", OPTION_ADVERTISE, AT(advertise_peers), "<ListenPeers=>", 0, 0,
         "Address that other nodes connect to; required when listening on a wildcard address.",
         .reloads = false},
    [KEY_ADVERTISE_ETCD] = {"Node", "AdvertiseEtcd", OPTION_URL, AT(advertise_etcd),
                            "<ListenEtcd=>", 0, 0,
                            "Address or URL of this node in the member list of the etcd v3 API.",
                            .reloads = false},
    [KEY_DATA_DIRECTORY] = {"Node", "DataDirectory", OPTION_PATH, AT(data_directory),
                            "</var/lib/raftkv/NAME>", 0, 0, "Directory for the log and the state.",
                            .reloads = false},
    [KEY_BOOTSTRAP] =
        {"Node", "Bootstrap", OPTION_BOOLEAN, AT(bootstrap), "no", 0, 0,
         "Create a single-node cluster if the data directory is empty; otherwise ignored.",
         .reloads = false},
    [KEY_JOIN] =
        {"Node", "Join", OPTION_ADDRESSES, AT(join), "<none>", 0, 0,
         "Join the cluster of these nodes (HOST:PORT ...), or look for moved members there.",
         .reloads = false},
    [KEY_INITIAL_CLUSTER] =
        {"Node", "InitialCluster", OPTION_MEMBERS, AT(initial_cluster), "<none>", 0, 0,
         "Form a cluster of these voters (NAME=HOST:PORT ...) if the data directory is empty.",
         .reloads = false},
    [KEY_INITIAL_CLUSTER_TOKEN] = {"Node", "InitialClusterToken", OPTION_TEXT,
                                   AT(initial_cluster_token), "<none>", 0, 0,
                                   "Form a cluster only with nodes that have the same token.",
                                   .reloads = false},
    [KEY_BOOTSTRAP_WAIT] =
        {"Node", "BootstrapWaitSec", OPTION_SPAN, AT(bootstrap_wait), "1500ms", 0, 60000,
         "How long a node listens for former members before it creates a cluster alone.",
         .reloads = false},
    [KEY_ALLOW_JOIN] =
        {"Node", "AllowJoin", OPTION_CHOICE, AT(allow_join), "ask", 0, 0,
         "How this node, as leader, handles requests to join: no, ask, nonvoter or voter.",
         .reloads = true, .shared = true, .choices = policies},
    [KEY_LEADERSHIP] = {"Node", "Leadership", OPTION_CHOICE, AT(leadership), "allow", 0, 0,
                        "allow, or avoid: vote, but lead only while no other member can.",
                        .reloads = true, .choices = leaderships},
    [KEY_REPAIR] = {"Node", "Repair", OPTION_CHOICE, AT(repair), "yes", 0, 0,
                    "Repair damaged data from other members: no, yes, or empty (a lost disk too).",
                    .reloads = true, .choices = repair_policies},
    [KEY_MAX_CONNECTIONS] = {"Node", "MaxConnections", OPTION_COUNT, AT(max_connections), "15000",
                             1, CLIENT_CONNECTIONS_MAX, "Maximum number of client connections.",
                             .reloads = true},
    [KEY_MAX_IN_FLIGHT] =
        {"Node", "MaxInFlight", OPTION_COUNT, AT(max_in_flight), "1024", 1, CLIENT_IN_FLIGHT_MAX,
         "Maximum requests in flight per client connection; further requests wait.",
         .reloads = true},
    [KEY_PLAIN_PASSWORDS] = {"Node", "PlainPasswords", OPTION_BOOLEAN, AT(plain_passwords), "no", 0,
                             0, "Accept unencrypted passwords from other machines.",
                             .reloads = false},
    [KEY_ETCD_TOKEN_LIFETIME] =
        {"Node", "EtcdTokenLifetimeSec", OPTION_SPAN, AT(etcd_token_lifetime), "5min", 0,
         UINT64_C(365) * 24 * 3600 * 1000,
         "How long the etcd port accepts a token after its last use. 0: no limit.", .reloads = true,
         .shared = true},
    [KEY_ETCD_TOKEN_RENEWAL] = {"Node", "EtcdTokenRenewal", OPTION_BOOLEAN, AT(etcd_token_renewal),
                                "yes", 0, 0, "Each use of a token restarts its lifetime.",
                                .reloads = false, .shared = true},
    [KEY_ETCD_STATUS_REQUIRES_USER] =
        {"Node", "EtcdStatusRequiresUser", OPTION_BOOLEAN, AT(etcd_status_requires_user), "no", 0,
         0, "Refuse Status, MemberList and Alarm on the etcd port without a user.",
         .reloads = false, .shared = true},
    [KEY_ETCD_ACCESS_RULES] =
        {"Node", "EtcdAccessRules", OPTION_BOOLEAN, AT(etcd_access_rules), "no", 0, 0,
         "Follow etcd's access rules for leases, tokens and the status of the cluster.",
         .reloads = false, .shared = true},
    [KEY_ETCD_LIFECYCLE] = {"Node", "EtcdLifecycle", OPTION_BOOLEAN, AT(etcd_lifecycle), "no", 0, 0,
                            "Start, report readiness and exit as etcd does.", .reloads = false},
    [KEY_ETCD_SNAPSHOT_FORMAT] =
        {"Node", "EtcdSnapshotFormat", OPTION_CHOICE, AT(etcd_snapshot_format), "raftkv", 0, 0,
         "The format of the file that etcdctl snapshot save gets: raftkv or etcd.", .reloads = true,
         .choices = snapshot_formats},
    [KEY_ETCD_MAX_REQUEST_BYTES] = {"Node", "EtcdMaxRequestBytes", OPTION_SIZE,
                                    AT(etcd_max_request_bytes), "8M", 1, REQUEST_SIZE_MAX,
                                    "Maximum size of a write through the etcd v3 API.",
                                    .reloads = true, .shared = true},
    [KEY_ETCD_MAX_TXN_OPS] = {"Node", "EtcdMaxTxnOps", OPTION_COUNT, AT(etcd_max_txn_ops), "128", 1,
                              TRANSACTION_PARTS_MAX,
                              "Maximum length of each list in a Txn of the etcd v3 API.",
                              .reloads = true, .shared = true},
    [KEY_ETCD_MAX_STREAMS] =
        {"Node", "EtcdMaxStreams", OPTION_COUNT, AT(etcd_max_streams), "10000", 1, 10000,
         "Maximum number of concurrent calls on one connection to the etcd port.",
         .reloads = false},
    [KEY_ETCD_PROGRESS] =
        {"Node", "EtcdProgressSec", OPTION_SPAN, AT(etcd_progress_ms), "0", 0, 24 * 3600 * 1000,
         "Interval of progress notifications for idle etcd watches. 0: automatic.", .reloads = true,
         .shared = true},
    [KEY_STATE_CACHE_BYTES] =
        {"Node", "StateCacheBytes", OPTION_SIZE, AT(state_cache_size), "16M", 1 * MIB, 65536 * MIB,
         "Cache of rows and blocks of the state; also sizes its write buffer.", .reloads = false},
    [KEY_ENTRY_CACHE_BYTES] = {"Node", "EntryCacheBytes", OPTION_SIZE, AT(entry_cache_size), "8M",
                               1 * MIB, 65536 * MIB,
                               "Size of the cache of recent log entries, used for replication.",
                               .reloads = false},
    [KEY_STOP_TIMEOUT] = {"Node", "StopTimeoutSec", OPTION_SPAN, AT(stop_timeout), "10s", 0, 600000,
                          "How long a shutdown waits for requests in flight.", .reloads = true},
    [KEY_RESERVE_BYTES] =
        {"Node", "ReserveBytes", OPTION_SIZE, AT(reserve_bytes), "64M", 32 * MIB, 65536 * MIB,
         "Minimum free disk space. Puts fail unless a majority of the voters has this much.",
         .reloads = true},
    [KEY_SCRUB] = {"Node", "ScrubSec", OPTION_SPAN, AT(scrub_interval), "1d", 0,
                   UINT64_C(365) * 24 * 3600 * 1000,
                   "How often the node reads all of its files to find damage. 0 disables.",
                   .reloads = true},
    [KEY_LISTEN_METRICS] = {"Node", "ListenMetrics", OPTION_LISTEN, AT(listen_metrics), "<none>", 0,
                            0,
                            "Addresses on which to serve /metrics, /livez and /readyz over HTTP.",
                            .reloads = false},
    [KEY_SLOW_REQUEST] = {"Node", "SlowRequestSec", OPTION_SPAN, AT(slow_request), "500ms", 0,
                          3600000, "Log requests that take at least this long. 0 disables.",
                          .reloads = true},
    [KEY_LOG_WRITES] = {"Node", "LogWrites", OPTION_PREFIXES, AT(log_writes), "<none>", 0, 0,
                        "Log who puts or deletes the keys with these prefixes (PREFIX ...).",
                        .reloads = true, .shared = true},
    [KEY_LOG_LEVEL] = {"Node", "LogLevel", OPTION_CHOICE, AT(log_level), "info", 0, 0,
                       "The least important messages to log.", .reloads = false,
                       .choices = log_levels},
    [KEY_ELECTION_TIMEOUT] =
        {"Raft", "ElectionTimeoutSec", OPTION_SPAN, AT(election_timeout), "1s", 50, 60000,
         "How long a follower waits for the leader before it starts an election.", .reloads = false,
         .shared = true},
    [KEY_HEARTBEAT] = {"Raft", "HeartbeatSec", OPTION_SPAN, AT(heartbeat), "100ms", 10, 20000,
                       "Interval between heartbeats; at most a third of the election timeout.",
                       .reloads = false, .shared = true},
    [KEY_SNAPSHOT_ENTRIES] = {"Raft", "SnapshotEntries", OPTION_COUNT, AT(snapshot_entries),
                              "100000", 10, 1000000000,
                              "Take a snapshot and compact the log after this many entries.",
                              .reloads = true},
    [KEY_SNAPSHOT_BYTES] = {"Raft", "SnapshotBytes", OPTION_SIZE, AT(snapshot_bytes), "64M",
                            1 * MIB, 65536 * MIB,
                            "Take a snapshot and compact the log after this many bytes.",
                            .reloads = true},
    [KEY_TRAILING_ENTRIES] =
        {"Raft", "TrailingEntries", OPTION_COUNT, AT(trailing_entries), "10240", 1, 1000000000,
         "Number of entries kept after compaction, for followers that lag behind.",
         .reloads = true},
    [KEY_TRAILING_BYTES] = {"Raft", "TrailingBytes", OPTION_SIZE, AT(trailing_bytes), "64M",
                            1 * MIB, 65536 * MIB,
                            "Maximum size of the entries kept after compaction.", .reloads = true},
    [KEY_HISTORY] = {"Raft", "HistorySec", OPTION_SPAN, AT(history_ms), "15min", 1000,
                     365ULL * 24 * 3600 * 1000, "How long old revisions can be read and watched.",
                     .reloads = true, .shared = true, .takes_infinity = true},
    [KEY_HISTORY_REVISIONS] = {"Raft", "HistoryRevisions", OPTION_COUNT, AT(history_revisions), "0",
                               0, 1000000000,
                               "Number of revisions that stay in the history whatever their age.",
                               .reloads = true, .shared = true},
    [KEY_HISTORY_BYTES] = {"Raft", "HistoryBytes", OPTION_SIZE, AT(history_bytes), "1G", 1024,
                           1024ULL * 1024 * MIB, "Maximum size of the old versions of keys.",
                           .reloads = true, .shared = true},
    [KEY_QUOTA_BYTES] = {"Raft", "QuotaBytes", OPTION_SIZE, AT(quota_bytes), "0", 0,
                         1024ULL * 1024 * MIB,
                         "Maximum size of all current keys and values. 0 disables.",
                         .reloads = true, .shared = true},
    [KEY_AUTO_PROMOTE] =
        {"Raft", "AutoPromote", OPTION_COUNT, AT(auto_promote), "0", 0, MEMBERS_MAX,
         "Desired number of responding voters; non-voters replace unresponsive ones. 0 disables.",
         .reloads = true, .shared = true},
    [KEY_AUTO_PROMOTE_AFTER] =
        {"Raft", "AutoPromoteAfterSec", OPTION_SPAN, AT(auto_promote_after), "5min", 1000,
         7 * 24 * 3600 * 1000,
         "How long before an unresponsive voter is replaced; at least four election timeouts.",
         .reloads = true, .shared = true},
    [KEY_VERIFY] = {"Raft", "VerifySec", OPTION_SPAN, AT(verify_interval), "1d", 0,
                    UINT64_C(365) * 24 * 3600 * 1000,
                    "How often the leader compares the data of all members. 0 disables.",
                    .reloads = true, .shared = true},
    [KEY_TLS_CERTIFICATE] = {"TLS", "Certificate", OPTION_PATH, AT(tls_certificate),
                             "</etc/raftkv/NAME/tls.crt>", 0, 0,
                             "The node's certificate in PEM format, followed by its chain.",
                             .reloads = false},
    [KEY_TLS_KEY] = {"TLS", "Key", OPTION_PATH, AT(tls_key), "</etc/raftkv/NAME/tls.key>", 0, 0,
                     "The private key of the certificate.", .reloads = false},
    [KEY_TLS_AUTHORITY] = {"TLS", "Authority", OPTION_PATH, AT(tls_authority),
                           "</etc/raftkv/NAME/ca.crt>", 0, 0,
                           "The CA certificates that this node trusts.", .reloads = false},
    [KEY_TLS_REVOCATION_LIST] = {"TLS", "RevocationList", OPTION_PATH, AT(tls_revocation_list),
                                 "</etc/raftkv/NAME/ca.crl>", 0, 0,
                                 "Certificate revocation lists (CRLs) in PEM or DER format.",
                                 .reloads = false},
    [KEY_TLS_CLIENT_CERTIFICATES] = {"TLS", "ClientCertificates", OPTION_CHOICE,
                                     AT(client_certificates), "require", 0, 0,
                                     "Whether clients need a certificate: no, allow or require.",
                                     .reloads = true, .shared = true, .choices = demands},
    [KEY_TLS_ALLOW_PLAIN] = {"TLS", "AllowPlain", OPTION_BOOLEAN, AT(allow_plain), "no", 0, 0,
                             "Serve every machine and account that connects without TLS.",
                             .reloads = false},
    [KEY_TLS_REQUIRED] = {"TLS", "Required", OPTION_BOOLEAN, AT(tls_required), "no", 0, 0,
                          "Refuse to start without a certificate.", .reloads = false},
    [KEY_TLS_SIGNING_DIRECTORY] = {"TLS", "SigningDirectory", OPTION_PATH, AT(signing_directory),
                                   "<none>", 0, 0,
                                   "The CA with which the node issues and renews certificates.",
                                   .reloads = false},
    [KEY_TLS_CERTIFICATE_LIFETIME] = {"TLS", "CertificateLifetimeSec", OPTION_SPAN,
                                      AT(certificate_lifetime), "365d", 2000,
                                      UINT64_C(3650) * 24 * 3600 * 1000,
                                      "How long the certificates that the node issues are valid.",
                                      .reloads = true, .shared = true},
    [KEY_TLS_ETCD_CERTIFICATE] = {"TLS", "EtcdCertificate", OPTION_PATH, AT(etcd_certificate),
                                  "</etc/raftkv/NAME/etcd.crt>", 0, 0,
                                  "A separate certificate for the etcd port.", .reloads = false},
    [KEY_TLS_ETCD_KEY] = {"TLS", "EtcdKey", OPTION_PATH, AT(etcd_key),
                          "</etc/raftkv/NAME/etcd.key>", 0, 0,
                          "The private key of that certificate.", .reloads = false},
    [KEY_TLS_ETCD_AUTHORITY] = {"TLS", "EtcdAuthority", OPTION_PATH, AT(etcd_authority),
                                "</etc/raftkv/NAME/etcd-ca.crt>", 0, 0,
                                "The CA certificates that the etcd port trusts.", .reloads = false},
    [KEY_TLS_CERTIFICATE_USERS] =
        {"TLS", "CertificateUsers", OPTION_BOOLEAN, AT(certificate_users), "yes", 0, 0,
         "Take the common name of a client certificate as the name of a user.", .reloads = false,
         .shared = true},
    [KEY_TLS_ETCD_RULES] =
        {"TLS", "EtcdRules", OPTION_BOOLEAN, AT(etcd_rules), "no", 0, 0,
         "Use and check certificates as etcd does. The following keys need this.", .reloads = false,
         .shared = true},
    [KEY_TLS_ETCD_REVOCATION_LIST] = {"TLS", "EtcdRevocationList", OPTION_PATH,
                                      AT(etcd_revocation_list), "<none>", 0, 0,
                                      "CRLs for the certificates of clients.", .reloads = false},
    [KEY_TLS_OUTGOING_CERTIFICATE] =
        {"TLS", "OutgoingCertificate", OPTION_PATH, AT(outgoing_certificate), "<Certificate=>", 0,
         0, "A separate certificate for connections that this node opens to peers.",
         .reloads = false},
    [KEY_TLS_OUTGOING_KEY] = {"TLS", "OutgoingKey", OPTION_PATH, AT(outgoing_key), "<Key=>", 0, 0,
                              "The private key of that certificate.", .reloads = false},
    [KEY_TLS_PEER_CERTIFICATES] =
        {"TLS", "PeerCertificates", OPTION_CHOICE, AT(peer_certificates), "require", 0, 0,
         "Whether peers that connect need a certificate: no, allow or require.", .reloads = false,
         .choices = demands},
    [KEY_TLS_CHECK_PEER_ADDRESS] =
        {"TLS", "CheckPeerAddress", OPTION_BOOLEAN, AT(check_peer_address), "yes", 0, 0,
         "Refuse a peer whose certificate is not for the address that it connects from.",
         .reloads = false},
    [KEY_TLS_ALLOWED_PEER_NAMES] =
        {"TLS", "AllowedPeerNames", OPTION_WORDS, AT(allowed_peer_names), "<any>", 0, 0,
         "The certificate of a peer must have one of these common names.", .reloads = false},
    [KEY_TLS_ALLOWED_PEER_HOSTS] =
        {"TLS", "AllowedPeerHosts", OPTION_WORDS, AT(allowed_peer_hosts), "<any>", 0, 0,
         "The certificate of a peer must be valid for one of these hosts.", .reloads = false},
    [KEY_TLS_ALLOWED_CLIENT_NAMES] =
        {"TLS", "AllowedClientNames", OPTION_WORDS, AT(allowed_client_names), "<any>", 0, 0,
         "The certificate of a client must have one of these common names.", .reloads = false},
    [KEY_TLS_ALLOWED_CLIENT_HOSTS] =
        {"TLS", "AllowedClientHosts", OPTION_WORDS, AT(allowed_client_hosts), "<any>", 0, 0,
         "The certificate of a client must be valid for one of these hosts.", .reloads = false},
    [KEY_TLS_SELF_SIGNED_PEERS] =
        {"TLS", "SelfSignedPeers", OPTION_BOOLEAN, AT(self_signed_peers), "no", 0, 0,
         "Encrypt the links to peers with a generated certificate, and verify none.",
         .reloads = false},
    [KEY_TLS_SELF_SIGNED_ETCD] =
        {"TLS", "SelfSignedEtcd", OPTION_BOOLEAN, AT(self_signed_etcd), "no", 0, 0,
         "Encrypt the connections of clients with a generated certificate.", .reloads = false},
    [KEY_TLS_CIPHER_SUITES] = {"TLS", "CipherSuites", OPTION_WORDS, AT(cipher_suites), "<all>", 0,
                               0, "Restrict TLS 1.2 to these cipher suites.", .reloads = false},
    [KEY_TLS_MIN_VERSION] = {"TLS", "MinVersion", OPTION_CHOICE, AT(tls_min_version), "1.2", 0, 0,
                             "The oldest version of TLS to use.", .reloads = false,
                             .choices = tls_versions},
    [KEY_TLS_MAX_VERSION] = {"TLS", "MaxVersion", OPTION_CHOICE, AT(tls_max_version), "1.3", 0, 0,
                             "The newest version of TLS to use.", .reloads = false,
                             .choices = tls_versions},
};

static void list_choices(const char *const *choices, char *buffer, size_t size) {
    size_t length = (size_t)snprintf(buffer, size, "%s", choices[0]);

    for (size_t i = 1; choices[i] && length < size; i++)
        length += (size_t)snprintf(buffer + length, size - length, "%s%s",
                                   choices[i + 1] ? ", " : " or ", choices[i]);
}

/* Returns an example value for a message, normally the key's default. If the default is 0, returns
 * `instead_of_zero`, because 0 would not show how to write a unit. */
static const char *example_of(const struct option_key *key, const char *instead_of_zero) {
    return strcmp(key->preset, "0") == 0 ? instead_of_zero : key->preset;
}

const char *option_allowed(const struct option_key *key, char *buffer, size_t size) {
    char minimum[VALUE_TEXT_MAX], maximum[VALUE_TEXT_MAX];

    switch (key->type) {
    case OPTION_NAME:
        snprintf(buffer, size, MEMBER_NAME_RULE);
        break;
    case OPTION_LISTEN:
        snprintf(buffer, size,
                 "HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:4711, [::1]:4711 or "
                 "0.0.0.0:4711, or up to %d of them",
                 LISTEN_ADDRESSES_MAX);
        break;
    case OPTION_ADVERTISE:
        snprintf(buffer, size,
                 "HOST:PORT that others can connect to, such as db1.example.org:4711, "
                 "192.0.2.1:4711 or [2001:db8::1]:4711");
        break;
    case OPTION_URL:
        snprintf(buffer, size,
                 "HOST:PORT, http://HOST:PORT or https://HOST:PORT that others can connect to");
        break;
    case OPTION_ADDRESSES:
        snprintf(buffer, size, "1 to %d peer addresses (HOST:PORT), separated by spaces",
                 JOIN_ADDRESSES_MAX);
        break;
    case OPTION_MEMBERS:
        snprintf(buffer, size,
                 "1 to %d entries NAME=HOST:PORT with different names and different peer "
                 "addresses, separated by spaces",
                 INITIAL_MEMBERS_MAX);
        break;
    case OPTION_CHOICE:
        list_choices(key->choices, buffer, size);
        break;
    case OPTION_TEXT:
        snprintf(buffer, size, "a text of less than %d bytes", OPTION_TEXT_SIZE);
        break;
    case OPTION_WORDS:
        snprintf(buffer, size, "names that are separated by commas, in less than %d bytes",
                 OPTION_WORDS_SIZE);
        break;
    case OPTION_PREFIXES:
        snprintf(buffer, size,
                 "key prefixes that are separated by spaces, such as app/ nginx/, in less than %d "
                 "bytes of printable UTF-8 without double quotes",
                 OPTION_PREFIXES_SIZE);
        break;
    case OPTION_PATH:
        snprintf(buffer, size, "an absolute path of less than %d bytes", PATH_MAX);
        break;
    case OPTION_BOOLEAN:
        snprintf(buffer, size, "yes or no");
        break;
    case OPTION_COUNT:
        snprintf(buffer, size, "a whole number from %" PRIu64 " to %" PRIu64, key->minimum,
                 key->maximum);
        break;
    case OPTION_SIZE:
        snprintf(buffer, size, "a size from %s to %s, such as %s",
                 size_format(key->minimum, minimum), size_format(key->maximum, maximum),
                 example_of(key, "8G"));
        break;
    case OPTION_SPAN:
        snprintf(buffer, size, "a time span from %s to %s, such as %s%s",
                 span_format(key->minimum, minimum), span_format(key->maximum, maximum),
                 example_of(key, "10min"), key->takes_infinity ? ", or infinity" : "");
        break;
    }
    return buffer;
}
