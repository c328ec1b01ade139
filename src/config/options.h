/*
 * The configuration of a node: /etc/raftkv/NAME.conf and the drop-ins in conf.d/ and NAME.conf.d/.
 */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/initial_cluster.h"
#include "base/limits.h"
#include "config/parser.h"

/* Bytes for the addresses of one Listen...=, with one blank between two. */
enum { OPTION_LISTEN_SIZE = LISTEN_ADDRESSES_MAX * (ADDRESS_MAX + 1) };

enum { OPTION_TEXT_SIZE = 256 };   /* bytes, with the NUL */
enum { OPTION_WORDS_SIZE = 4096 }; /* bytes for a list of names, with a comma between two */
enum { OPTION_PREFIXES_SIZE = 4096 }; /* bytes for a list of key prefixes, with the NUL */

/* HistorySec=infinity: a century, with which times cannot overflow. */
#define SPAN_INFINITY (UINT64_C(36500) * 24 * 3600 * 1000)

enum leadership { LEADERSHIP_ALLOW, LEADERSHIP_AVOID };

/* Which of the node's own files exist. SOURCE_FILE: the main one, with or without drop-ins. */
enum option_source { SOURCE_NONE, SOURCE_DROP_INS, SOURCE_FILE };

enum snapshot_format { SNAPSHOT_FORMAT_RAFTKV, SNAPSHOT_FORMAT_ETCD };

struct options {
    enum option_source source;
    char *const *overrides; /* what options_load_overridden() was given */
    bool is_temporary;      /* raftkvd --temporary */
    char name[MEMBER_NAME_MAX + 1];
    char listen_clients[OPTION_LISTEN_SIZE];
    char listen_peers[OPTION_LISTEN_SIZE];
    char listen_etcd[OPTION_LISTEN_SIZE]; /* empty: off */
    bool clients_on_etcd_port;            /* listen_clients then has the addresses of that port */
    char advertise_clients[ADDRESS_MAX + 1];
    char advertise_peers[ADDRESS_MAX + 1];
    char advertise_etcd[ADDRESS_MAX + 1]; /* HOST:PORT, or a URL */
    char data_directory[PATH_MAX];
    bool bootstrap;
    uint64_t bootstrap_wait; /* ms */
    char join[JOIN_ADDRESSES_MAX * (ADDRESS_MAX + 1)]; /* one blank between two */
    char initial_cluster[INITIAL_CLUSTER_SIZE];        /* sorted by name */
    char initial_cluster_token[OPTION_TEXT_SIZE];
    uint64_t allow_join; /* enum join_policy */
    uint64_t max_connections;
    uint64_t max_in_flight;
    bool plain_passwords;
    uint64_t etcd_token_lifetime; /* ms; 0: unlimited */
    bool etcd_status_requires_user;
    uint64_t etcd_snapshot_format; /* enum snapshot_format */
    bool etcd_token_renewal;
    bool etcd_access_rules;
    bool etcd_lifecycle;
    uint64_t etcd_max_request_bytes;
    uint64_t etcd_max_txn_ops;
    uint64_t etcd_max_streams;
    uint64_t etcd_progress_ms; /* 0: depends on whether the revision changes */
    uint64_t state_cache_size; /* bytes */
    uint64_t entry_cache_size; /* bytes */
    uint64_t stop_timeout;     /* ms */
    uint64_t reserve_bytes;
    uint64_t scrub_interval;                 /* ms; 0: never */
    char listen_metrics[OPTION_LISTEN_SIZE]; /* empty: off */
    uint64_t slow_request;                   /* ms; 0: off */
    char log_writes[OPTION_PREFIXES_SIZE];   /* sorted, with one blank between two; empty: off */
    uint64_t log_level;                      /* a syslog priority */
    uint64_t election_timeout;               /* ms */
    uint64_t heartbeat;                      /* ms */
    uint64_t leadership;                     /* enum leadership */
    uint64_t repair;                         /* enum repair_policy */
    uint64_t snapshot_entries;
    uint64_t snapshot_bytes;
    uint64_t trailing_entries;
    uint64_t trailing_bytes;
    uint64_t history_ms;
    uint64_t history_changes;   /* that outlast history_ms; 0 if HistorySec= is set */
    uint64_t history_revisions; /* that outlast it too */
    uint64_t history_bytes;
    bool history_bytes_is_set;
    uint64_t quota_bytes;        /* 0: none */
    uint64_t auto_promote;       /* voters; 0: off */
    uint64_t auto_promote_after; /* ms */
    uint64_t verify_interval;    /* ms; 0: never */
    char
        tls_certificate[PATH_MAX]; /* these three: empty: where they are looked for by themselves */
    char tls_key[PATH_MAX];
    char tls_authority[PATH_MAX];
    char tls_revocation_list[PATH_MAX];
    uint64_t client_certificates; /* enum tls_demand */
    bool allow_plain;
    bool tls_required;
    char signing_directory[PATH_MAX]; /* empty: the node does not sign */
    uint64_t certificate_lifetime;    /* ms */
    char etcd_certificate[PATH_MAX];
    char etcd_key[PATH_MAX];
    char etcd_authority[PATH_MAX];
    bool certificate_users;
    bool etcd_rules; /* the rest needs it */
    char etcd_revocation_list[PATH_MAX];
    char outgoing_certificate[PATH_MAX];
    char outgoing_key[PATH_MAX];
    uint64_t peer_certificates; /* enum tls_demand */
    bool check_peer_address;
    char allowed_peer_names[OPTION_WORDS_SIZE];
    char allowed_peer_hosts[OPTION_WORDS_SIZE];
    char allowed_client_names[OPTION_WORDS_SIZE];
    char allowed_client_hosts[OPTION_WORDS_SIZE];
    bool self_signed_peers;
    bool self_signed_etcd;
    char cipher_suites[OPTION_WORDS_SIZE];
    uint64_t tls_min_version; /* enum tls_version */
    uint64_t tls_max_version;
};

enum option_type {
    OPTION_NAME,      /* of a member */
    OPTION_LISTEN,    /* a list of HOST:PORT, which may be wildcards and have a scheme */
    OPTION_ADVERTISE, /* HOST:PORT that others can dial */
    OPTION_ADDRESSES, /* several of them */
    OPTION_URL,       /* one of them, perhaps after http:// or https:// */
    OPTION_PATH,      /* absolute */
    OPTION_MEMBERS,   /* of InitialCluster= */
    OPTION_CHOICE,    /* one of a few words, stored as its index */
    OPTION_TEXT,
    OPTION_WORDS, /* separated by commas */
    OPTION_PREFIXES, /* of keys, separated by blanks */
    OPTION_BOOLEAN,
    OPTION_COUNT,
    OPTION_SIZE, /* bytes */
    OPTION_SPAN, /* ms */
};

enum {
    KEY_NAME,
    KEY_LISTEN_CLIENTS,
    KEY_LISTEN_PEERS,
    KEY_LISTEN_ETCD,
    KEY_CLIENTS_ON_ETCD_PORT,
    KEY_ADVERTISE_CLIENTS,
    KEY_ADVERTISE_PEERS,
    KEY_ADVERTISE_ETCD,
    KEY_DATA_DIRECTORY,
    KEY_BOOTSTRAP,
    KEY_JOIN,
    KEY_INITIAL_CLUSTER,
    KEY_INITIAL_CLUSTER_TOKEN,
    KEY_BOOTSTRAP_WAIT,
    KEY_ALLOW_JOIN,
    KEY_LEADERSHIP,
    KEY_REPAIR,
    KEY_MAX_CONNECTIONS,
    KEY_MAX_IN_FLIGHT,
    KEY_PLAIN_PASSWORDS,
    KEY_ETCD_TOKEN_LIFETIME,
    KEY_ETCD_TOKEN_RENEWAL,
    KEY_ETCD_STATUS_REQUIRES_USER,
    KEY_ETCD_ACCESS_RULES,
    KEY_ETCD_LIFECYCLE,
    KEY_ETCD_SNAPSHOT_FORMAT,
    KEY_ETCD_MAX_REQUEST_BYTES,
    KEY_ETCD_MAX_TXN_OPS,
    KEY_ETCD_MAX_STREAMS,
    KEY_ETCD_PROGRESS,
    KEY_STATE_CACHE_BYTES,
    KEY_ENTRY_CACHE_BYTES,
    KEY_STOP_TIMEOUT,
    KEY_RESERVE_BYTES,
    KEY_SCRUB,
    KEY_LISTEN_METRICS,
    KEY_SLOW_REQUEST,
    KEY_LOG_WRITES,
    KEY_LOG_LEVEL,
    KEY_ELECTION_TIMEOUT,
    KEY_HEARTBEAT,
    KEY_SNAPSHOT_ENTRIES,
    KEY_SNAPSHOT_BYTES,
    KEY_TRAILING_ENTRIES,
    KEY_TRAILING_BYTES,
    KEY_HISTORY,
    KEY_HISTORY_REVISIONS,
    KEY_HISTORY_BYTES,
    KEY_QUOTA_BYTES,
    KEY_AUTO_PROMOTE,
    KEY_AUTO_PROMOTE_AFTER,
    KEY_VERIFY,
    KEY_TLS_CERTIFICATE,
    KEY_TLS_KEY,
    KEY_TLS_AUTHORITY,
    KEY_TLS_REVOCATION_LIST,
    KEY_TLS_CLIENT_CERTIFICATES,
    KEY_TLS_ALLOW_PLAIN,
    KEY_TLS_REQUIRED,
    KEY_TLS_SIGNING_DIRECTORY,
    KEY_TLS_CERTIFICATE_LIFETIME,
    KEY_TLS_ETCD_CERTIFICATE,
    KEY_TLS_ETCD_KEY,
    KEY_TLS_ETCD_AUTHORITY,
    KEY_TLS_CERTIFICATE_USERS,
    KEY_TLS_ETCD_RULES, /* the keys after it need it */
    KEY_TLS_ETCD_REVOCATION_LIST,
    KEY_TLS_OUTGOING_CERTIFICATE,
    KEY_TLS_OUTGOING_KEY,
    KEY_TLS_PEER_CERTIFICATES,
    KEY_TLS_CHECK_PEER_ADDRESS,
    KEY_TLS_ALLOWED_PEER_NAMES,
    KEY_TLS_ALLOWED_PEER_HOSTS,
    KEY_TLS_ALLOWED_CLIENT_NAMES,
    KEY_TLS_ALLOWED_CLIENT_HOSTS,
    KEY_TLS_SELF_SIGNED_PEERS,
    KEY_TLS_SELF_SIGNED_ETCD,
    KEY_TLS_CIPHER_SUITES,
    KEY_TLS_MIN_VERSION,
    KEY_TLS_MAX_VERSION,
    KEY_COUNT
};

/* One key. The table is what the parser obeys, what --help prints, and what the manual pages say.
 */
struct option_key {
    const char *section;
    const char *name;
    enum option_type type;
    size_t offset;        /* in struct options */
    const char *preset;   /* the default, as one would write it; what it is taken from in <...> */
    uint64_t minimum;     /* of counts, sizes and spans */
    uint64_t maximum;     /* included */
    const char *sentence; /* what it is for */
    bool reloads;         /* can change while the node runs */
    bool shared;          /* should be the same on all members; see config/shared_options.h */
    bool takes_infinity;  /* of spans: as SPAN_INFINITY */
    const char *const *choices; /* ends with NULL */
};

enum { OPTION_VALUE_MAX = 64 }; /* bytes, for option_value() */

extern const struct option_key option_keys[KEY_COUNT];

/* What is allowed for a key, as the end of a sentence: "a size from 1M to 64G, such as 16M". */
const char *option_allowed(const struct option_key *key, char *buffer, size_t size);

/* The value as one would write it. Returns the buffer, or what it points to in *options. */
const char *option_value(const struct options *options, const struct option_key *key,
                         char buffer[static OPTION_VALUE_MAX]);

/*
 * Takes over from `newer` all that can change while a node runs. For each key whose value is
 * another one, also those that need a restart, say_so() is called first.
 */
void options_take_over(struct options *options, const struct options *newer,
                       void (*say_so)(void *data, const struct option_key *key,
                                      const struct options *newer),
                       void *data);

/*
 * Reads `file` and then the drop-ins FILE.d/?*.conf in the order of their names; what comes later
 * wins, and an empty value goes back to the default. `name` is what the node was called on the
 * command line, or NULL when only [Node] Name= says it. Everything that is wrong is reported, not
 * only the first. Returns 0, or ERROR_INVALID_ARGUMENT when an error was reported; *ret is
 * untouched then. Only /etc/raftkv/NAME.conf may be missing. A file in /etc/raftkv is followed by
 * the drop-ins in /etc/raftkv/conf.d, before its own.
 */
int options_load(struct options *ret, const char *name, const char *file, option_report report,
                 void *data);

/* As options_load(), but skips the lines that are wrong. The result is a guess at the settings of a
 * node that was started before the error was made. Its advertised addresses may be empty. */
void options_load_despite_errors(struct options *ret, const char *name, const char *file,
                                 option_report report, void *data);

/* Where a value comes from: file and line, or NULL: it is the default. The line is 0 unless a file
 * has the key, perhaps with an empty value. */
typedef void (*option_origin)(void *data, const struct option_key *key,
                              const struct options *options, const char *file, unsigned line);
/* The same, and when nothing is wrong, origin() is called for each key. */
int options_load_from(struct options *ret, const char *name, const char *file, option_report report,
                      void *data, option_origin origin);

/* The same, but each KEY=VALUE in `overrides` wins over the files. That list ends with NULL, and
 * must outlive *ret. It and origin() may be NULL. */
int options_load_overridden(struct options *ret, const char *name, const char *file,
                            char *const *overrides, option_report report, void *data,
                            option_origin origin);

/* Sets a shared key. Returns false, and changes nothing, if the key does not allow the value or the
 * other keys rule it out. */
bool options_try_value(struct options *options, const struct option_key *key, const char *value);
