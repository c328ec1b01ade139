#include "raftkvctl/setup/old_certificate.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/environment.h"
#include "cluster/saved_endpoints.h"
#include "base/starts_with.h"
#include "base/utf8.h"
#include "base/without_const.h"
#include "config/client_options.h"
#include "config/local_nodes.h"
#include "proto/user_certificates.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/core/invocation.h"
#include "raftkvctl/routing/local_admin.h"
#include "raftkvctl/transport/machine.h"
#include "tls/certificates/serial.h"

enum { TIMEOUT_MS = 5000 };

/* ---- whose certificate it is ---- */

/* Returns the contents of KEY_HOST_FILE (malloc'd), up to and including "address=". */
static char *begin_host_record(X509 *certificate) {
    _cleanup_free_ char *host = machine_name();

    return xasprintf("key=%s\nhost=%s\naddress=", certificate_key_id(certificate).text, host);
}

int old_certificate_record_host(const char *directory, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_free_ char *start = NULL, *address = NULL;
    struct failure ignored;
    int r = certificate_load(directory, &certificate, failure);

    if (r != 0)
        return r;
    start = begin_host_record(certificate);
    buffer_append_text(&text, start);
    if (machine_default_address(&address, &ignored) == 0)
        buffer_append_text(&text, address);
    buffer_append_text(&text, "\n");
    return file_replace(directory, KEY_HOST_FILE, 0644, &text, failure);
}

/* Returns the address (malloc'd, possibly empty) that was recorded with this key and this host's
 * name, or NULL if there is no such record. */
static char *find_recorded_address(const char *directory, X509 *certificate) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *path = xasprintf("%s/" KEY_HOST_FILE, directory);
    _cleanup_free_ char *start = begin_host_record(certificate);
    struct failure ignored;
    const char *address;

    if (certificate_file_read(path, &text, &ignored) != 0)
        return NULL;
    buffer_append(&text, "", 1);
    if (!starts_with((const char *)text.data, start))
        return NULL;
    address = (const char *)text.data + strlen(start);
    return xasprintf("%.*s", (int)strcspn(address, "\n"), address);
}

static int check_host_record(struct old_certificate *old, const char *directory,
                             X509 *certificate) {
    _cleanup_free_ char *address = find_recorded_address(directory, certificate);

    /* A certificate from an invitation needs no local record, because the leader compares the host
     * name. */
    if (!address && old->id.invitation == 0)
        return failure_set(&old->failure, ERROR_COMPARE_FAILED,
                           "It is not known to have been issued to this host.");
    if (address && *address && machine_locate(address) != HOST_HERE)
        return failure_set(&old->failure, ERROR_COMPARE_FAILED,
                           "It was issued to a host at %.80s, so this machine may be a clone.",
                           address);
    old->address_matches = address && *address;
    return 0;
}

void old_certificate_warn_of_clones(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_free_ char *address = NULL;
    struct failure ignored;

    if (certificate_load(directory, &certificate, &ignored) != 0)
        return;
    address = find_recorded_address(directory, certificate);
    if (address ? !*address : certificate_identify(certificate).invitation > 0)
        warning("If the certificate was issued under this machine's host name, it may be revoked, "
                "also for any clone or original that shares it. On a clone that has kept the "
                "original's host name, answer no and change that name first.");
}

/* Fails if this machine looks like the clone of a member. A clone may have kept the member's host
 * name, but cannot have the member's address. */
static int check_local_nodes(const Raftkv__V1__MembersResponse *cluster, struct failure *failure) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; !nodes[i].is_rehearsal && j < cluster->n_members; j++) {
            const char *address = cluster->members[j]->client_address;

            if (strcmp(cluster->members[j]->name, nodes[i].name) == 0 &&
                (strcmp(address, nodes[i].advertise_clients) != 0 ||
                 machine_lacks_address(address)))
                return failure_set(failure, ERROR_COMPARE_FAILED,
                                   "Member %s is at %.300s, so this machine may be a clone.",
                                   nodes[i].name, address);
        }
    return 0;
}

/* ---- the revocation ---- */

static char *find_endpoints(const char *directory, const char *members) {
    _cleanup_free_ char *path = xasprintf("%s/" SAVED_ENDPOINTS_FILE, directory);
    _cleanup_(client_options_deinit) struct client_options options = {0};
    char *list = saved_endpoints_find(directory);

    /* If raftkvctl has saved no endpoints, the user may have written a client.conf by hand. */
    if (!list &&
        client_options_load(&options, OWN_ENVIRONMENT, path, config_ignore_report, NULL) == 0)
        endpoint_list_merge(&list, options.endpoints);
    endpoint_list_merge(&list, members);
    return list ?: xstrdup(ENDPOINT_DEFAULT);
}

/* The removal of a member has revoked root's certificate, `of_member`, but not its key. Copies from
 * before the certificate named its node would stay valid. */
static struct tls_choice choose_files(struct old_certificate *old, const char *directory,
                                      X509 *of_member) {
    int fd = of_member ? local_admin_open_without_machine(of_member) : -1;

    if (fd < 0)
        return (struct tls_choice){.directory = directory};
    old->copy.fd = fd;
    old->copy.certificate = xasprintf("/proc/self/fd/%d", fd);
    old->copy.key = certificate_path(directory, FILE_KEY);
    old->copy.authority = certificate_path(directory, FILE_AUTHORITIES);
    return (struct tls_choice){.authority = old->copy.authority,
                               .certificate = old->copy.certificate,
                               .key = old->copy.key};
}

void old_certificate_open(struct old_certificate *old, const char *directory, const char *members) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_free_ char *endpoints = NULL;

    *old = (struct old_certificate){0};
    if (certificate_load(directory, &certificate, &old->failure) != 0 ||
        !certificate_terms(certificate, 0).renewable ||
        certificate_seconds(X509_get0_notAfter(certificate)) <= time(NULL))
        return;
    old->id = certificate_identify(certificate);
    endpoints = find_endpoints(directory, members);
    old->transport = transport_tcp_new_with(
        endpoints, choose_files(old, directory, members ? certificate : NULL),
        transport_now() + TIMEOUT_MS);
    /* Requesting the list of members also connects the transport to a member that has a leader. */
    old->result = transport_call_checked(old->transport, REQUEST_OF(MEMBERS, members, &body),
                                         &response, &old->failure);
    if (old->result == 0)
        old->result = check_local_nodes(response->members, &old->failure)
                          ?: check_host_record(old, directory, certificate);
}

static int send_revocation(struct old_certificate *old) {
    Raftkv__V1__UserCertificate certificate = user_certificate_of(&old->id);
    _cleanup_free_ char *host = machine_name(), *address = NULL;
    struct failure ignored;
    Raftkv__V1__UpdateCertificatesRequest body;

    raftkv__v1__update_certificates_request__init(&body);
    certificate.revoked = (uint64_t)time(NULL);
    /* The leader compares the host name with its record. Send "?" for an unusable name, because an
     * empty one would skip that check. */
    if (old->id.invitation > 0)
        certificate.host =
            *host && utf8_is_text((const uint8_t *)host, strlen(host)) ? host : without_const("?");
    /* The leader checks the address in the same way. With "?", it compares only the address of the
     * connection. */
    if (!old->address_matches)
        certificate.address =
            machine_default_address(&address, &ignored) == 0 ? address : without_const("?");
    body.user = old->id.holder;
    body.certificate = &certificate;
    transport_set_deadline(old->transport, transport_now() + TIMEOUT_MS);
    return transport_call_checked(old->transport,
                                  REQUEST_OF(UPDATE_CERTIFICATES, update_certificates, &body), NULL,
                                  &old->failure);
}

void old_certificate_revoke(struct old_certificate *old, bool is_leaving) {
    _cleanup_free_ char *subject = NULL;
    int r;

    if (!old->transport)
        return;
    r = old->result ?: send_revocation(old);
    if (r == 0)
        notice("Revoked the old certificate of %s, and with it any copies.", old->id.holder);
    /* These errors need no warning: the cluster already refuses the certificate. */
    if (r == 0 || r == ERROR_UNAUTHENTICATED || r == ERROR_NOT_FOUND ||
        hint_needs_new_certificate(old->failure.fault))
        return;
    subject = old->id.invitation > 0 ? xasprintf("invitation %" PRIu64, old->id.invitation)
                                     : xasprintf("user %s", old->id.holder);
    warning("The old certificate of %s was not revoked: %s", old->id.holder, old->failure.message);
    /* A possible clone must not revoke. A join is often due to the loss of the old cluster. */
    notice_has_shortfall |= r != ERROR_COMPARE_FAILED && (is_leaving || r != -EHOSTUNREACH);
    notice("If no other machine needs it, run \"raftkvctl certificate revoke %s\" on a member. "
           "That locks out every machine with %s, so skip it on a clone.",
           subject, old->id.invitation > 0 ? "this certificate" : "a certificate of that user");
}

void old_certificate_close(struct old_certificate *old) {
    transport_free(TAKE(old->transport));
    if (old->copy.certificate)
        close(old->copy.fd);
    free(TAKE(old->copy.certificate));
    free(TAKE(old->copy.key));
    free(TAKE(old->copy.authority));
}
