#include "tls/revocations.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <sys/param.h>

#include "base/check.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/serial.h"
#include "tls/private.h"

struct revocation {
    uint64_t id; /* a hash of the issuer and the serial number */
    int64_t date, local_date;
    uint8_t serial[CERTIFICATE_SERIAL_SIZE]; /* zeros unless serial_is_ours() */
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

static void collect(const struct trust *trust, X509_CRL *crl, struct buffer *all) {
    const struct certificate_text issuer = certificate_label(X509_CRL_get_issuer(crl));
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    uint64_t of_issuer = hash_of(issuer.text, strlen(issuer.text));

    if (is_of_replaced_authority(trust, crl, issuer.text))
        return;
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, i);
        const ASN1_INTEGER *serial = X509_REVOKED_get0_serialNumber(entry);
        struct revocation revocation = {
            of_issuer ^ hash_of(ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial)),
            certificate_seconds(X509_REVOKED_get0_revocationDate(entry)),
            .local_date = crl_entry_local_date(entry)};

        if (serial_is_ours(serial))
            memcpy(revocation.serial, ASN1_STRING_get0_data(serial), sizeof revocation.serial);
        buffer_append(all, &revocation, sizeof revocation);
    }
}

static int compare(const void *first, const void *second) {
    const struct revocation *a = first, *b = second;

    return (a->id > b->id) - (a->id < b->id);
}

/* Sorts the revocations, and keeps the latest dates for each id. A name can be revoked more than
 * once. */
static void merge(struct buffer *all) {
    struct revocation *list = (void *)all->data;
    size_t count = all->size / sizeof *list, last = 0;

    if (count == 0)
        return;
    qsort(list, count, sizeof *list, compare);
    for (size_t i = 1; i < count; i++) {
        if (list[i].id != list[last].id)
            list[++last] = list[i];
        list[last].date = MAX(list[last].date, list[i].date);
        list[last].local_date = MAX(list[last].local_date, list[i].local_date);
    }
    all->size = (last + 1) * sizeof *list;
}

void tls_index_revocations(struct tls_credentials *credentials) {
    const struct trust *trust = &credentials->trust;
    ASN1_INTEGER *any = ASN1_INTEGER_new();
    X509_REVOKED *ignored;

    check(any);
    for (int i = 0; i < sk_X509_CRL_num(trust->crls); i++) {
        /* The first lookup sorts the CRL. Afterwards, several threads may read it. */
        X509_CRL_get0_by_serial(sk_X509_CRL_value(trust->crls, i), &ignored, any);
        collect(trust, sk_X509_CRL_value(trust->crls, i), &credentials->revocations);
    }
    ASN1_INTEGER_free(any);
    merge(&credentials->revocations);
}

static bool is_listed(const struct trust *trust, const struct revocation *revocation) {
    return revocation->serial[0] != 0 &&
           (uint64_t)revocation->date <= revoked_set_date(trust_listed(trust), revocation->serial);
}

/* Adds the side's revocations to `all`, with the date that counts in `date`. */
static void add_side(const struct tls_credentials *side, bool only_local, struct buffer *all) {
    const struct revocation *list = (const void *)side->revocations.data;

    for (size_t i = 0; i < side->revocations.size / sizeof *list; i++) {
        struct revocation revocation = list[i];

        if (only_local) {
            revocation.date = revocation.local_date;
            if (revocation.date == 0 || is_listed(&side->trust, &revocation))
                continue;
        }
        buffer_append(all, &revocation, sizeof revocation);
    }
}

static void summarize(struct tls_credentials *const *sides, size_t count, bool only_local,
                      char ret[static CRL_SUMMARY_SIZE]) {
    _cleanup_(buffer_deinit) struct buffer all = BUFFER_NULL;
    const struct revocation *list;
    uint64_t sum = 0;
    size_t distinct;

    for (size_t side = 0; side < count; side++)
        if (sides[side])
            add_side(sides[side], only_local, &all);
    if (all.size == 0) {
        strcpy(ret, "none");
        return;
    }
    merge(&all);
    list = (const void *)all.data;
    distinct = all.size / sizeof *list;
    for (size_t i = 0; i < distinct; i++)
        sum += list[i].id * (2 * (uint64_t)list[i].date + 1);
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
    if (bytes_compare(buffer_bytes(trust_listed(&credentials->trust)), buffer_bytes(set)) == 0)
        return false;
    trust_set_listed(&credentials->trust, set);
    return true;
}
