#include "client/setup/old_certificate.h"

#include <inttypes.h>

#include "base/environment.h"
#include "base/saved_endpoints.h"
#include "base/utf8.h"
#include "client/core/invocation.h"
#include "client/setup/machine.h"
#include "config/client_options.h"
#include "proto/user_certificates.h"
#include "tls/certificates/files.h"
#include "tls/certificates/serial.h"

enum { TIMEOUT_MS = 5000 };

static char *find_endpoints(const char *directory, const char *members) {
    _cleanup_free_ char *path = xasprintf("%s/" SAVED_ENDPOINTS_FILE, directory);
    _cleanup_(client_options_deinit) struct client_options options = {0};
    char *list = saved_endpoints_find(directory);

    /* The user may have written that file. */
    if (!list &&
        client_options_load(&options, OWN_ENVIRONMENT, path, config_ignore_report, NULL) == 0)
        endpoint_list_merge(&list, options.endpoints);
    endpoint_list_merge(&list, members);
    return list ?: xstrdup(ENDPOINT_DEFAULT);
}

void old_certificate_open(struct old_certificate *old, const char *directory, const char *members) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_free_ char *endpoints = NULL;

    *old = (struct old_certificate){0};
    if (certificate_load(directory, &certificate, &old->failure) != 0 ||
        !certificate_terms(certificate, 0).renewable ||
        certificate_seconds(X509_get0_notAfter(certificate)) <= time(NULL))
        return;
    old->id = certificate_identify(certificate);
    endpoints = find_endpoints(directory, members);
    old->transport = transport_tcp_new_with(endpoints, (struct tls_choice){.directory = directory},
                                            transport_now() + TIMEOUT_MS);
    /* This request finds a member that has a leader. */
    old->result = transport_call_checked(old->transport, REQUEST_OF(MEMBERS, members, &body), NULL,
                                         &old->failure);
}

static int send_revocation(struct old_certificate *old) {
    Raftkv__V1__UserCertificate certificate = user_certificate_of(&old->id);
    _cleanup_free_ char *host = machine_name();
    Raftkv__V1__UpdateCertificatesRequest body;

    raftkv__v1__update_certificates_request__init(&body);
    certificate.revoked = (uint64_t)time(NULL);
    if (utf8_is_text((const uint8_t *)host, strlen(host)))
        certificate.host = host; /* so that a clone does not lock out the original */
    body.user = old->id.holder;
    body.certificate = &certificate;
    transport_set_deadline(old->transport, transport_now() + TIMEOUT_MS);
    return transport_call_checked(old->transport,
                                  REQUEST_OF(UPDATE_CERTIFICATES, update_certificates, &body), NULL,
                                  &old->failure);
}

void old_certificate_revoke(struct old_certificate *old) {
    _cleanup_free_ char *subject = NULL;
    int r;

    if (!old->transport)
        return;
    r = old->result ?: send_revocation(old);
    if (r == 0)
        notice("Revoked the old certificate of %s, and with it any copies.", old->id.holder);
    /* With these errors, the cluster refuses the certificate already. */
    if (r == 0 || r == ERROR_UNAUTHENTICATED || r == ERROR_NOT_FOUND)
        return;
    subject = old->id.invitation > 0 ? xasprintf("invitation %" PRIu64, old->id.invitation)
                                     : xasprintf("user %s", old->id.holder);
    warning("The old certificate of %s was not revoked: %s", old->id.holder, old->failure.message);
    notice("If %s, run \"raftkvctl certificate revoke %s\" on a member.",
           r == ERROR_COMPARE_FAILED ? "that machine no longer needs it"
                                     : "its cluster still accepts it and no other machine needs it",
           subject);
}

void old_certificate_close(struct old_certificate *old) {
    transport_free(TAKE(old->transport));
}
