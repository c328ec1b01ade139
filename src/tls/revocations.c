#include "tls/revocations.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <openssl/sha.h>

#include "base/check.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/serial.h"
#include "tls/private.h"

struct revocation {
    uint64_t id; /* a hash of the issuer and the serial number */
    int64_t date;
};

static uint64_t hash_of(const void *data, size_t size) {
    uint8_t hash[SHA256_DIGEST_LENGTH];
    uint64_t number = 0;

    check(SHA256(data, size, hash));
    for (size_t i = 0; i < sizeof number; i++)
        number = number << 8 | hash[i];
    return number;
}

/* Whether the CRL is from a CA that a rotation has replaced. Only CAs with raftkv's default names
 * count, because any other unknown issuer may be an intermediate CA of clients. */
static bool is_of_replaced_authority(const struct trust *trust, X509_CRL *crl, const char *issuer) {
    return fnmatch(AUTHORITY_NAME_PREFIX "[0-9]*", issuer, 0) == 0 &&
           !crl_has_issuer(crl, trust->authorities, crl_names_issuer);
}

static bool is_listed(const struct trust *trust, const ASN1_INTEGER *serial, int64_t date) {
    return serial_is_ours(serial) &&
           (uint64_t)date <= revoked_set_date(&trust->listed, ASN1_STRING_get0_data(serial));
}

static void collect(const struct trust *trust, X509_CRL *crl, bool only_local, struct buffer *all) {
    const struct certificate_text issuer = certificate_label(X509_CRL_get_issuer(crl));
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    uint64_t of_issuer = hash_of(issuer.text, strlen(issuer.text));

    if (is_of_replaced_authority(trust, crl, issuer.text))
        return;
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, i);
        const ASN1_INTEGER *serial = X509_REVOKED_get0_serialNumber(entry);
        const struct revocation revocation = {
            of_issuer ^ hash_of(ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial)),
            only_local ? crl_entry_local_date(entry)
                       : certificate_seconds(X509_REVOKED_get0_revocationDate(entry))};

        if (!only_local || (revocation.date != 0 && !is_listed(trust, serial, revocation.date)))
            buffer_append(all, &revocation, sizeof revocation);
    }
}

/* Sorts the entries for one id with the latest date first. A name can be revoked more than once. */
static int compare(const void *first, const void *second) {
    const struct revocation *a = first, *b = second;

    if (a->id != b->id)
        return a->id < b->id ? -1 : 1;
    return (a->date < b->date) - (a->date > b->date);
}

static void summarize(struct tls_credentials *const *sides, size_t count, bool only_local,
                      char ret[static CRL_SUMMARY_SIZE]) {
    _cleanup_(buffer_deinit) struct buffer all = BUFFER_NULL;
    struct revocation *list;
    size_t distinct = 0;
    uint64_t sum = 0;

    for (size_t side = 0; side < count; side++)
        for (int i = 0; sides[side] && i < sk_X509_CRL_num(sides[side]->trust.crls); i++)
            collect(&sides[side]->trust, sk_X509_CRL_value(sides[side]->trust.crls, i), only_local,
                    &all);
    if (all.size == 0) {
        strcpy(ret, "none");
        return;
    }
    list = (void *)all.data;
    qsort(list, all.size / sizeof *list, sizeof *list, compare);
    for (size_t i = 0; i < all.size / sizeof *list; i++) {
        if (i > 0 && list[i].id == list[i - 1].id)
            continue;
        sum += list[i].id * (2 * (uint64_t)list[i].date + 1);
        distinct++;
    }
    snprintf(ret, CRL_SUMMARY_SIZE, "%zu %s with hash %08" PRIx64, distinct,
             distinct == 1 ? "entry" : "entries", sum >> 32);
}

struct crl_summary tls_summarize_revocations(struct tls_credentials *const *sides, size_t count) {
    struct crl_summary summary;

    summarize(sides, count, false, summary.all);
    summarize(sides, count, true, summary.local);
    return summary;
}

bool tls_has_renewable_certificate(const struct tls_credentials *credentials) {
    return credentials->chain &&
           certificate_terms(sk_X509_value(credentials->chain, 0), 0).renewable;
}

bool tls_set_listed_revocations(struct tls_credentials *credentials, const struct buffer *set) {
    bool differs = bytes_compare(buffer_bytes(&credentials->trust.listed), buffer_bytes(set)) != 0;

    buffer_set(&credentials->trust.listed, buffer_bytes(set));
    return differs;
}
