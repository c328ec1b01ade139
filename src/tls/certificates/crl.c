#include "tls/certificates/crl.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "tls/certificates/serial.h"

/* Returns the revocation date of the serial number, or 0 if the CRL does not list it. Frees
 * `serial`. */
static int64_t date_of_entry(X509_CRL *crl, ASN1_INTEGER *serial) {
    X509_REVOKED *entry;
    bool found = X509_CRL_get0_by_serial(crl, &entry, serial) == 1;

    ASN1_INTEGER_free(serial);
    return found ? certificate_seconds(X509_REVOKED_get0_revocationDate(entry)) : 0;
}

int64_t crl_name_revoked_at(X509_CRL *crl, const struct subject *identity) {
    return date_of_entry(crl, serial_of_name(identity));
}

int64_t crls_name_revoked_at(STACK_OF(X509_CRL) * crls, const struct subject *identity) {
    int64_t latest = 0;

    for (int i = 0; i < sk_X509_CRL_num(crls); i++) {
        int64_t date = crl_name_revoked_at(sk_X509_CRL_value(crls, i), identity);

        latest = date > latest ? date : latest;
    }
    return latest;
}

int64_t crls_machine_revoked_at(STACK_OF(X509_CRL) * crls, const char *node) {
    int64_t latest = 0;

    for (int i = 0; i < sk_X509_CRL_num(crls); i++) {
        int64_t date = date_of_entry(sk_X509_CRL_value(crls, i), serial_of_machine(node));

        latest = date > latest ? date : latest;
    }
    return latest;
}

void crl_collect(X509_CRL *crl, struct buffer *set) {
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);

    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, i);
        const ASN1_INTEGER *serial = X509_REVOKED_get0_serialNumber(entry);
        int64_t date = certificate_seconds(X509_REVOKED_get0_revocationDate(entry));

        if (serial_is_ours(serial) && date > 0)
            revoked_set_add(set, ASN1_STRING_get0_data(serial), (uint64_t)date);
    }
}

int64_t crl_entry_local_date(const X509_REVOKED *entry) {
    ASN1_GENERALIZEDTIME *local =
        serial_is_ours(X509_REVOKED_get0_serialNumber(entry))
            ? X509_REVOKED_get_ext_d2i(entry, NID_invalidity_date, NULL, NULL)
            : NULL;
    int64_t date = certificate_seconds(local ?: X509_REVOKED_get0_revocationDate(entry));

    ASN1_GENERALIZEDTIME_free(local);
    return date;
}

bool crl_entry_set_date(X509_REVOKED *entry, int64_t seconds, int64_t local_seconds) {
    /* The dates are given as offsets from 1970, because time_t may end in 2038. */
    ASN1_GENERALIZEDTIME *local = ASN1_GENERALIZEDTIME_adj(
        NULL, 0, (int)(local_seconds / CERTIFICATE_DAY), (long)(local_seconds % CERTIFICATE_DAY));
    ASN1_TIME *date =
        ASN1_TIME_adj(NULL, 0, (int)(seconds / CERTIFICATE_DAY), (long)(seconds % CERTIFICATE_DAY));
    bool has_local = X509_REVOKED_get_ext_by_NID(entry, NID_invalidity_date, -1) >= 0;
    bool set = local && date && X509_REVOKED_set_revocationDate(entry, date);

    if (set && (has_local || local_seconds != seconds))
        set = X509_REVOKED_add1_ext_i2d(entry, NID_invalidity_date, local, 0, X509V3_ADD_REPLACE) ==
              1;
    ASN1_GENERALIZEDTIME_free(local);
    ASN1_TIME_free(date);
    return set;
}

bool crl_lists(X509_CRL *crl, X509 *certificate) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    const struct terms terms = certificate_terms(certificate, 0);
    X509_REVOKED *entry;

    if (X509_CRL_get0_by_cert(crl, &entry, certificate) == 1)
        return true;
    if (terms.first_issued == 0 ||
        X509_NAME_cmp(X509_CRL_get_issuer(crl), X509_get_issuer_name(certificate)) != 0)
        return false;
    if (terms.renewable && date_of_entry(crl, serial_of_key(certificate)) > 0)
        return true;
    if (terms.machine.since > 0 &&
        terms.machine.since <= date_of_entry(crl, serial_of_machine(terms.machine.node)))
        return true;
    certificate_summarize(certificate, &summary);
    return terms.first_issued <= crl_name_revoked_at(crl, &summary.identity);
}

bool crls_list(STACK_OF(X509_CRL) * crls, X509 *certificate) {
    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        if (crl_lists(sk_X509_CRL_value(crls, i), certificate))
            return true;
    return false;
}

bool crl_names_issuer(X509_CRL *crl, X509 *authority) {
    AUTHORITY_KEYID *key = X509_CRL_get_ext_d2i(crl, NID_authority_key_identifier, NULL, NULL);
    const ASN1_OCTET_STRING *own = X509_get0_subject_key_id(authority);
    bool other_key = key && key->keyid && own && ASN1_OCTET_STRING_cmp(key->keyid, own) != 0;

    AUTHORITY_KEYID_free(key);
    return !other_key &&
           X509_NAME_cmp(X509_CRL_get_issuer(crl), X509_get_subject_name(authority)) == 0;
}

bool crl_is_signed_by(X509_CRL *crl, X509 *authority) {
    EVP_PKEY *key = X509_get0_pubkey(authority);
    bool is_signed = key && X509_CRL_verify(crl, key) == 1;

    ERR_clear_error();
    return is_signed;
}

bool crl_has_issuer(X509_CRL *crl, STACK_OF(X509) * authorities, bool (*test)(X509_CRL *, X509 *)) {
    for (int i = 0; i < sk_X509_num(authorities); i++)
        if (test(crl, sk_X509_value(authorities, i)))
            return true;
    return false;
}

static const ASN1_OCTET_STRING *extension_of(const X509_CRL *crl, int id) {
    int at = X509_CRL_get_ext_by_NID(crl, id, -1);

    return at < 0 ? NULL : X509_EXTENSION_get_data(X509_CRL_get_ext(crl, at));
}

static bool same_extension(const X509_CRL *a, const X509_CRL *b, int id) {
    const ASN1_OCTET_STRING *first = extension_of(a, id), *second = extension_of(b, id);

    return first && second ? ASN1_OCTET_STRING_cmp(first, second) == 0 : first == second;
}

static int compare_age(const X509_CRL *a, const X509_CRL *b) {
    ASN1_INTEGER *first = X509_CRL_get_ext_d2i(a, NID_crl_number, NULL, NULL);
    ASN1_INTEGER *second = X509_CRL_get_ext_d2i(b, NID_crl_number, NULL, NULL);
    int order = first && second
                    ? ASN1_INTEGER_cmp(first, second)
                    : ASN1_TIME_compare(X509_CRL_get0_lastUpdate(a), X509_CRL_get0_lastUpdate(b));

    ASN1_INTEGER_free(first);
    ASN1_INTEGER_free(second);
    return order;
}

static bool crl_supersedes(X509_CRL *crl, X509_CRL *other) {
    if (X509_CRL_cmp(crl, other) != 0 || !same_extension(crl, other, NID_authority_key_identifier))
        return false; /* the CRLs are from different CAs */
    if (!same_extension(crl, other, NID_issuing_distribution_point))
        return false; /* the CRLs cover different certificates */
    if (extension_of(crl, NID_delta_crl) && !extension_of(other, NID_delta_crl))
        return false; /* a delta CRL does not replace a complete one */
    return compare_age(crl, other) >= 0;
}

bool crls_supersede(STACK_OF(X509_CRL) * list, X509_CRL *other) {
    for (int i = 0; i < sk_X509_CRL_num(list); i++)
        if (crl_supersedes(sk_X509_CRL_value(list, i), other))
            return true;
    return false;
}

void crls_merge(STACK_OF(X509_CRL) * *list, X509_CRL *crl) {
    if (!*list)
        *list = sk_X509_CRL_new_null();
    for (int i = sk_X509_CRL_num(*list) - 1; i >= 0; i--)
        if (crl_supersedes(crl, sk_X509_CRL_value(*list, i)))
            X509_CRL_free(sk_X509_CRL_delete(*list, i));
    if (!crls_supersede(*list, crl))
        check(X509_CRL_up_ref(crl) && sk_X509_CRL_push(*list, crl) > 0);
}
