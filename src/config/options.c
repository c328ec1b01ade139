#include "config/options.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <syslog.h>

#include "base/address.h"
#include "base/check.h"
#include "base/error.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/time_unit.h"
#include "config/option_values.h"
#include "config/parser.h"
#include "tls/tls.h"

struct loading {
    struct options options;
    struct config_parser parser;
};

static void loading_deinit(struct loading *loading) {
    config_parser_deinit(&loading->parser);
}

static int text_set(struct options *options, const struct option_key *key, const char *value) {
    size_t size = key->type == OPTION_NAME   ? sizeof options->name
                  : key->type == OPTION_PATH ? sizeof options->data_directory
                  : key->type == OPTION_TEXT ? OPTION_TEXT_SIZE
                                             : ADDRESS_MAX + 1;

    if (strlen(value) >= size)
        return -EINVAL;
    strcpy((char *)options + key->offset, value);
    return 0;
}

static bool listen_valid(const char *address) {
    char host[ADDRESS_MAX + 1];
    unsigned port;

    return address_split(address, host, &port) == 0 && port != 0;
}

static bool listen_url_valid(const char *url) {
    return listen_valid(address_without_scheme(url, NULL));
}

static bool can_be_dialed(const char *address) {
    return address_valid(address) && !address_is_wildcard(address);
}

/* `ret` has room for `max` addresses. */
static int addresses_set(char *ret, const char *value, unsigned max,
                         bool (*is_valid)(const char *address)) {
    char address[ADDRESS_MAX + 1];
    unsigned count = 0;

    for (const char *rest = value; address_list_next(&rest, address);)
        if (++count > max || !is_valid(address))
            return -EINVAL;
    if (count == 0)
        return -EINVAL;
    for (char *end = ret; address_list_next(&value, address);)
        end = stpcpy(stpcpy(end, end == ret ? "" : " "), address);
    return 0;
}

static int members_set(struct options *options, const char *value) {
    struct initial_cluster cluster;
    int r = initial_cluster_parse(value, &cluster);

    if (r == 0)
        initial_cluster_format(&cluster, options->initial_cluster);
    return r;
}

/* Drops the blanks around each name. An empty name could match a certificate that has none, and
 * one with "!" would be mistaken for an exclusion. */
static int words_set(char ret[static OPTION_WORDS_SIZE], const char *value) {
    _cleanup_free_ char *copy = xstrdup(value);
    char words[OPTION_WORDS_SIZE], *end = words, *rest = copy, *word;

    if (strlen(value) >= sizeof words)
        return -EINVAL;
    while ((word = strsep(&rest, ","))) {
        size_t length;

        word += strspn(word, " \t");
        for (length = strlen(word); length > 0 && strchr(" \t", word[length - 1]);)
            word[--length] = 0;
        if (length == 0 || word[0] == '!')
            return -EINVAL;
        end = stpcpy(stpcpy(end, end == words ? "" : ","), word);
    }
    strcpy(ret, words);
    return 0;
}

/* Sorts the prefixes and drops repetitions, so that members with the same ones report the same
 * value. Quotes around one prefix would become a part of it, and it would match nothing. */
static int prefixes_set(char ret[static OPTION_PREFIXES_SIZE], const char *value) {
    _cleanup_free_ char *copy = xstrdup(value);
    char *words[OPTION_PREFIXES_SIZE / 2], *end = ret, *rest = copy, *word;
    size_t count = 0;

    if (strlen(value) >= OPTION_PREFIXES_SIZE || strchr(value, '"'))
        return -EINVAL;
    while ((word = strsep(&rest, " \t"))) {
        if (escape_is_needed(word))
            return -EINVAL;
        if (*word)
            words[count++] = word;
    }
    qsort(words, count, sizeof *words, compare_strings);
    *end = 0;
    for (size_t i = 0; i < count; i++)
        if (i == 0 || strcmp(words[i], words[i - 1]) != 0)
            end = stpcpy(stpcpy(end, i == 0 ? "" : " "), words[i]);
    return 0;
}

static int number_set(struct options *options, const struct option_key *key, const char *value) {
    uint64_t number = 0;
    int r = key->type == OPTION_COUNT  ? count_parse(value, &number)
            : key->type == OPTION_SIZE ? size_parse(value, &number)
                                       : span_parse(value, &number);

    if (key->takes_infinity && strcmp(value, "infinity") == 0)
        number = SPAN_INFINITY;
    else if (r < 0)
        return r;
    else if (number < key->minimum || number > key->maximum)
        return -ERANGE;
    *(uint64_t *)(void *)((char *)options + key->offset) = number;
    return 0;
}

/* Negative errno, changing nothing, when the value is not allowed. */
static int value_set(struct options *options, const struct option_key *key, const char *value) {
    switch (key->type) {
    case OPTION_NAME:
        return member_name_valid(value) ? text_set(options, key, value) : -EINVAL;
    case OPTION_LISTEN:
        return addresses_set((char *)options + key->offset, value, LISTEN_ADDRESSES_MAX,
                             key == &option_keys[KEY_LISTEN_CLIENTS] ? listen_valid
                                                                     : listen_url_valid);
    case OPTION_ADVERTISE:
        return can_be_dialed(value) ? text_set(options, key, value) : -EINVAL;
    case OPTION_URL:
        return url_valid(value) || can_be_dialed(value) ? text_set(options, key, value) : -EINVAL;
    case OPTION_ADDRESSES:
        return addresses_set(options->join, value, JOIN_ADDRESSES_MAX, can_be_dialed);
    case OPTION_MEMBERS:
        return members_set(options, value);
    case OPTION_CHOICE:
        return choice_parse(key->choices, value,
                            (uint64_t *)(void *)((char *)options + key->offset));
    case OPTION_TEXT:
        return text_set(options, key, value);
    case OPTION_WORDS:
        return words_set((char *)options + key->offset, value);
    case OPTION_PREFIXES:
        return prefixes_set((char *)options + key->offset, value);
    case OPTION_PATH:
        return value[0] == '/' ? text_set(options, key, value) : -EINVAL;
    case OPTION_BOOLEAN:
        return boolean_parse(value, (bool *)((char *)options + key->offset));
    case OPTION_COUNT:
    case OPTION_SIZE:
    case OPTION_SPAN:
        return number_set(options, key, value);
    }
    return -EINVAL;
}

/* Sets what does not depend on other keys; the others become empty and are filled in the end. */
static void preset(struct options *options, const struct option_key *key) {
    if (key->preset[0] == '<')
        *((char *)options + key->offset) = 0;
    else
        check(value_set(options, key, key->preset) == 0);
}

static struct config_key describe_key(size_t index) {
    const struct option_key *key = &option_keys[index];

    return (struct config_key){key->section, key->name, .is_path = key->type == OPTION_PATH};
}

static bool set_key(void *options, size_t index, const char *value,
                    char ret_allowed[static CONFIG_ALLOWED_SIZE]) {
    const struct option_key *key = &option_keys[index];
    _cleanup_free_ char *doubt = key->type == OPTION_SPAN ? time_span_doubt(value) : NULL;

    if (!*value) {
        preset(options, key);
        return true;
    }
    if (doubt)
        snprintf(ret_allowed, CONFIG_ALLOWED_SIZE, "a clear time span, but this %s", doubt);
    else
        option_allowed(key, ret_allowed, CONFIG_ALLOWED_SIZE);
    return value_set(options, key, value) == 0;
}

static const struct config_schema schema = {
    .keys_count = KEY_COUNT,
    .key = describe_key,
    .set = set_key,
    .foreign_section = CONFIG_CLIENT_SECTION,
    .foreign_error = "[" CONFIG_CLIENT_SECTION "] makes this the configuration of raftkvctl, not "
                     "of a node; give the node another name or file",
};

/* ---- what holds between keys ---- */

/* Where to look for a key that is wrong: where it was set, or else `file` as a whole. */
static const char *place(const struct loading *loading, int key, const char *file,
                         unsigned *ret_line) {
    bool is_set = loading->parser.places[key].file;

    *ret_line = is_set ? loading->parser.places[key].line : 0;
    return is_set ? loading->parser.places[key].file : file;
}

static void settle_name(struct loading *loading, const char *name, const char *file) {
    struct options *options = &loading->options;
    unsigned line;
    const char *where = place(loading, KEY_NAME, file, &line);

    if (!name && !options->name[0])
        config_report(&loading->parser, LOG_ERR, where, line,
                      "[Node] Name= is required because no name is given on the command line");
    else if (name && options->name[0] && strcmp(name, options->name) != 0)
        config_report(&loading->parser, LOG_ERR, where, line,
                      "Name=%s does not match the name %s on the command line", options->name,
                      name);
    else if (name)
        strcpy(options->name, name);
    if (!options->data_directory[0])
        snprintf(options->data_directory, sizeof options->data_directory,
                 CONFIG_DATA_DIRECTORY "/%s", options->name);
}

static int reach_of(const char *url) {
    const char *address = address_without_scheme(url, NULL);

    return address_is_loopback(address) ? 1 : address_is_wildcard(address) ? 2 : 3;
}

/* The first address that other machines could connect to, or else the first wildcard, or else the
 * first one, with its scheme. Empty if the list is. */
static void choose_advertised(const char *list, char ret[static ADDRESS_MAX + 1]) {
    char address[ADDRESS_MAX + 1];

    ret[0] = 0;
    while (address_list_next(&list, address))
        if (!ret[0] || reach_of(address) > reach_of(ret))
            strcpy(ret, address);
}

static void settle_advertised(struct loading *loading, int listen, int advertise,
                              const char *file) {
    char url[ADDRESS_MAX + 1];
    const char *listened;
    char *advertised = (char *)&loading->options + option_keys[advertise].offset;
    unsigned line;
    const char *where = place(loading, listen, file, &line);

    if (advertised[0])
        return;
    choose_advertised((char *)&loading->options + option_keys[listen].offset, url);
    listened = address_without_scheme(url, NULL);
    if (address_is_wildcard(listened))
        config_report(
            &loading->parser, LOG_ERR, where, line,
            "%s=%s is a wildcard address, so %s= must be set to an address that others can reach",
            option_keys[listen].name, listened, option_keys[advertise].name);
    else
        strcpy(advertised, listened);
}

/* A wildcard is replaced by a host at which others already reach this node. */
static void settle_advertised_etcd(struct options *options) {
    char listened[ADDRESS_MAX + 1];
    const char *host, *port;
    _cleanup_free_ char *address = NULL;
    int scheme_length;

    choose_advertised(options->listen_etcd, listened);
    port = strrchr(listened, ':');
    if (!port || options->advertise_etcd[0])
        return;
    host = address_without_scheme(listened, NULL);
    scheme_length = (int)(host - listened);
    if (address_is_wildcard(host))
        host = !options->advertise_clients[0] || address_is_loopback(options->advertise_clients)
                   ? options->advertise_peers
                   : options->advertise_clients;
    if (!host[0]) /* already reported */
        return;
    address = xasprintf("%.*s%.*s%s", scheme_length, listened, (int)(strrchr(host, ':') - host),
                        host, port);
    snprintf(options->advertise_etcd, sizeof options->advertise_etcd, "%s", address);
}

static void settle_shared_port(struct loading *loading, const char *file) {
    struct options *options = &loading->options;
    char url[ADDRESS_MAX + 1], *end = options->listen_clients;
    unsigned line;
    const char *where = place(loading, KEY_CLIENTS_ON_ETCD_PORT, file, &line);

    if (!options->clients_on_etcd_port)
        return;
    if (!options->listen_etcd[0] || loading->parser.places[KEY_LISTEN_CLIENTS].file)
        config_report(&loading->parser, LOG_ERR, where, line,
                      "ClientsOnEtcdPort=yes needs ListenEtcd=, and replaces ListenClients=");
    for (const char *rest = options->listen_etcd; address_list_next(&rest, url);)
        end = stpcpy(stpcpy(end, end == options->listen_clients ? "" : " "),
                     address_without_scheme(url, NULL));
    if (!options->advertise_clients[0])
        strcpy(options->advertise_clients, address_without_scheme(options->advertise_etcd, NULL));
}

static void settle_beginning(struct loading *loading, const char *file) {
    unsigned line;
    const char *where = place(loading, KEY_JOIN, file, &line);

    if (loading->options.bootstrap && loading->options.join[0])
        config_report(
            &loading->parser, LOG_ERR, where, line,
            "Join= and Bootstrap=yes are both set; a node either creates a cluster or joins one");
}

static void settle_initial_cluster(struct loading *loading, const char *file) {
    const struct options *options = &loading->options;
    const struct initial_member *self;
    struct initial_cluster cluster;
    unsigned line;
    const char *where = place(loading, KEY_INITIAL_CLUSTER, file, &line);

    if (!options->name[0] || initial_cluster_parse(options->initial_cluster, &cluster) < 0)
        return;
    self = initial_cluster_find(&cluster, options->name);
    if (options->bootstrap || options->join[0])
        config_report(&loading->parser, LOG_ERR, where, line,
                      "InitialCluster= and %s are both set; use only one of them",
                      options->bootstrap ? "Bootstrap=yes" : "Join=");
    else if (!self)
        config_report(&loading->parser, LOG_ERR, where, line,
                      "InitialCluster= does not list this node, %s; add it, or use Join= instead",
                      options->name);
    else if (options->advertise_peers[0] && strcmp(self->address, options->advertise_peers) != 0)
        config_report(&loading->parser, LOG_ERR, where, line,
                      "InitialCluster= has %s=%s, but this node advertises %s; ListenPeers= or "
                      "AdvertisePeers= must be the same as the entry",
                      self->name, self->address, options->advertise_peers);
}

static void settle_heartbeat(struct loading *loading, const char *file) {
    const struct options *options = &loading->options;
    char heartbeat[VALUE_TEXT_MAX], election[VALUE_TEXT_MAX], third[VALUE_TEXT_MAX];
    int key = loading->parser.places[KEY_HEARTBEAT].file ? KEY_HEARTBEAT : KEY_ELECTION_TIMEOUT;
    unsigned line;
    const char *where = place(loading, key, file, &line);

    if (options->heartbeat <= options->election_timeout / 3)
        return;
    config_report(
        &loading->parser, LOG_ERR, where, line,
        "HeartbeatSec=%s%s is invalid; expected at most a third of ElectionTimeoutSec=%s%s, "
        "which is %s",
        span_format(options->heartbeat, heartbeat),
        loading->parser.places[KEY_HEARTBEAT].file ? "" : " (the default)",
        span_format(options->election_timeout, election),
        loading->parser.places[KEY_ELECTION_TIMEOUT].file ? "" : " (the default)",
        span_format(options->election_timeout / 3, third));
}

static void settle_auto_promote(struct loading *loading, const char *file) {
    const struct options *options = &loading->options;
    char after[VALUE_TEXT_MAX], election[VALUE_TEXT_MAX];
    unsigned line;
    const char *where = place(loading, KEY_AUTO_PROMOTE_AFTER, file, &line);

    if (options->auto_promote == 0 || options->auto_promote_after >= 4 * options->election_timeout)
        return;
    config_report(
        &loading->parser, LOG_ERR, where, line,
        "AutoPromoteAfterSec=%s is invalid; expected at least four times ElectionTimeoutSec=%s",
        span_format(options->auto_promote_after, after),
        span_format(options->election_timeout, election));
}

static bool list_has(const char *list, const char *wanted) {
    char address[ADDRESS_MAX + 1];

    while (address_list_next(&list, address))
        if (strcmp(address_without_scheme(address, NULL), address_without_scheme(wanted, NULL)) ==
            0)
            return true;
    return false;
}

static void require_different(struct loading *loading, int first, int second, const char *file) {
    const char *a = (char *)&loading->options + option_keys[first].offset;
    const char *b = (char *)&loading->options + option_keys[second].offset;
    char address[ADDRESS_MAX + 1];
    unsigned line;
    const char *where =
        place(loading, loading->parser.places[second].file ? second : first, file, &line);

    while (address_list_next(&a, address))
        if (list_has(b, address))
            config_report(&loading->parser, LOG_ERR, where, line,
                          "%s= and %s= are both %s; they must differ", option_keys[first].name,
                          option_keys[second].name, address);
}

static void settle_listeners(struct loading *loading, const char *file) {
    for (int second = 0; second < KEY_COUNT; second++)
        for (int first = 0; first < second; first++)
            if (option_keys[first].type == OPTION_LISTEN &&
                option_keys[second].type == OPTION_LISTEN &&
                !(first == KEY_LISTEN_CLIENTS && loading->options.clients_on_etcd_port))
                require_different(loading, first, second, file);
}

static void refuse_if(struct loading *loading, bool is_wrong, int key, const char *file,
                      const char *reason) {
    unsigned line;
    const char *where = place(loading, key, file, &line);

    if (is_wrong)
        config_report(&loading->parser, LOG_ERR, where, line, "%s= %s", option_keys[key].name,
                      reason);
}

/* A key that restricts access must never be without effect. */
static void settle_etcd_rules(struct loading *loading, const char *file) {
    const struct options *o = &loading->options;
    bool checks_clients = o->client_certificates == TLS_REQUIRES_CERTIFICATE;
    bool checks_peers = o->peer_certificates == TLS_REQUIRES_CERTIFICATE;

    for (int key = KEY_TLS_ETCD_RULES + 1; key < KEY_COUNT; key++)
        refuse_if(loading, !o->etcd_rules && loading->parser.places[key].file, key, file,
                  "needs EtcdRules=yes");
    if (!o->etcd_rules)
        return;
    refuse_if(loading, o->signing_directory[0], KEY_TLS_SIGNING_DIRECTORY, file,
              "cannot be combined with EtcdRules=yes");
    refuse_if(loading, o->allowed_peer_names[0] && !checks_peers, KEY_TLS_ALLOWED_PEER_NAMES, file,
              "needs PeerCertificates=require");
    refuse_if(loading, o->allowed_peer_hosts[0] && !checks_peers, KEY_TLS_ALLOWED_PEER_HOSTS, file,
              "needs PeerCertificates=require");
    refuse_if(loading, o->allowed_client_names[0] && !checks_clients, KEY_TLS_ALLOWED_CLIENT_NAMES,
              file, "needs ClientCertificates=require");
    refuse_if(loading, o->allowed_client_hosts[0] && !checks_clients, KEY_TLS_ALLOWED_CLIENT_HOSTS,
              file, "needs ClientCertificates=require");
    refuse_if(loading,
              o->self_signed_peers && (o->tls_certificate[0] || o->outgoing_certificate[0] ||
                                       o->peer_certificates != TLS_WANTS_NO_CERTIFICATE),
              KEY_TLS_SELF_SIGNED_PEERS, file,
              "needs PeerCertificates=no, and replaces Certificate= and OutgoingCertificate=");
    refuse_if(loading, o->self_signed_etcd && o->etcd_certificate[0], KEY_TLS_SELF_SIGNED_ETCD,
              file, "replaces EtcdCertificate=; use only one of them");
    refuse_if(loading, o->tls_min_version > o->tls_max_version, KEY_TLS_MIN_VERSION, file,
              "is newer than MaxVersion=");
}

static bool looks_like_switch(const char *word) {
    bool ignored;

    return boolean_parse(word, &ignored) == 0 || strcasecmp(word, "all") == 0;
}

/* Keys may contain these characters and words, so these are only warnings. */
static void settle_log_writes(struct loading *loading, const char *file) {
    const char *doubtful = strpbrk(loading->options.log_writes, ",*");
    unsigned line;
    const char *where = place(loading, KEY_LOG_WRITES, file, &line);

    if (looks_like_switch(loading->options.log_writes))
        config_report(&loading->parser, LOG_WARNING, where, line,
                      "LogWrites= takes key prefixes, such as app/, so this logs only the keys "
                      "that start with \"%s\"",
                      loading->options.log_writes);
    if (doubtful)
        config_report(&loading->parser, LOG_WARNING, where, line,
                      "LogWrites= takes \"%c\" as a part of a prefix; spaces separate the prefixes, "
                      "and there are no wildcards",
                      *doubtful);
}

static void settle_shared_keys(struct loading *loading, const char *file) {
    settle_etcd_rules(loading, file);
    settle_heartbeat(loading, file);
    settle_auto_promote(loading, file);
    settle_log_writes(loading, file);
}

bool options_try_value(struct options *options, const struct option_key *key, const char *value) {
    _cleanup_(loading_deinit) struct loading trial = {.options = *options};

    check(key->shared);
    config_parser_init(&trial.parser, &schema, &trial.options, config_ignore_report, NULL);
    if (value_set(&trial.options, key, value) < 0)
        return false;
    settle_shared_keys(&trial, "");
    if (trial.parser.failed)
        return false;
    *options = trial.options;
    return true;
}

/* ---- loading ---- */

/* A file that was named explicitly must exist, and so must the target of a symbolic link. */
static bool is_left_out(const char *name, const char *file) {
    _cleanup_free_ char *standard = name ? xasprintf(CONFIG_DIRECTORY "/%s.conf", name) : NULL;
    struct stat status;

    return standard && strcmp(file, standard) == 0 && lstat(file, &status) < 0 && errno == ENOENT;
}

static bool is_in_standard_directory(const char *file) {
    size_t length = strlen(CONFIG_DIRECTORY "/");

    return strncmp(file, CONFIG_DIRECTORY "/", length) == 0 && !strchr(file + length, '/');
}

int options_load(struct options *ret, const char *name, const char *file, option_report report_to,
                 void *data) {
    return options_load_from(ret, name, file, report_to, data, NULL);
}

static void load(struct loading *loading, const char *name, const char *file,
                 option_report report_to, void *data) {
    check(!name || member_name_valid(name));
    for (size_t i = 0; i < KEY_COUNT; i++)
        preset(&loading->options, &option_keys[i]);
    config_parser_init(&loading->parser, &schema, &loading->options, report_to, data);
    if (!is_left_out(name, file)) {
        config_parse_file(&loading->parser, file);
        loading->options.source = SOURCE_FILE;
    }
    if (is_in_standard_directory(file))
        config_parse_drop_ins(&loading->parser, CONFIG_COMMON_STEM);
    if (config_parse_drop_ins(&loading->parser, file) && loading->options.source == SOURCE_NONE)
        loading->options.source = SOURCE_DROP_INS;
    for (char *const *each = loading->options.overrides; each && *each; each++)
        config_parse_assignment(&loading->parser, "--set", *each);
    settle_name(loading, name, file);
    if (!loading->options.clients_on_etcd_port)
        settle_advertised(loading, KEY_LISTEN_CLIENTS, KEY_ADVERTISE_CLIENTS, file);
    settle_advertised(loading, KEY_LISTEN_PEERS, KEY_ADVERTISE_PEERS, file);
    settle_advertised_etcd(&loading->options);
    settle_shared_port(loading, file);
    settle_listeners(loading, file);
    settle_beginning(loading, file);
    settle_initial_cluster(loading, file);
    settle_shared_keys(loading, file);
    loading->options.history_bytes_is_set = loading->parser.places[KEY_HISTORY_BYTES].file;
    if (!loading->options.history_bytes_is_set && loading->options.etcd_lifecycle)
        loading->options.history_bytes = UINT64_C(2) << 30; /* etcd's default quota */
    loading->options.history_changes =
        loading->parser.places[KEY_HISTORY].file ? 0 : HISTORY_CHANGES_DEFAULT;
}

void options_load_despite_errors(struct options *ret, const char *name, const char *file,
                                 option_report report_to, void *data) {
    _cleanup_(loading_deinit) struct loading loading = {0};

    load(&loading, name, file, report_to, data);
    *ret = loading.options;
}

int options_load_from(struct options *ret, const char *name, const char *file,
                      option_report report_to, void *data, option_origin origin) {
    return options_load_overridden(ret, name, file, NULL, report_to, data, origin);
}

int options_load_overridden(struct options *ret, const char *name, const char *file,
                            char *const *overrides, option_report report_to, void *data,
                            option_origin origin) {
    _cleanup_(loading_deinit) struct loading loading = {.options.overrides = overrides};

    load(&loading, name, file, report_to, data);
    if (loading.parser.failed)
        return ERROR_INVALID_ARGUMENT;
    for (size_t i = 0; origin && i < KEY_COUNT; i++)
        origin(data, &option_keys[i], &loading.options, loading.parser.places[i].file,
               loading.parser.places[i].line);
    *ret = loading.options;
    return 0;
}
