/* Creates keys, requests, certificates and CRLs. */
#include <errno.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "tls/certificates/certificates.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/serial.h"

enum {
    CLOCKS_DIFFER_S = 3600,  /* validity is backdated by this, for clocks that are behind */
    SECURITY_BITS_MIN = 112, /* RSA with 2048 bits; OpenSSL refuses less in TLS, too */
};

/* For calls that fail only if OpenSSL is out of memory or misconfigured. */
static int could_not(const char *what, struct failure *failure) {
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    failure_set(failure, ERROR_INTERNAL, "OpenSSL could not create a %s: %s.", what,
                reason ? reason : "unknown error");
    ERR_clear_error();
    return -EIO;
}

/* Returns the hash for signatures, or NULL for Ed25519 and Ed448, which have theirs built in. */
static const EVP_MD *hash_for(const EVP_PKEY *key) {
    return EVP_PKEY_is_a(key, "ED25519") || EVP_PKEY_is_a(key, "ED448") ? NULL : EVP_sha256();
}

int certificate_key_new(EVP_PKEY **ret, struct failure *failure) {
    EVP_PKEY *key = EVP_EC_gen("P-256");

    if (!key)
        return could_not("key", failure);
    *ret = key;
    return 0;
}

/* ---- extensions ---- */

static bool add_extension(STACK_OF(X509_EXTENSION) * *extensions, X509V3_CTX *context, int id,
                          const char *value) {
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, context, id, value);
    bool added = extension && X509v3_add_ext(extensions, extension, -1);

    X509_EXTENSION_free(extension);
    return added;
}

/* Formats validated addresses as "DNS:host,IP:address". */
static char *alternative_names(const char *addresses) {
    _cleanup_free_ char *copy = xstrdup(addresses);
    char *names = xstrdup(""), *rest = copy, *address;

    while ((address = strsep(&rest, ","))) {
        ASN1_OCTET_STRING *numeric = a2i_IPADDRESS(address);
        char *longer =
            xasprintf("%s%s%s:%s", names, *names ? "," : "", numeric ? "IP" : "DNS", address);

        ASN1_OCTET_STRING_free(numeric);
        free(names);
        names = longer;
    }
    return names;
}

/* Adds the extensions that requests and certificates of nodes and users have in common. */
static bool add_purpose(STACK_OF(X509_EXTENSION) * *extensions, const struct subject *identity) {
    _cleanup_free_ char *names = NULL;

    if (identity->kind == CERTIFICATE_USER)
        return add_extension(extensions, NULL, NID_ext_key_usage, "clientAuth");
    names = alternative_names(identity->addresses);
    return add_extension(extensions, NULL, NID_ext_key_usage, "serverAuth,clientAuth") &&
           add_extension(extensions, NULL, NID_subject_alt_name, names);
}

static void name_free(X509_NAME **name) {
    X509_NAME_free(*name);
}

static bool set_name(X509_NAME *name, const char *text) {
    return X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_UTF8,
                                      (const unsigned char *)text, -1, -1, 0);
}

static bool set_invitation(X509_NAME *name, uint64_t invitation) {
    _cleanup_free_ char *text = xasprintf("%" PRIu64, invitation);

    return invitation == 0 || X509_NAME_add_entry_by_NID(name, NID_serialNumber, MBSTRING_ASC,
                                                         (const unsigned char *)text, -1, -1, 0);
}

static bool set_machine(X509_NAME *name, const struct machine_terms *machine) {
    _cleanup_free_ char *since = xasprintf("%" PRId64, machine->since);

    return !machine->node[0] ||
           (X509_NAME_add_entry_by_NID(name, NID_organizationalUnitName, MBSTRING_UTF8,
                                       (const unsigned char *)machine->node, -1, -1, 0) &&
            X509_NAME_add_entry_by_NID(name, NID_generationQualifier, MBSTRING_ASC,
                                       (const unsigned char *)since, -1, -1, 0));
}

static void extensions_free(STACK_OF(X509_EXTENSION) * *extensions) {
    sk_X509_EXTENSION_pop_free(*extensions, X509_EXTENSION_free);
}

/* ---- requests ---- */

int certificate_request_new(const struct subject *identity, EVP_PKEY *key, X509_REQ **ret,
                            struct failure *failure) {
    _cleanup_(certificate_request_free) X509_REQ *request = X509_REQ_new();
    _cleanup_(name_free) X509_NAME *subject = X509_NAME_new();
    _cleanup_(extensions_free) STACK_OF(X509_EXTENSION) *extensions = NULL;

    if (!request || !subject || !X509_REQ_set_version(request, X509_REQ_VERSION_1) ||
        !set_name(subject, identity->name) || !X509_REQ_set_subject_name(request, subject) ||
        !add_purpose(&extensions, identity) || !X509_REQ_add_extensions(request, extensions) ||
        !X509_REQ_set_pubkey(request, key) || !X509_REQ_sign(request, key, hash_for(key)))
        return could_not("request", failure);
    *ret = TAKE(request);
    return 0;
}

int certificate_request_check(X509_REQ *request, struct failure *failure) {
    EVP_PKEY *key = X509_REQ_get0_pubkey(request);
    bool is_signed = key && X509_REQ_verify(request, key) == 1;

    ERR_clear_error();
    if (!is_signed)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request is not signed with its own key.");
    if (EVP_PKEY_get_security_bits(key) < SECURITY_BITS_MIN)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The key of the request is too weak: use ECDSA, Ed25519, or RSA with at "
                           "least 2048 bits.");
    return 0;
}

/* ---- certificates ---- */

void authority_deinit(struct authority *authority) {
    X509_free(TAKE(authority->certificate));
    EVP_PKEY_free(TAKE(authority->key));
}

int certificate_check_clock(struct failure *failure) {
    int64_t now = time(NULL);

    if (now >= WALL_CLOCK_EARLIEST)
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "This machine's clock shows %s. No certificate is signed until it is set.",
                       certificate_time(now).text);
}

int authority_check_key(const struct authority *authority, struct failure *failure) {
    if (X509_check_ca(authority->certificate) != 1)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The certificate is not a CA certificate.");
    if (X509_check_private_key(authority->certificate, authority->key) != 1) {
        ERR_clear_error();
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The CA certificate does not match the CA key.");
    }
    return 0;
}

int authority_check(const struct authority *authority, struct failure *failure) {
    int64_t now = time(NULL);
    int r = authority_check_key(authority, failure);

    if (r != 0)
        return r;
    if (certificate_validity(authority->certificate).until <= now)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The CA has expired and can no longer sign, unless this machine's clock "
                           "is wrong. It shows %s.",
                           certificate_time(now).text);
    return certificate_check_clock(failure);
}

static bool set_serial(X509 *certificate, const struct terms *terms) {
    ASN1_INTEGER *serial = serial_new(terms);
    bool set = serial && X509_set_serialNumber(certificate, serial);

    ASN1_INTEGER_free(serial);
    return set;
}

/* Sets the validity period, and backdates its start. A short lifetime is backdated less, because
 * renewals and warnings are due at fractions of the whole period. */
static bool set_times(X509 *certificate, const X509 *issuer, int64_t lifetime) {
    const ASN1_TIME *last = X509_get0_notAfter(issuer);
    long early = lifetime / 10 < CLOCKS_DIFFER_S ? (long)(lifetime / 10) : CLOCKS_DIFFER_S;
    time_t now = time(NULL), start = now - early;

    if (issuer == certificate)
        start = MIN(start, (time_t)WALL_CLOCK_EARLIEST);
    if (!ASN1_TIME_set(X509_getm_notBefore(certificate), start) ||
        !X509_time_adj_ex(X509_getm_notAfter(certificate), (int)(lifetime / CERTIFICATE_DAY),
                          (long)(lifetime % CERTIFICATE_DAY), &now))
        return false;
    return issuer == certificate || ASN1_TIME_compare(X509_get0_notAfter(certificate), last) <= 0 ||
           X509_set1_notAfter(certificate, last);
}

static bool set_extensions(X509 *certificate, X509 *issuer, const struct subject *identity) {
    _cleanup_(extensions_free) STACK_OF(X509_EXTENSION) *extensions = NULL;
    bool is_authority = issuer == certificate;
    X509V3_CTX context;

    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    if (!add_extension(&extensions, &context, NID_basic_constraints,
                       is_authority ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") ||
        !add_extension(&extensions, &context, NID_key_usage,
                       is_authority ? "critical,keyCertSign,cRLSign"
                                    : "critical,digitalSignature") ||
        !add_extension(&extensions, &context, NID_subject_key_identifier, "hash"))
        return false;
    if (!is_authority &&
        (!add_extension(&extensions, &context, NID_authority_key_identifier, "keyid") ||
         !add_purpose(&extensions, identity)))
        return false;
    for (int i = 0; i < sk_X509_EXTENSION_num(extensions); i++)
        if (!X509_add_ext(certificate, sk_X509_EXTENSION_value(extensions, i), -1))
            return false;
    return true;
}

static int create(const struct subject *identity, EVP_PKEY *key, const struct authority *authority,
                  const struct terms *terms, X509 **ret, struct failure *failure) {
    _cleanup_(certificate_free) X509 *certificate = X509_new();
    _cleanup_(name_free) X509_NAME *subject = X509_NAME_new();
    X509 *issuer = authority ? authority->certificate : certificate;
    EVP_PKEY *signer = authority ? authority->key : key;

    if (!certificate || !subject || !X509_set_version(certificate, X509_VERSION_3) ||
        !set_serial(certificate, terms) || !set_name(subject, identity->name) ||
        !set_invitation(subject, terms->invitation) || !set_machine(subject, &terms->machine) ||
        !X509_set_subject_name(certificate, subject) ||
        !X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) ||
        !set_times(certificate, issuer, terms->lifetime) || !X509_set_pubkey(certificate, key) ||
        !set_extensions(certificate, issuer, identity) ||
        !X509_sign(certificate, signer, hash_for(signer)))
        return could_not("certificate", failure);
    *ret = TAKE(certificate);
    return 0;
}

int certificate_new(const struct subject *identity, EVP_PKEY *key,
                    const struct authority *authority, unsigned days, X509 **ret,
                    struct failure *failure) {
    const struct terms terms = {.lifetime = (int64_t)days * CERTIFICATE_DAY,
                                .is_dated_back = !authority,
                                .first_issued = time(NULL)};

    return create(identity, key, authority, &terms, ret, failure);
}

int authority_extend(struct authority *authority, unsigned days, struct failure *failure) {
    _cleanup_(certificate_free) X509 *extended = X509_dup(authority->certificate);
    time_t now = time(NULL);

    if (!extended || !set_serial(extended, &(struct terms){.first_issued = now}) ||
        !X509_time_adj_ex(X509_getm_notAfter(extended), (int)days, 0, &now) ||
        !X509_sign(extended, authority->key, hash_for(authority->key)))
        return could_not("certificate", failure);
    X509_free(authority->certificate);
    authority->certificate = TAKE(extended);
    return authority_check(authority, failure);
}

/* Returns the time at which the CA's validity was extended, or 0. Extending a CA keeps its start
 * date, and no CA lasts less than a day. So if a CA's certificate was signed a day or more after
 * the start of its lifetime, the CA has been extended. */
int64_t authority_extended_at(const X509 *authority) {
    int64_t signed_at = certificate_terms(authority, 0).first_issued;

    return signed_at >= certificate_start(authority) + CERTIFICATE_DAY ? signed_at : 0;
}

int64_t authority_created_at(const X509 *authority) {
    bool is_exact = certificate_terms(authority, 0).is_dated_back;

    return certificate_start(authority) + (is_exact ? 0 : CLOCKS_DIFFER_S);
}

int certificate_issue(const struct subject *identity, EVP_PKEY *key,
                      const struct authority *authority, STACK_OF(X509_CRL) * crls,
                      const struct terms *terms, X509 **ret, struct failure *failure) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct terms ordered = *terms;
    int r;

    if (terms->first_issued == 0)
        ordered.first_issued =
            MAX(terms->last_revocation, crls_name_revoked_at(crls, identity)) + 1;
    r = create(identity, key, authority, &ordered, &certificate, failure);
    if (r != 0)
        return r;
    if (crls_list(crls, certificate))
        return failure_set(failure, ERROR_INVALID_ARGUMENT, CERTIFICATE_KEY_REVOKED);
    *ret = TAKE(certificate);
    return 0;
}

int certificate_with_machine(const X509 *certificate, const struct machine_terms *machine,
                             const struct authority *authority, X509 **ret,
                             struct failure *failure) {
    _cleanup_(certificate_free) X509 *copy = X509_dup(certificate);
    _cleanup_(name_free) X509_NAME *subject = X509_NAME_new();

    if (!copy || !subject || !set_name(subject, certificate_identify(copy).holder) ||
        !set_invitation(subject, certificate_terms(certificate, 0).invitation) ||
        !set_machine(subject, machine) || !X509_set_subject_name(copy, subject) ||
        !X509_sign(copy, authority->key, hash_for(authority->key)))
        return could_not("certificate", failure);
    *ret = TAKE(copy);
    return 0;
}

/* ---- CRLs ---- */

/* Takes ownership of the entry, which may be NULL. */
static bool add_entry(X509_CRL *crl, X509_REVOKED *entry) {
    if (entry && X509_CRL_add0_revoked(crl, entry))
        return true;
    X509_REVOKED_free(entry);
    return false;
}

/* Takes ownership of `serial`. */
static bool add_new_entry(X509_CRL *crl, ASN1_INTEGER *serial, int64_t date, bool is_replicated) {
    X509_REVOKED *entry = X509_REVOKED_new();
    bool added = add_entry(crl, entry) && X509_REVOKED_set_serialNumber(entry, serial);

    ASN1_INTEGER_free(serial);
    return added && crl_entry_set_date(entry, date, is_replicated ? 0 : date);
}

static bool raise_date(X509_REVOKED *entry, int64_t date, bool is_replicated) {
    int64_t before = certificate_seconds(X509_REVOKED_get0_revocationDate(entry));

    if (is_replicated)
        return date <= before || crl_entry_set_date(entry, date, crl_entry_local_date(entry));
    return crl_entry_set_date(entry, MAX(date, before), MAX(date, before));
}

/* Adds an entry for `serial`, and takes ownership of `serial`. If the CRL already has such an
 * entry, its date is raised if necessary, but never lowered. */
static bool set_entry(X509_CRL *crl, ASN1_INTEGER *serial, int64_t date, bool is_replicated) {
    X509_REVOKED *entry;

    if (!serial)
        return false;
    if (X509_CRL_get0_by_serial(crl, &entry, serial) == 0)
        return add_new_entry(crl, serial, date, is_replicated);
    ASN1_INTEGER_free(serial);
    return raise_date(entry, date, is_replicated);
}

/* OpenSSL sorts the whole CRL at the first lookup after each addition. So the existing entries are
 * updated first, and the others are then added without a lookup. */
static bool set_many_entries(X509_CRL *crl, const struct buffer *entries, bool is_replicated) {
    _cleanup_(buffer_deinit) struct buffer added = BUFFER_NULL;
    bool set = true;

    for (size_t i = 0; set && i < revoked_set_count(entries); i++) {
        const struct revoked_entry *wanted = revoked_set_at(entries, i);
        ASN1_INTEGER *serial = serial_from_bytes(wanted->serial);
        X509_REVOKED *entry;

        if (X509_CRL_get0_by_serial(crl, &entry, serial) == 0)
            revoked_set_add(&added, wanted->serial, wanted->date);
        else
            set = raise_date(entry, (int64_t)wanted->date, is_replicated);
        ASN1_INTEGER_free(serial);
    }
    revoked_set_sort(&added);
    for (size_t i = 0; set && i < revoked_set_count(&added); i++)
        set = add_new_entry(crl, serial_from_bytes(revoked_set_at(&added, i)->serial),
                            (int64_t)revoked_set_at(&added, i)->date, is_replicated);
    return set;
}

static bool set_entries(X509_CRL *crl, X509_CRL *previous, const struct crl_change *change) {
    const struct subject *holder = change->holder;
    STACK_OF(X509_REVOKED) *entries = previous ? X509_CRL_get_REVOKED(previous) : NULL;
    int64_t now = time(NULL);

    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++)
        if (!add_entry(crl, X509_REVOKED_dup(sk_X509_REVOKED_value(entries, i))))
            return false;
    if (change->entries && !set_many_entries(crl, change->entries, change->is_replicated))
        return false;
    for (int i = 0; i < sk_X509_num(change->certificates); i++) {
        X509 *certificate = sk_X509_value(change->certificates, i);
        X509_REVOKED *listed;

        if (previous && X509_CRL_get0_by_cert(previous, &listed, certificate) == 1)
            continue;
        if (!set_entry(crl, ASN1_INTEGER_dup(X509_get0_serialNumber(certificate)), now,
                       change->is_replicated) ||
            (certificate_terms(certificate, 0).renewable &&
             !set_entry(crl, serial_of_key(certificate), now, change->is_replicated)))
            return false;
    }
    if (holder &&
        !set_entry(crl, serial_of_name(holder),
                   MAX(MAX(change->issued_until, now), crl_name_revoked_at(crl, holder) + 1),
                   change->is_replicated))
        return false;
    return X509_CRL_sort(crl);
}

/* Members number their CRLs each on their own. So the number grows at least with the entries, and a
 * client prefers the longer of two members' lists. */
static bool set_crl_number(X509_CRL *crl, const X509_CRL *previous) {
    int entries = MAX(sk_X509_REVOKED_num(X509_CRL_get_REVOKED(crl)), 1);
    ASN1_INTEGER *last =
        previous ? X509_CRL_get_ext_d2i(previous, NID_crl_number, NULL, NULL) : NULL;
    BIGNUM *number = last ? ASN1_INTEGER_to_BN(last, NULL) : BN_new();
    bool is_raised =
        number && BN_add_word(number, 1) &&
        (BN_get_word(number) >= (BN_ULONG)entries || BN_set_word(number, (BN_ULONG)entries));
    ASN1_INTEGER *next = is_raised ? BN_to_ASN1_INTEGER(number, NULL) : NULL;
    bool set = next && X509_CRL_add1_ext_i2d(crl, NID_crl_number, next, 0, 0) == 1;

    ASN1_INTEGER_free(last);
    ASN1_INTEGER_free(next);
    BN_free(number);
    return set;
}

static bool set_crl_issuer(X509_CRL *crl, X509 *issuer) {
    _cleanup_(extensions_free) STACK_OF(X509_EXTENSION) *extensions = NULL;
    X509V3_CTX context;

    X509V3_set_ctx(&context, issuer, NULL, NULL, crl, 0);
    return X509_CRL_set_issuer_name(crl, X509_get_subject_name(issuer)) &&
           add_extension(&extensions, &context, NID_authority_key_identifier, "keyid,issuer") &&
           X509_CRL_add_ext(crl, sk_X509_EXTENSION_value(extensions, 0), -1);
}

int crl_new(const struct authority *authority, X509_CRL *previous, const struct crl_change *change,
            X509_CRL **ret, struct failure *failure) {
    _cleanup_(crl_free) X509_CRL *crl = X509_CRL_new();
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    bool made = crl && now && X509_CRL_set_version(crl, X509_CRL_VERSION_2) &&
                set_crl_issuer(crl, authority->certificate) && X509_CRL_set1_lastUpdate(crl, now) &&
                X509_CRL_set1_nextUpdate(crl, X509_get0_notAfter(authority->certificate)) &&
                set_entries(crl, previous, change) && set_crl_number(crl, previous) &&
                X509_CRL_sign(crl, authority->key, hash_for(authority->key));

    ASN1_TIME_free(now);
    if (!made)
        return could_not("CRL", failure);
    *ret = TAKE(crl);
    return 0;
}
