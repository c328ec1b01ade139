#include "client/certificates/renewal.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/message_ids.h"
#include "base/saved_endpoints.h"
#include "client/certificates/certificate.h"
#include "client/certificates/new_authority.h"
#include "client/core/endpoints_file.h"
#include "client/dbus/bus.h"
#include "client/output/notice.h"
#include "config/local_nodes.h"
#include "tls/certificates/signer.h"
#include "tls/user.h"

enum {
    SLEEP_MAX_S = 60, /* the files or the clock may change */
    MEMBERS_INTERVAL_S = 5,
    INCIDENTAL_TIMEOUT_MS = 1000, /* for a renewal that the user has not asked for */
};

static int load_renewable(const char *directory, X509 **certificate, struct failure *failure) {
    int r = certificate_load(directory, certificate, failure);

    if (r == 0 &&
        (!certificate_terms(*certificate, 0).renewable || certificate_is_of_node(*certificate)))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The certificate in %s is not a user's from \"raftkvctl init\" or an "
                           "invitation, so nodes do not renew it.",
                           directory);
    return r;
}

/* ---- one renewal ---- */

/* Frees the transport. Returns as transport_call_checked(). */
static int ask(struct transport *transport, X509 *certificate, Response **ret,
               struct failure *failure) {
    Raftkv__V1__RenewCertificateRequest body;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    certificate_to_pem(certificate, &text);
    buffer_append(&text, "", 1);
    raftkv__v1__renew_certificate_request__init(&body);
    body.certificate = (char *)text.data;
    r = transport_call_checked(transport, REQUEST_OF(RENEW_CERTIFICATE, renew_certificate, &body),
                               ret, failure);
    transport_free(transport);
    return r;
}

static int ask_cluster(const struct arguments *arguments, uint64_t deadline, X509 *certificate,
                       Response **ret, struct failure *failure) {
    _cleanup_free_ struct local_node *nodes = NULL;
    int r = ERROR_UNSUPPORTED;

    if (arguments->bus)
        return ask(transport_bus_new(arguments->bus, arguments->node, deadline), certificate, ret,
                   failure);
    /* An expired certificate cannot connect, but root on a node's machine needs none. */
    if (X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0 && geteuid() == 0 &&
        !arguments->given[OPTION_ENDPOINTS] && local_nodes_list(&nodes) == 1)
        return ask(transport_bus_new("system", nodes->name, deadline), certificate, ret, failure);
    /* Not every node may have the CA's key. */
    for (size_t i = 0; i < arguments->endpoints_count && r == ERROR_UNSUPPORTED; i++) {
        _cleanup_free_ char *list = endpoints_join((const char *const *)arguments->endpoints,
                                                   arguments->endpoints_count, i);

        r = ask(transport_tcp_new((const char *const[]){list}, 1, deadline), certificate, ret,
                failure);
    }
    return r;
}

/* Replaces the file, and then *certificate. The key is kept, so readers always find a pair. */
static int renew(const struct arguments *arguments, const char *directory, uint32_t timeout_ms,
                 X509 **certificate, struct failure *failure) {
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_free) X509 *renewed = NULL;
    int r = ask_cluster(arguments, transport_now() + timeout_ms, *certificate, &response, failure);

    if (r == 0)
        r = certificate_from_pem(text_bytes(response->renew_certificate->certificate), &renewed,
                                 failure);
    if (r == 0)
        r = crls_from_pem(text_bytes(response->renew_certificate->crl), &crls, failure);
    if (r != 0)
        return r;
    if (X509_PUBKEY_eq(X509_get_X509_PUBKEY(renewed), X509_get_X509_PUBKEY(*certificate)) != 1)
        return failure_set(failure, ERROR_INTERNAL, "The node sent a certificate for another key.");
    if (X509_cmp_current_time(X509_get0_notBefore(renewed)) > 0)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "The new certificate is not valid yet, so the old one is kept. Check "
                           "the clocks of this machine and of the nodes.");
    certificate_to_pem(renewed, &text);
    r = certificate_file_write(directory, FILE_CERTIFICATE, CERTIFICATE_USER, &text, true, failure);
    if (r != 0)
        return r;
    X509_free(*certificate);
    *certificate = TAKE(renewed);
    return crls_add(directory, CERTIFICATE_USER, crls, failure);
}

void renewal_run_if_due(const struct arguments *arguments) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_free_ char *directory = tls_directory_of_user();
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int64_t now = time(NULL);
    struct failure failure;
    struct stat status;

    if (arguments->bus || !directory || stat(directory, &status) < 0 ||
        status.st_uid != geteuid() || access(directory, W_OK) < 0 ||
        load_renewable(directory, &certificate, &failure) != 0 ||
        certificate_renewal_due(certificate, now) > now ||
        renew(arguments, directory, INCIDENTAL_TIMEOUT_MS, &certificate, &failure) == 0)
        return;
    certificate_summarize(certificate, &summary);
    if (certificate_ends_soon(&summary, now))
        warning("Your certificate expires at %s and was not renewed: %s",
                certificate_time(summary.until).text, failure.message);
}

/* The second question tells the node that this machine is ready. */
void renewal_follow_rotation(const struct arguments *arguments, struct transport *transport) {
    _cleanup_free_ char *directory = tls_directory_of_user();
    _cleanup_(certificate_free) X509 *certificate = NULL;
    uint32_t timeout_ms = arguments->follow ? MEMBERS_INTERVAL_S * 1000 : INCIDENTAL_TIMEOUT_MS;
    struct failure failure;

    transport_set_deadline(transport, transport_now() + timeout_ms);
    if (!directory || arguments->bus || !new_authority_ask(directory, transport))
        return;
    if (load_renewable(directory, &certificate, &failure) != 0 ||
        renew(arguments, directory, arguments->timeout_ms, &certificate, &failure) != 0) {
        warning("Cannot get a certificate of the new CA: %s", failure.message);
        return;
    }
    transport_set_deadline(transport, transport_now() + timeout_ms);
    new_authority_ask(directory, transport);
}

/* ---- the endpoints ---- */

/* A lasting connection to the endpoints in client.conf, or to the local node. */
struct tracker {
    char *endpoints;
    struct transport *transport;
    bool has_complained;
};

static void tracker_deinit(struct tracker *tracker) {
    free(tracker->endpoints);
    transport_free(tracker->transport);
}

/* Applies the endpoints that are in the file now. Returns false if no file is kept current. */
static bool tracker_reload(struct tracker *tracker, struct arguments *arguments) {
    _cleanup_free_ char *saved =
        arguments->endpoints_file ? saved_endpoints_read(arguments->endpoints_file) : NULL;

    if (!saved && arguments->members_file)
        saved = endpoints_join((const char *const *)arguments->endpoints,
                               arguments->endpoints_count, 0);
    if (!saved || (tracker->endpoints && strcmp(saved, tracker->endpoints) == 0))
        return saved;
    tracker_deinit(tracker);
    check(arguments_set_endpoints(arguments, saved) == 0);
    *tracker = (struct tracker){.transport = transport_tcp_new((const char *[]){saved}, 1, 0)};
    tracker->endpoints = TAKE(saved);
    return true;
}

/* Brings the file and the arguments up to date. Returns as tracker_reload(). */
static bool track_members(struct tracker *tracker, struct arguments *arguments) {
    struct failure failure;
    int r;

    if (!tracker_reload(tracker, arguments))
        return false;
    transport_set_deadline(tracker->transport, transport_now() + MEMBERS_INTERVAL_S * 1000);
    r = endpoints_file_update(arguments, tracker->transport, false, &failure);
    if (r != 0 && !tracker->has_complained)
        service_log(LOG_ERR, NULL, "Cannot update the endpoints: %s", failure.message);
    tracker->has_complained = r != 0;
    return tracker_reload(tracker, arguments);
}

/* ---- --follow ---- */

/* Returns the seconds until the next step. */
static unsigned follow_step(const struct arguments *arguments, const char *directory,
                            unsigned *failures) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int64_t now = time(NULL), left = 0;
    struct failure failure;
    unsigned seconds;
    int r = load_renewable(directory, &certificate, &failure);

    if (r == 0)
        left = certificate_renewal_due(certificate, now) - now;
    if (left > 0) {
        *failures = 0;
        return left < SLEEP_MAX_S ? (unsigned)left : SLEEP_MAX_S;
    }
    if (r == 0)
        r = renew(arguments, directory, arguments->timeout_ms, &certificate, &failure);
    if (r == 0) {
        service_log(LOG_INFO, MESSAGE_CERTIFICATE_RENEWED, "Renewed the certificate until %s.",
                    certificate_time(certificate_seconds(X509_get0_notAfter(certificate))).text);
        *failures = 0;
        /* With a clock that is far off, the new certificate is due at once. */
        return certificate_renewal_due(certificate, time(NULL)) > now ? 1 : SLEEP_MAX_S;
    }
    seconds = renewal_retry_seconds((*failures)++);
    service_log(LOG_ERR, MESSAGE_CERTIFICATE_NOT_RENEWED,
                "Cannot renew the certificate, trying again in %u s: %s", seconds, failure.message);
    return seconds;
}

static _Noreturn void follow(struct arguments *arguments, const char *directory) {
    struct transport *untracked = new_transport(arguments);
    struct tracker tracker = {0};
    uint64_t step_at = 0;

    for (unsigned failures = 0;;) {
        bool is_tracking;
        unsigned seconds;

        new_authority_take_local(directory);
        is_tracking = track_members(&tracker, arguments);
        if (transport_left(step_at) == 0) {
            seconds = follow_step(arguments, directory, &failures);
            step_at = transport_now() + (uint64_t)seconds * 1000;
        }
        renewal_follow_rotation(arguments, is_tracking ? tracker.transport : untracked);
        seconds = (unsigned)howmany(transport_left(step_at), 1000);
        sleep(MIN(seconds, MEMBERS_INTERVAL_S));
    }
}

/* ---- the command ---- */

static int directory_of(const struct arguments *arguments, char **ret, struct failure *failure) {
    return certificate_directory(arguments, &(struct identity){.kind = CERTIFICATE_USER}, ret,
                                 failure);
}

bool renewal_needs_node(const struct arguments *arguments) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_free_ char *directory = NULL;
    struct failure failure;

    if (arguments->positional_count > 0 || arguments->authority || arguments->days > 0)
        return false;
    return arguments->follow || (directory_of(arguments, &directory, &failure) == 0 &&
                                 load_renewable(directory, &certificate, &failure) == 0);
}

static int become(const struct stat *owned) {
    if (owner_take_groups(owned) < 0 || setgid(getegid()) < 0 || setuid(owned->st_uid) < 0)
        return -1;
    unsetenv("XDG_CONFIG_HOME");
    return unsetenv("HOME");
}

int renewal_prepare(struct invocation *invocation, struct arguments *arguments) {
    static char configuration[PATH_MAX + sizeof "/client.conf"];
    _cleanup_free_ char *given = NULL, *directory = NULL;
    struct failure failure;
    struct stat status;

    if (directory_of(arguments, &given, &failure) != 0)
        return fail_with(invocation, &failure);
    /* The working directory changes below. */
    if (arguments->config && strcmp(arguments->config, CONFIG_NONE) != 0 &&
        realpath(arguments->config, configuration))
        arguments->config = configuration;
    directory = realpath(given, NULL);
    if (!directory || chdir(directory) < 0 || stat(".", &status) < 0 ||
        (geteuid() == 0 && status.st_uid != 0 && become(&status) < 0))
        return fail_local(invocation, "%s: %s", given, strerror(errno));
    /* The owner of a parent directory could still exchange it, so root stays where it is. */
    setenv("RAFTKV_TLS", geteuid() == 0 ? "." : directory, true);
    if (!arguments->config && access("client.conf", F_OK) == 0) {
        snprintf(configuration, sizeof configuration, "%s/client.conf", directory);
        arguments->config = configuration;
    }
    return 0;
}

int renewal_run(struct invocation *invocation, struct arguments *arguments) {
    _cleanup_(tracker_deinit) struct tracker tracker = {0};
    _cleanup_free_ char *directory = tls_directory_of_user(), *place = getcwd(NULL, 0),
                        *path = NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure failure;
    struct transport *transport;
    int r;

    new_authority_take_local(directory);
    transport = new_transport(arguments);
    renewal_follow_rotation(arguments, transport);
    transport_free(transport);
    r = load_renewable(directory, &certificate, &failure);
    if (r == 0 && arguments->follow)
        follow(arguments, directory);
    if (r == 0)
        r = renew(arguments, directory, arguments->timeout_ms, &certificate, &failure);
    invocation->failure.unreachable = r < 0;
    if (r != 0)
        return fail_result(invocation, r, &failure);
    track_members(&tracker, arguments);
    path = certificate_path(place ? place : directory, FILE_CERTIFICATE);
    certificate_show(&invocation->output, path, certificate);
    return 0;
}

/* As "systemd-escape --path". */
char *renewal_unit_name(const char *directory) {
    _cleanup_(buffer_deinit) struct buffer name = BUFFER_NULL;

    for (const char *at = directory; *at; at++) {
        char text[5] = {*at};

        if (*at == '/' && (name.size == 0 || at[1] == '/' || !at[1]))
            continue;
        if (*at == '/')
            text[0] = '-';
        else if (!(isascii(*at) && isalnum((unsigned char)*at)) &&
                 !strchr(name.size ? ":_." : ":_", *at))
            snprintf(text, sizeof text, "\\x%02x", (unsigned char)*at);
        buffer_append_text(&name, text);
    }
    buffer_append(&name, "", 1);
    return xasprintf("raftkv-renew@%s.service", name.size > 1 ? (char *)name.data : "-");
}
