#include "tls/expiry.h"

#include "tls/private.h"

struct visitor {
    tls_expiry_cb visit;
    void *data;
    int64_t issuer_end; /* when the issuer of our certificate expires; 0: unknown */
};

static int64_t lifetime_of(const X509 *certificate) {
    return certificate_validity(certificate).until - certificate_start(certificate);
}

bool tls_certificate_is_overdue(const struct tls_credentials *credentials, int64_t now) {
    const X509 *own = sk_X509_value(credentials->chain, 0);

    return own && now >= certificate_warn_from(certificate_validity(own).until, lifetime_of(own));
}

static void report(struct visitor visitor, enum tls_expiring kind, const X509_NAME *name,
                   const ASN1_TIME *until, int64_t lifetime) {
    int64_t end = certificate_seconds(until);
    struct certificate_text label = certificate_label(name), date = certificate_time(end);

    visitor.visit(visitor.data,
                  &(struct tls_expiry){kind, label.text, date.text,
                                       certificate_warn_from(end, lifetime), end,
                                       kind == TLS_OWN_CERTIFICATE && end == visitor.issuer_end});
}

static void report_certificate(struct visitor visitor, enum tls_expiring kind,
                               const X509 *certificate, int64_t lifetime_min) {
    int64_t lifetime = lifetime_of(certificate);

    report(visitor, kind, X509_get_subject_name(certificate), X509_get0_notAfter(certificate),
           lifetime > lifetime_min ? lifetime : lifetime_min);
}

void tls_visit_expiries(const struct tls_credentials *credentials, tls_expiry_cb visit,
                        void *data) {
    _cleanup_(certificates_free) STACK_OF(X509) *path = NULL;
    const struct trust *trust = &credentials->trust;
    struct visitor visitor = {.visit = visit, .data = data};
    X509 *own = sk_X509_value(credentials->chain, 0);

    (void)trust_verify(trust, own, credentials->chain, NULL, &path);
    if (sk_X509_num(path) > 1)
        visitor.issuer_end = certificate_seconds(X509_get0_notAfter(sk_X509_value(path, 1)));
    report_certificate(visitor, TLS_OWN_CERTIFICATE, own, 0);
    /* A certificate stops working when its issuer expires, so the warning about the issuer must
     * start at least as long in advance. */
    for (int i = 1; i < sk_X509_num(path); i++)
        report_certificate(visitor, TLS_ISSUING_CA, sk_X509_value(path, i), lifetime_of(own));
    for (int i = 0; !credentials->has_system_authorities && i < sk_X509_num(trust->authorities);
         i++)
        if (!certificates_contain(path, sk_X509_value(trust->authorities, i)))
            report_certificate(visitor, TLS_OTHER_CA, sk_X509_value(trust->authorities, i), 0);
    for (int i = 0; i < sk_X509_CRL_num(trust->crls); i++) {
        const X509_CRL *crl = sk_X509_CRL_value(trust->crls, i);

        /* An expired CRL stays in force, so it needs no advance notice. */
        if (X509_CRL_get0_nextUpdate(crl))
            report(visitor, TLS_CRL, X509_CRL_get_issuer(crl), X509_CRL_get0_nextUpdate(crl), 0);
    }
}
