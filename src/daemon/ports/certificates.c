#include "daemon/ports/certificates.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/address.h"
#include "base/journal.h"
#include "base/memory.h"
#include "config/parser.h"
#include "daemon/ports/plain_ports.h"
#include "daemon/systemd/credentials.h"
#include "metrics/statistics.h"
#include "service/cluster/revocations.h"
#include "tls/expiry.h"
#include "tls/revocations.h"
#include "tls/validate.h"

enum {
    DAY = 24 * 3600,
    /* The alarm starts at most this long before a certificate expires. Without this limit, it could
     * last for the last tenth of a CA's lifetime, which can be a year. During that time it would
     * hide any alarm about a missed renewal. */
    ALARM_MAX = 90 * DAY,
};

/* Renews the node's certificate, and adds `host` to it unless `host` is NULL. */
static int renew(struct certificates *certificates, const char *host, struct failure *failure) {
    int r;

    if (!certificates->signer)
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The CA in SigningDirectory= was unusable at the last start or reload.");
    r = tls_renew(certificates->sides[SIDE_NODE], certificates->signer, host,
                  &certificates->renewed, failure);
    certificates->unsaved |= r == 0;
    return r;
}

static int load_rotation(const struct options *options, struct rotation *rotation,
                         struct failure *failure) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", options->name);
    int r = rotation_load(rotation, directory, failure);

    if (r != 0)
        rotation_deinit(rotation);
    return r;
}

/* Loads the CA of SigningDirectory=. The node works without the CA, so a problem with it must not
 * prevent a start or a reload. */
static void load_signer(const struct options *options, struct certificates *loaded) {
    const struct tls_credentials *credentials = loaded->sides[SIDE_NODE];
    struct rotation *rotation = &loaded->rotation;
    struct failure failure;

    loaded->can_rotate = strcmp(options->signing_directory, CONFIG_AUTHORITY_DIRECTORY) == 0;
    if (!credentials)
        failure_set(&failure, ERROR_INVALID_ARGUMENT, "TLS is disabled.");
    else if (!loaded->can_rotate || load_rotation(options, rotation, &failure) == 0)
        (void)tls_signer_open(&loaded->signer, options->signing_directory, credentials, &failure);
    if (!loaded->signer) {
        journal(LOG_WARNING, "SigningDirectory= is unusable, so this node signs nothing: %s",
                failure.message);
        return;
    }
    loaded->signer->lifetime_ms = options->certificate_lifetime;
    loaded->signer->is_rotating = rotation_is_unfinished(rotation);
    if (rotation_renews_users(rotation))
        tls_signer_set_successor(loaded->signer, &rotation->new, rotation->old, credentials);
}

/* `advertised` is HOST:PORT or a URL. If the certificate lacks that host, returns true, with the
 * host in `ret_host` and the reason in `failure`. */
static bool lacks_host(const struct tls_credentials *credentials, const char *advertised,
                       char ret_host[static ADDRESS_MAX + 1], struct failure *failure) {
    enum url_scheme scheme;
    const char *address = address_without_scheme(advertised, &scheme);
    unsigned port;

    return scheme != SCHEME_HTTP && address_split(address, ret_host, &port) == 0 &&
           tls_validate_host(credentials, ret_host, failure) != 0;
}

/* Renews the certificate if it lacks the advertised host. An error is ignored here, because
 * review_addresses() then warns about the missing host. */
static void certify_address(struct certificates *loaded, const char *advertised) {
    char host[ADDRESS_MAX + 1];
    struct failure ignored;

    if (lacks_host(loaded->sides[SIDE_NODE], advertised, host, &ignored))
        renew(loaded, host, &ignored);
}

/* Switches to the last renewed certificate, and renews it if necessary. The configured certificate
 * may have expired long ago, or be for an earlier address. `current` is NULL unless this is a
 * reload. */
static void bring_up_to_date(const struct options *options, const struct certificates *current,
                             struct certificates *loaded) {
    int64_t now = time(NULL);
    struct failure ignored; /* renewal.c tries again, and logs it */

    if (!current)
        tls_renewed_read(options->data_directory, &loaded->renewed);
    else if (current->renewed.size > 0)
        buffer_append(&loaded->renewed, current->renewed.data, current->renewed.size);
    if (tls_adopt_renewed(loaded->sides[SIDE_NODE], buffer_bytes(&loaded->renewed)))
        loaded->unsaved = current && current->unsaved;
    certify_address(loaded, options->advertise_clients);
    if (options->listen_etcd[0] && !loaded->sides[SIDE_ETCD])
        certify_address(loaded, options->advertise_etcd);
    if (tls_renewal_due(loaded->sides[SIDE_NODE], now) <= now)
        renew(loaded, NULL, &ignored);
}

/* ---- validation ---- */

static void log_warning(const char *message) {
    journal(LOG_WARNING, "%s", message);
}

/* Validates credentials. `name` is the node's name, which the certificate must have. It is NULL for
 * the etcd port and with EtcdRules=yes, where the name and the issuer of the certificate do not
 * matter. */
static enum tls_verdict judge(const struct tls_credentials *credentials, const char *name,
                              struct failure *failure) {
    return name ? tls_validate(credentials, name, failure)
                : tls_validate_server(credentials, failure);
}

/* Refuses new credentials if they are unusable, or if their verdict is worse than that of
 * `current`, the credentials in use. If `current` is NULL, `tolerated` is the worst verdict that is
 * accepted. An accepted fault causes a warning. */
static int validate(const struct tls_credentials *credentials,
                    const struct tls_credentials *current, const char *name,
                    enum tls_verdict tolerated, struct failure *failure) {
    enum tls_verdict limit = current ? judge(current, name, NULL) : tolerated;
    enum tls_verdict verdict = judge(credentials, name, failure);
    /* Accept the new files if their CRL revokes the certificate that is already in use. Refusing
     * them would keep that CRL from taking effect. */
    bool just_revoked =
        verdict == TLS_REVOKED && current && tls_credentials_same_chain(credentials, current);

    if (verdict == TLS_UNUSABLE || (verdict > limit && !just_revoked))
        return ERROR_INVALID_ARGUMENT;
    if (verdict != TLS_VALID)
        log_warning(failure->message);
    return tls_review_crls(credentials, current, log_warning, failure);
}

/* Validates the loaded credentials of one side. A reload can neither enable nor disable TLS. */
static int validate_side(struct certificates *loaded, const struct certificates *current,
                         enum tls_side side, const char *name, enum tls_verdict tolerated,
                         struct failure *failure) {
    const struct tls_credentials *in_use = current ? current->sides[side] : NULL;

    if (!loaded->sides[side] && in_use)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The TLS files have been removed.");
    if (loaded->sides[side] && current && !in_use) {
        log_warning(name ? "This node now has a certificate. Restart it to enable TLS."
                         : "The etcd port now has a certificate. Restart the node to use it.");
        loaded->sides[side] = tls_credentials_free(loaded->sides[side]);
    }
    return loaded->sides[side] ? validate(loaded->sides[side], in_use, name, tolerated, failure)
                               : 0;
}

/* Warns if the certificate lacks the host of `advertised`, which is HOST:PORT or a URL. `key` is
 * the name of the setting that has this value. */
static void review_address(const struct tls_credentials *credentials, const char *key,
                           const char *advertised) {
    char host[ADDRESS_MAX + 1];
    struct failure failure;

    if (credentials && lacks_host(credentials, advertised, host, &failure))
        journal(LOG_WARNING, "%s Add the address, or change %s=.", failure.message, key);
}

/* Warns of advertised addresses that the certificates lack. AdvertisePeers= matters only under
 * etcd's rules: under raftkv's, peers verify a member's name instead. */
static void review_addresses(const struct certificates *loaded, const struct options *options) {
    if (options->etcd_rules && !options->self_signed_peers)
        review_address(loaded->sides[SIDE_NODE], "AdvertisePeers", options->advertise_peers);
    if (!options->etcd_rules && !options->clients_on_etcd_port)
        review_address(loaded->sides[SIDE_NODE], "AdvertiseClients", options->advertise_clients);
    if (options->listen_etcd[0] && !options->self_signed_etcd)
        review_address(certificates_etcd_rules(loaded, options).credentials, "AdvertiseEtcd",
                       options->advertise_etcd);
}

static int check_schemes(const struct certificates *loaded, const struct options *options,
                         struct failure *failure) {
    bool serves_clients = certificates_etcd_rules(loaded, options).credentials;
    const char *key = NULL;

    if (!loaded->sides[SIDE_NODE] && strstr(options->listen_peers, "https://"))
        key = "ListenPeers";
    else if (!serves_clients && strstr(options->listen_etcd, "https://"))
        key = "ListenEtcd";
    else if (!serves_clients && strstr(options->listen_metrics, "https://"))
        key = "ListenMetrics";
    if (!key)
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s= has an https:// address, but there is no certificate for it.", key);
}

int certificates_read(const struct options *options, const char *file, struct certificates *loaded,
                      struct failure *failure) {
    for (enum tls_side side = 0; side < SIDES; side++) {
        int r;

        loaded->stamps[side] = tls_side_stamp(options, file, side);
        r = tls_side_load(options, file, side, NULL, &loaded->sides[side], failure);
        if (r != 0)
            return r;
    }
    if (options->signing_directory[0] && !options->etcd_rules)
        load_signer(options, loaded);
    return 0;
}

/* Prepares the credentials in `loaded` for use: renews the node's certificate if necessary, and
 * validates them. `current` holds the credentials in use, and is NULL unless this is a reload. */
static int prepare(const struct options *options, const struct certificates *current,
                   enum tls_verdict tolerated, struct certificates *loaded,
                   struct failure *failure) {
    const char *certified_name = options->etcd_rules ? NULL : options->name;
    int r;

    if (loaded->sides[SIDE_NODE] && !options->etcd_rules)
        bring_up_to_date(options, current, loaded);
    r = current ? 0 : check_schemes(loaded, options, failure);
    if (r == 0 && !current)
        r = plain_ports_check(loaded, options, failure);
    if (r == 0)
        r = validate_side(loaded, current, SIDE_NODE, certified_name, tolerated, failure);
    if (r == 0)
        r = validate_side(loaded, current, SIDE_ETCD, NULL, tolerated, failure);
    if (!loaded->sides[SIDE_NODE])
        loaded->signer = signer_free(loaded->signer);
    if (r == 0)
        review_addresses(loaded, options);
    return r;
}

bool certificates_can_be_checked(void) {
    ARENA_ON_STACK(paths, 256);
    const char *credentials = credentials_reach(&paths, getenv("CREDENTIALS_DIRECTORY"));

    if (!credentials || access(credentials, R_OK | X_OK) == 0)
        return true;
    journal(LOG_NOTICE, "The TLS files were not checked, because only the node can read its "
                        "credentials. It logs whether it accepts them.");
    return false;
}

int certificates_check(const struct options *options, const char *file, struct failure *failure) {
    _cleanup_(certificates_release) struct certificates loaded = {0};

    if (!certificates_can_be_checked())
        return 0;
    return certificates_read(options, file, &loaded, failure)
               ?: prepare(options, NULL, TLS_REVOKED, &loaded, failure);
}

/* A certificate that is out of date does not prevent the start, because the clock may be wrong at
 * boot, and D-Bus needs no certificate. */
int certificates_open(struct certificates *certificates, const struct options *options,
                      const char *file, struct failure *failure) {
    return certificates_read(options, file, certificates, failure)
               ?: prepare(options, NULL, TLS_OUT_OF_DATE, certificates, failure);
}

int certificates_prepare(const struct certificates *certificates, const struct options *options,
                         struct certificates *loaded, struct failure *failure) {
    return prepare(options, certificates, TLS_VALID, loaded, failure);
}

/* ---- expiry ---- */

struct survey {
    int64_t now;
    int64_t next;    /* when to check again */
    bool can_rotate; /* the CA of the side being checked can be rotated */
    const char *alarm;
    int64_t expiries[TLS_CRL + 1];
};

static bool has_passed(struct survey *survey, int64_t time) {
    if (time > survey->now && time < survey->next)
        survey->next = time;
    return time <= survey->now;
}

#define ROTATE "run \"raftkvctl certificate rotate\" as root on "

static void check_expiry(void *data, const struct tls_expiry *expiry) {
    static const struct {
        const char *subject, *advice;
        bool vital; /* the node is unreachable once this certificate has expired */
    } kinds[] = {
        [TLS_OWN_CERTIFICATE] = {"certificate of node", "Renew it", true},
        [TLS_ISSUING_CA] = {"certificate of the issuing CA", "Replace it", true},
        [TLS_OTHER_CA] = {"certificate of the trusted CA", "Replace or remove it", false},
        [TLS_CRL] = {"CRL of", "It stays in force. Install a current one", false},
    };
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CERTIFICATE_ENDS);
    struct survey *survey = data;
    bool expired = has_passed(survey, expiry->end), vital = kinds[expiry->kind].vital;
    bool needs_rotation =
        survey->can_rotate && (expiry->kind == TLS_ISSUING_CA || expiry->ends_with_issuer);
    const char *remedy = expired ? "the CA has expired: " ROTATE
                                   "each member, if this machine's clock is right"
                                 : "the CA expires soon: " ROTATE "a member";
    _cleanup_free_ char *advice =
        needs_rotation ? xasprintf("It cannot be renewed, because %s", remedy)
                       : xasprintf("%s and reload the node", kinds[expiry->kind].advice);

    if (survey->expiries[expiry->kind] == 0 || expiry->end < survey->expiries[expiry->kind])
        survey->expiries[expiry->kind] = expiry->end;
    if (!has_passed(survey, expiry->warn_from))
        return;
    if (vital && expiry->end - survey->now <= ALARM_MAX)
        survey->alarm = needs_rotation ? remedy : survey->alarm ?: "certificate expires soon";
    journal_field(&event, "RAFTKV_CERTIFICATE_ENDS=%" PRId64, expiry->end);
    journal_with(expired && vital ? LOG_ERR : LOG_WARNING, event.fields,
                 "The %s '%s' %s at %s. %s.", kinds[expiry->kind].subject, expiry->name,
                 expired ? "expired" : "expires", expiry->date, advice);
}

static void check_expiries(struct certificates *certificates) {
    int64_t now = time(NULL);
    struct survey survey = {.now = now, .next = now + DAY};

    for (enum tls_side side = 0; side < SIDES; side++) {
        survey.can_rotate = side == SIDE_NODE && certificates->can_rotate;
        if (certificates->sides[side])
            tls_visit_expiries(certificates->sides[side], check_expiry, &survey);
    }
    memcpy(certificates->expiries, survey.expiries, sizeof survey.expiries);
    service_set_alarm(certificates->service, ALARM_CERTIFICATE_ENDS, survey.alarm);
    certificates->checked = (struct wall_span){now, survey.next};
}

void certificates_review(struct certificates *certificates) {
    if (wall_span_has(certificates->checked, time(NULL)))
        return;
    if (certificates->sides[SIDE_NODE])
        tls_adopt_renewed(certificates->sides[SIDE_NODE], buffer_bytes(&certificates->renewed));
    check_expiries(certificates);
}

void certificates_add_statistics(const struct certificates *certificates,
                                 struct statistics *statistics) {
    static const char *const kinds[] = {
        [TLS_OWN_CERTIFICATE] = "node",
        [TLS_ISSUING_CA] = "issuing_ca",
        [TLS_OTHER_CA] = "other_ca",
        [TLS_CRL] = "crl",
    };

    for (size_t i = 0; i < countof(kinds); i++)
        if (certificates->expiries[i] > 0)
            statistics_add(statistics, STATISTIC_CERTIFICATE_EXPIRY, kinds[i],
                           (uint64_t)certificates->expiries[i]);
}

/* ---- a running node ---- */

static const char *old_authority_alarm(const struct certificates *certificates) {
    if (rotation_is_unfinished(&certificates->rotation))
        return "the replacement of the CA is not finished";
    if (certificates->signer && tls_trusts_earlier_authority(certificates->sides[SIDE_NODE]))
        return "ca.crt still has an earlier CA";
    return NULL;
}

void certificates_watch(struct certificates *certificates, struct service *service) {
    certificates->service = service;
    certificates->revocations = tls_summarize_revocations(certificates->sides, SIDES);
    service_set_revocations(service, &certificates->revocations);
    service_set_signer(service, certificates->signer);
    service_set_alarm(service, ALARM_OLD_CA_TRUSTED, old_authority_alarm(certificates));
    check_expiries(certificates);
}

int certificates_renew(struct certificates *certificates, struct failure *failure) {
    int r = renew(certificates, NULL, failure);

    if (r == 0)
        check_expiries(certificates);
    return r;
}

static struct secure_rules rules_with(const struct tls_credentials *credentials,
                                      const struct options *options) {
    return (struct secure_rules){
        .credentials = credentials,
        .plain_too = credentials && options->allow_plain,
        .demand = (enum tls_demand)options->client_certificates,
        .ignores_names = !options->certificate_users,
        .guards_plain = !options->allow_plain,
        .exempts_http = options->etcd_rules,
    };
}

struct secure_rules certificates_peer_rules(const struct certificates *certificates,
                                            const struct options *options) {
    struct secure_rules rules = rules_with(certificates->sides[SIDE_NODE], options);

    rules.outgoing = certificates->sides[SIDE_OUTGOING];
    rules.demand = (enum tls_demand)options->peer_certificates;
    rules.ignores_names = options->etcd_rules;
    rules.checks_origin = options->etcd_rules && options->check_peer_address;
    return rules;
}

struct secure_rules certificates_client_rules(const struct certificates *certificates,
                                              const struct options *options) {
    if (options->etcd_rules || options->clients_on_etcd_port)
        return certificates_etcd_rules(certificates, options);
    return rules_with(certificates->sides[SIDE_NODE], options);
}

struct secure_rules certificates_etcd_rules(const struct certificates *certificates,
                                            const struct options *options) {
    bool has_own = certificates->sides[SIDE_ETCD] || options->etcd_rules;
    struct secure_rules rules =
        rules_with(certificates->sides[has_own ? SIDE_ETCD : SIDE_NODE], options);

    /* AllowPlain=yes would open the peer port too. */
    rules.exempts_http = true;
    return rules;
}

void certificates_release(struct certificates *certificates) {
    for (enum tls_side side = 0; side < SIDES; side++)
        certificates->sides[side] = tls_credentials_free(certificates->sides[side]);
    certificates->signer = signer_free(certificates->signer);
    rotation_deinit(&certificates->rotation);
    buffer_deinit(&certificates->renewed);
}

void certificates_replace(struct certificates *certificates, struct certificates *newer) {
    certificates_release(certificates);
    for (enum tls_side side = 0; side < SIDES; side++)
        certificates->sides[side] = TAKE(newer->sides[side]);
    memcpy(certificates->stamps, newer->stamps, sizeof newer->stamps);
    certificates->signer = TAKE(newer->signer);
    certificates->can_rotate = newer->can_rotate;
    certificates->rotation = newer->rotation;
    newer->rotation = (struct rotation){0};
    certificates->renewed = newer->renewed;
    certificates->unsaved = newer->unsaved;
    newer->renewed = BUFFER_NULL;
    certificates->reloads++;
    certificates_watch(certificates, certificates->service);
    if (certificates->replaced)
        certificates->replaced(certificates->replaced_data);
}
