#include "raftkvctl/certificates/renewal.h"

#include <ctype.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "base/address.h"
#include "base/message_ids.h"
#include "cluster/saved_endpoints.h"
#include "config/local_nodes.h"
#include "library/internal.h"
#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/certificates/new_authority.h"
#include "raftkvctl/certificates/owned_directory.h"
#include "raftkvctl/core/endpoints_file.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/output/notice.h"
#include "tls/certificates/signer.h"
#include "tls/certificates/spare.h"
#include "tls/user.h"

enum {
    STILL_DUE_PAUSE_S = 60, /* after a renewal whose certificate is already due for the next one */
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

/* Asks a node to renew the certificate, and frees the transport. The results are those of
 * transport_call_checked(). */
static int ask(struct transport *transport, X509 *certificate, Response **ret,
               struct failure *failure) {
    Raftkv__V1__RenewCertificateRequest body;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    certificate_to_pem(certificate, &text);
    buffer_append(&text, "", 1);
    raftkv__v1__renew_certificate_request__init(&body);
    body.certificate = (char *)text.data;
    return transport_call_checked(
        transport, REQUEST_OF(RENEW_CERTIFICATE, renew_certificate, &body), ret, failure);
}

static int ask_over_bus(struct transport *transport, X509 *certificate, Response **ret,
                        struct failure *failure) {
    int r = ask(transport, certificate, ret, failure);

    transport_free(transport);
    return r;
}

/* Returns the list without one address (malloc'd), or NULL if that leaves nothing. */
static char *endpoints_without(const char *list, const char *omitted) {
    char address[ADDRESS_MAX + 1], *others = NULL;

    while (address_list_next(&list, address))
        if (strcmp(address, omitted) != 0)
            endpoint_list_add(&others, address);
    return others;
}

/* Some nodes may lack the CA's key. Such a node is left out of the next try, because it would
 * answer first again if the others are far away. */
static int ask_over_tcp(const struct route *route, uint64_t deadline, X509 *certificate,
                        Response **ret, struct failure *failure) {
    char *list = xstrdup(route->endpoints);
    int r = ERROR_UNSUPPORTED;

    while (list) {
        struct transport *transport = transport_tcp_new_with(list, route->login.tls, deadline);
        _cleanup_free_ char *tried = TAKE(list);
        struct raftkv_client *client;

        r = transport_tcp_client(transport, &client, failure);
        if (r == 0) {
            r = ask(transport, certificate, ret, failure);
            if (r == ERROR_UNSUPPORTED && client_status(client).address)
                list = endpoints_without(tried, client_status(client).address);
        }
        transport_free(transport);
    }
    return r;
}

static int ask_cluster(const struct route *route, uint64_t deadline, X509 *certificate,
                       Response **ret, struct failure *failure) {
    _cleanup_free_ struct local_node *nodes = NULL;

    if (route->bus)
        return ask_over_bus(transport_bus_new(route->bus, route->node, deadline), certificate, ret,
                            failure);
    /* An expired certificate is refused over TCP. Root on a node's machine can use D-Bus instead,
     * which needs no certificate. */
    if (certificate_seconds(X509_get0_notAfter(certificate)) <= time(NULL) && geteuid() == 0 &&
        local_nodes_list(&nodes) == 1)
        return ask_over_bus(transport_bus_new("system", nodes->name, deadline), certificate, ret,
                            failure);
    return ask_over_tcp(route, deadline, certificate, ret, failure);
}

/* Gets a renewed certificate from the cluster, saves it, and then replaces *certificate. The key
 * stays the same, so readers always find a matching certificate and key. */
static int renew(const struct route *route, const char *directory, uint32_t timeout_ms,
                 X509 **certificate, struct failure *failure) {
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    _cleanup_free_ char *path = certificate_path(directory, FILE_CERTIFICATE);
    _cleanup_(certificate_free) X509 *spare = spare_load(path, *certificate), *renewed = NULL;
    int r = ask_cluster(route, transport_now() + timeout_ms, spare_choose(*certificate, spare),
                        &response, failure);

    if (r == 0)
        r = certificate_from_pem(text_bytes(response->renew_certificate->certificate), &renewed,
                                 failure);
    if (r == 0)
        r = crls_from_pem(text_bytes(response->renew_certificate->crl), &crls, failure);
    if (r != 0)
        return r;
    if (X509_PUBKEY_eq(X509_get_X509_PUBKEY(renewed), X509_get_X509_PUBKEY(*certificate)) != 1)
        return failure_set(failure, ERROR_INTERNAL, "The node sent a certificate for another key.");
    if (!wall_span_has(certificate_validity(renewed), time(NULL)))
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "The new certificate %s, so the old one is kept. Check "
                           "the clocks of this machine and of the nodes.",
                           certificate_validity(renewed).from > time(NULL) ? "is not valid yet"
                                                                           : "has expired");
    r = spare_save_renewal(directory, *certificate, renewed, failure);
    if (r != 0)
        return r;
    X509_free(*certificate);
    *certificate = TAKE(renewed);
    return crls_add(directory, CERTIFICATE_USER, crls, failure);
}

void renewal_run_if_due(const struct route *route, uint32_t round_trip_ms) {
    /* The request needs a new connection: TCP, TLS and the trial come before it. */
    uint32_t timeout_ms = INCIDENTAL_TIMEOUT_MS + 4 * round_trip_ms;
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_free_ char *directory = tls_directory_of_user(&route->login.tls);
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int64_t now = time(NULL);
    struct failure failure;
    struct stat status;

    if (route->bus || !directory || stat(directory, &status) < 0 || status.st_uid != geteuid() ||
        access(directory, W_OK) < 0 || load_renewable(directory, &certificate, &failure) != 0 ||
        certificate_renewal_due(certificate, now) > now ||
        renew(route, directory, timeout_ms, &certificate, &failure) == 0)
        return;
    certificate_summarize(certificate, &summary);
    if (certificate_ends_soon(&summary, now))
        warning("Your certificate expires at %s and was not renewed: %s",
                certificate_time(summary.until).text, failure.message);
}

/* After a renewal, new_authority_ask() is called a second time. That tells the node that this
 * machine now has a certificate from the new CA. */
void renewal_follow_rotation(const struct invocation *invocation, struct transport *transport) {
    const struct arguments *arguments = invocation->arguments;
    const struct route *route = invocation->route;
    _cleanup_free_ char *directory = tls_directory_of_user(&route->login.tls);
    _cleanup_(certificate_free) X509 *certificate = NULL;
    uint32_t timeout_ms = arguments->follow ? MEMBERS_INTERVAL_S * 1000 : INCIDENTAL_TIMEOUT_MS;
    struct failure failure;

    transport_set_deadline(transport, transport_now() + timeout_ms);
    if (!directory || route->bus || !new_authority_ask(directory, transport))
        return;
    if (load_renewable(directory, &certificate, &failure) != 0 ||
        renew(route, directory, arguments->timeout_ms, &certificate, &failure) != 0) {
        warning("Cannot get a certificate of the new CA: %s", failure.message);
        return;
    }
    transport_set_deadline(transport, transport_now() + timeout_ms);
    new_authority_ask(directory, transport);
}

/* ---- the endpoints ---- */

/* Keeps the route's endpoints in step with client.conf and with the cluster's members, over a
 * connection that stays open. */
struct tracker {
    struct route route;
    struct transport *transport;
    char *saved; /* the endpoints in the file when the transport was created */
    bool has_complained;
};

static void tracker_deinit(struct tracker *tracker) {
    transport_free(tracker->transport);
    route_deinit(&tracker->route);
    free(tracker->saved);
}

static void tracker_reconnect(struct tracker *tracker) {
    transport_free(tracker->transport);
    tracker->transport = route_connect(&tracker->route, 0);
}

static void tracker_reload(struct tracker *tracker) {
    struct route *route = &tracker->route;
    _cleanup_free_ char *saved =
        route->endpoints_file ? saved_endpoints_read(route->endpoints_file) : NULL;

    free(route->endpoints);
    if (!saved || (tracker->saved && strcmp(saved, tracker->saved) == 0)) {
        route->endpoints = transport_tcp_endpoints(tracker->transport);
        return;
    }
    route->endpoints = xstrdup(saved);
    free(tracker->saved);
    tracker->saved = TAKE(saved);
    tracker_reconnect(tracker);
}

/* Updates the saved endpoints and the route with the cluster's current members. */
static void track_members(struct tracker *tracker) {
    struct failure failure;
    int r;

    if (tracker->route.bus)
        return;
    tracker_reload(tracker);
    transport_set_deadline(tracker->transport, transport_now() + MEMBERS_INTERVAL_S * 1000);
    r = endpoints_file_update(&tracker->route, tracker->transport, false, &failure);
    if (r != 0 && !tracker->has_complained)
        service_log(LOG_ERR, NULL, "Cannot update the endpoints: %s", failure.message);
    tracker->has_complained = r != 0;
    tracker_reload(tracker);
}

/* ---- --follow ---- */

/* The renewals that have failed in a row. */
struct setbacks {
    unsigned logged;
    uint64_t log_at; /* the earliest time at which to log the next failure */
};

/* Whether a node has refused the certificate or its user, so that asking again soon is useless. */
static bool is_refusal(int r) {
    return r == ERROR_UNAUTHENTICATED || r == ERROR_PERMISSION_DENIED || r == ERROR_NOT_FOUND ||
           r == ERROR_INVALID_ARGUMENT;
}

/* Logs a failed renewal, at growing intervals, and returns the seconds until the next try. That
 * delay keeps growing only after a refusal. During an outage it stays short, so that the
 * certificate is renewed soon after the outage ends. */
static unsigned note_setback(struct setbacks *setbacks, bool was_refused,
                             const struct failure *failure) {
    unsigned pause = renewal_retry_seconds(setbacks->logged);
    unsigned seconds = was_refused ? pause : MIN(pause, MEMBERS_INTERVAL_S);

    if (transport_left(setbacks->log_at) > 0)
        return seconds;
    setbacks->logged++;
    setbacks->log_at = transport_now() + (uint64_t)pause * 1000;
    service_log(LOG_ERR, MESSAGE_CERTIFICATE_NOT_RENEWED,
                "Cannot renew the certificate, trying again in %u s: %s", seconds,
                failure->message);
    return seconds;
}

/* Returns the seconds until the next step. Sets *has_renewed after a renewal. */
static unsigned follow_step(const struct invocation *invocation, const char *directory,
                            struct setbacks *setbacks, bool *has_renewed) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int64_t now = time(NULL), due;
    struct failure failure;
    int r;

    if (load_renewable(directory, &certificate, &failure) != 0)
        return note_setback(setbacks, false, &failure);
    due = certificate_renewal_due(certificate, now);
    if (due > now) {
        *setbacks = (struct setbacks){0};
        return wall_clock_wait(due, now);
    }
    r = renew(invocation->route, directory, invocation->arguments->timeout_ms, &certificate,
              &failure);
    if (r != 0)
        return note_setback(setbacks, is_refusal(r), &failure);
    service_log(LOG_INFO, MESSAGE_CERTIFICATE_RENEWED, "Renewed the certificate until %s.",
                certificate_time(certificate_seconds(X509_get0_notAfter(certificate))).text);
    *setbacks = (struct setbacks){0};
    *has_renewed = true;
    return certificate_renewal_due(certificate, time(NULL)) > now ? 1 : STILL_DUE_PAUSE_S;
}

/* Keeps the certificate renewed until its directory changes, and returns a description of that
 * change. */
static const char *follow(const struct invocation *invocation, struct tracker *tracker,
                          const struct owned_directory *place) {
    const char *directory = tracker->route.login.tls.directory, *change;
    struct setbacks setbacks = {0};
    uint64_t step_at = 0;

    while (!(change = owned_directory_find_change(place))) {
        bool has_renewed = false;
        unsigned seconds;

        new_authority_take_local(directory);
        track_members(tracker);
        if (transport_left(step_at) == 0) {
            seconds = follow_step(invocation, directory, &setbacks, &has_renewed);
            step_at = transport_now() + (uint64_t)seconds * 1000;
        }
        renewal_follow_rotation(invocation, tracker->transport);
        if (has_renewed) /* a node may warn of the connection with the old certificate */
            tracker_reconnect(tracker);
        seconds = (unsigned)howmany(transport_left(step_at), 1000);
        sleep(MIN(seconds, MEMBERS_INTERVAL_S));
    }
    return change;
}

/* ---- the command ---- */

bool renewal_needs_node(const struct arguments *arguments, const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure failure;

    if (arguments->authority || arguments->days > 0)
        return false;
    return arguments->follow || load_renewable(directory, &certificate, &failure) == 0;
}

static int renew_and_show(struct invocation *invocation, struct tracker *tracker,
                          const struct owned_directory *place) {
    const struct invocation routed = {.arguments = invocation->arguments, .route = &tracker->route};
    const char *directory = tracker->route.login.tls.directory;
    _cleanup_free_ char *path = certificate_path(place->path, FILE_CERTIFICATE);
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure failure;
    int r;

    new_authority_take_local(directory);
    tracker->transport = route_connect(routed.route, 0);
    renewal_follow_rotation(&routed, tracker->transport);
    r = load_renewable(directory, &certificate, &failure);
    if (r == 0 && routed.arguments->follow)
        return fail_local(invocation,
                          "%s %s. Start this command again; raftkv-renew@.service does that by "
                          "itself.",
                          place->path, follow(&routed, tracker, place));
    if (r == 0)
        r = renew(routed.route, directory, routed.arguments->timeout_ms, &certificate, &failure);
    invocation->failure.unreachable = r < 0;
    if (r != 0)
        return fail_result(invocation, r, &failure);
    track_members(tracker);
    certificate_show(&invocation->output, path, certificate);
    return 0;
}

int renewal_run(struct invocation *invocation, const char *directory) {
    const unsigned flags = invocation->arguments->follow ? COMMAND_KEEPS_RUNNING : 0;
    _cleanup_(owned_directory_deinit) struct owned_directory place = {0};
    _cleanup_(tracker_deinit) struct tracker tracker = {0};

    return owned_directory_enter(&place, invocation, directory, flags, &tracker.route)
               ?: renew_and_show(invocation, &tracker, &place);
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
