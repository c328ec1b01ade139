#include "raftkvctl/certificates/signing.h"

#include "proto/user_certificates.h"
#include "raftkvctl/certificates/local_cluster.h"
#include "raftkvctl/output/notice.h"
#include "tls/certificates/files.h"
#include "tls/certificates/serial.h"

/* Records a certificate that follows a revocation which only the CRL has. The next revocation on a
 * member without that CRL could otherwise miss it. */
static void record(struct local_cluster *cluster, struct certificate_id *id) {
    Raftkv__V1__UserCertificate certificate = user_certificate_of(id);
    Raftkv__V1__UpdateCertificatesRequest body;

    raftkv__v1__update_certificates_request__init(&body);
    body.user = id->holder;
    body.certificate = &certificate;
    if (local_cluster_update(cluster, &body) != 0)
        warning(
            "This machine's CRL has a revocation of %s. Until all members have that CRL, revoke "
            "the new certificate only on this machine.",
            id->holder);
}

/* Whether the CA comes from "raftkvctl init". Its cluster then records revocations. */
static bool has_signed_for_set_up(const struct issuer *issuer) {
    for (int i = 0; i < sk_X509_num(issuer->issued); i++)
        if (certificate_terms(sk_X509_value(issuer->issued, i), 0).renewable)
            return true;
    return false;
}

int sign_after_revocations(struct issuer *issuer, const char *authority,
                           const struct subject *identity, EVP_PKEY *key, struct terms terms,
                           X509 **ret, struct failure *failure) {
    _cleanup_(local_cluster_close) struct local_cluster cluster = {0};
    bool is_new_user = identity->kind == CERTIFICATE_USER && terms.first_issued == 0;
    struct certificate_id id;
    bool should_ask;
    int r;

    /* The cluster may take long, so it is asked before the CA is locked. */
    if (terms.first_issued == 0) {
        local_cluster_open_to_sign(&cluster, authority);
        terms.last_revocation = local_cluster_look_up(&cluster, identity).revoked_until;
    }
    r = issuer_open(issuer, authority, failure)
            ?: issuer_sign(issuer, identity, key, &terms, ret, failure);
    if (r != 0 || !is_new_user)
        return r;
    should_ask = cluster.exists || authority_is_shared(authority);
    if (!cluster.transport && (should_ask || has_signed_for_set_up(issuer)))
        warning("The cluster could not be asked for the last revocation of %s. If it refuses the "
                "new certificate, create another with a member's own CA, while there is a leader.",
                identity->name);
    id = certificate_identify(*ret);
    if (should_ask && (int64_t)id.first_issued > terms.last_revocation + 1)
        record(&cluster, &id);
    return 0;
}
