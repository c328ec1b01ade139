/* Reads names, purposes and dates from certificates and requests. */
#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "base/check.h"
#include "base/escape.h"
#include "tls/certificates/certificates.h"

void certificate_free(X509 **certificate) {
    X509_free(*certificate);
}

void certificates_free(STACK_OF(X509) * *certificates) {
    sk_X509_pop_free(*certificates, X509_free);
}

void certificate_request_free(X509_REQ **request) {
    X509_REQ_free(*request);
}

void certificate_key_free(EVP_PKEY **key) {
    EVP_PKEY_free(*key);
}

void secret_buffer_deinit(struct buffer *buffer) {
    if (buffer->data)
        OPENSSL_cleanse(buffer->data, buffer->capacity);
    buffer_deinit(buffer);
}

void crl_free(X509_CRL **crl) {
    X509_CRL_free(*crl);
}

void crls_free(STACK_OF(X509_CRL) * *crls) {
    sk_X509_CRL_pop_free(*crls, X509_CRL_free);
}

bool certificates_contain(const STACK_OF(X509) * list, const X509 *wanted) {
    for (int i = 0; i < sk_X509_num(list); i++)
        if (X509_cmp(sk_X509_value(list, i), wanted) == 0)
            return true;
    return false;
}

void certificate_fingerprint(const X509 *certificate, uint8_t ret[static 32]) {
    check(X509_digest(certificate, EVP_sha256(), ret, NULL));
}

/* ---- names ---- */

static char *common_name(const X509_NAME *name) {
    int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
    unsigned char *text = NULL;
    char *copy;

    if (at < 0 ||
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at))) < 0)
        return xstrdup("");
    copy = xstrdup((const char *)text);
    OPENSSL_free(text);
    return copy;
}

/* Formats a host name or IP address. Returns NULL for other kinds of name. */
static char *general_name_text(const GENERAL_NAME *name) {
    char text[INET6_ADDRSTRLEN];
    int kind;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &kind);

    if (kind == GEN_DNS)
        return xasprintf("%.*s", ASN1_STRING_length(value),
                         (const char *)ASN1_STRING_get0_data(value));
    if (kind != GEN_IPADD || (ASN1_STRING_length(value) != 4 && ASN1_STRING_length(value) != 16))
        return NULL;
    inet_ntop(ASN1_STRING_length(value) == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(value),
              text, sizeof text);
    return xstrdup(text);
}

static char *read_addresses(const STACK_OF(X509_EXTENSION) * extensions) {
    GENERAL_NAMES *names = X509V3_get_d2i(extensions, NID_subject_alt_name, NULL, NULL);
    struct buffer text = BUFFER_NULL;

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        _cleanup_free_ char *address = general_name_text(sk_GENERAL_NAME_value(names, i));

        if (address && text.size > 0)
            buffer_append(&text, ",", 1);
        if (address)
            buffer_append_text(&text, address);
    }
    GENERAL_NAMES_free(names);
    return buffer_finish_text(&text);
}

static enum certificate_kind read_kind(const STACK_OF(X509_EXTENSION) * extensions) {
    EXTENDED_KEY_USAGE *usages = X509V3_get_d2i(extensions, NID_ext_key_usage, NULL, NULL);
    bool server = false, client = false;

    for (int i = 0; i < sk_ASN1_OBJECT_num(usages); i++) {
        int id = OBJ_obj2nid(sk_ASN1_OBJECT_value(usages, i));

        server |= id == NID_server_auth;
        client |= id == NID_client_auth;
    }
    EXTENDED_KEY_USAGE_free(usages);
    if (!client)
        return CERTIFICATE_OTHER;
    return server ? CERTIFICATE_NODE : CERTIFICATE_USER;
}

/* Dates are converted by OpenSSL and not by the C library, whose time_t may end in 2038. */
static const struct tm epoch = {.tm_year = 70, .tm_mday = 1};

int64_t certificate_seconds(const ASN1_TIME *time) {
    struct tm parts;
    int days, seconds;

    if (!ASN1_TIME_to_tm(time, &parts) || !OPENSSL_gmtime_diff(&days, &seconds, &epoch, &parts))
        return 0;
    return (int64_t)days * CERTIFICATE_DAY + seconds;
}

struct wall_span certificate_validity(const X509 *certificate) {
    return (struct wall_span){certificate_seconds(X509_get0_notBefore(certificate)),
                              certificate_seconds(X509_get0_notAfter(certificate))};
}

int64_t certificate_start(const X509 *certificate) {
    const struct terms terms = certificate_terms(certificate, 0);

    return terms.is_dated_back ? terms.first_issued : certificate_validity(certificate).from;
}

void certificate_summary_deinit(struct certificate_summary *summary) {
    subject_deinit(&summary->identity);
    free(TAKE(summary->issuer));
}

void certificate_summarize(X509 *certificate, struct certificate_summary *ret) {
    const STACK_OF(X509_EXTENSION) *extensions = X509_get0_extensions(certificate);

    *ret = (struct certificate_summary){
        .identity = {.kind = X509_check_ca(certificate) == 1 ? CERTIFICATE_AUTHORITY
                                                             : read_kind(extensions),
                     .name = common_name(X509_get_subject_name(certificate)),
                     .addresses = read_addresses(extensions)},
        .issuer = common_name(X509_get_issuer_name(certificate)),
        .from = certificate_seconds(X509_get0_notBefore(certificate)),
        .until = certificate_seconds(X509_get0_notAfter(certificate)),
    };
    ret->dated_back = certificate_start(certificate) - ret->from;
    ERR_clear_error();
    memcpy(ret->key_id, certificate_key_id(certificate).text, sizeof ret->key_id);
}

void certificate_summarize_request(const X509_REQ *request, struct certificate_summary *ret) {
    X509_REQ *copy = X509_REQ_dup(request);
    STACK_OF(X509_EXTENSION) *extensions = copy ? X509_REQ_get_extensions(copy) : NULL;

    *ret = (struct certificate_summary){
        .identity = {.kind = read_kind(extensions),
                     .name = common_name(X509_REQ_get_subject_name(request)),
                     .addresses = read_addresses(extensions)},
    };
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    X509_REQ_free(copy);
    ERR_clear_error();
}

int64_t certificate_warn_from(int64_t end, int64_t lifetime) {
    return end - lifetime / 10;
}

int64_t certificate_renewal_due(const X509 *certificate, int64_t now) {
    const struct wall_span valid = certificate_validity(certificate);

    return now < valid.from ? now : valid.from + (valid.until - valid.from) / 2;
}

bool certificate_ends_soon(const struct certificate_summary *summary, int64_t now) {
    int64_t lifetime = summary->until - summary->from - summary->dated_back;

    return summary->issuer && now > certificate_warn_from(summary->until, lifetime);
}

bool certificate_is_of_node(X509 *certificate) {
    return (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) &&
           (X509_get_extended_key_usage(certificate) & XKU_SSL_SERVER);
}

struct certificate_text certificate_label(const X509_NAME *name) {
    _cleanup_free_ char *common = common_name(name);
    struct certificate_text label = {""};

    if (common[0])
        escape_line(label.text, sizeof label.text, common);
    else
        X509_NAME_oneline(name, label.text, sizeof label.text);
    return label;
}

struct certificate_text certificate_time(int64_t seconds) {
    enum { DAYS_MAX = 10000 * 366 }; /* a year in a certificate has four digits */
    struct certificate_text date = {"?"};
    int64_t days = seconds / CERTIFICATE_DAY;
    struct tm parts = epoch;

    if (days > -DAYS_MAX && days < DAYS_MAX &&
        OPENSSL_gmtime_adj(&parts, (int)days, (long)(seconds % CERTIFICATE_DAY)))
        strftime(date.text, sizeof date.text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    return date;
}

bool certificate_is_signed_by(X509 *certificate, const X509 *authority) {
    EVP_PKEY *key = X509_get0_pubkey(authority);
    bool is_signed = key && X509_verify(certificate, key) == 1;

    ERR_clear_error();
    return is_signed;
}

X509 *certificates_find_issuer(const STACK_OF(X509) * list, X509 *certificate) {
    for (int i = 0; i < sk_X509_num(list); i++)
        if (certificate_is_signed_by(certificate, sk_X509_value(list, i)))
            return sk_X509_value(list, i);
    return NULL;
}

struct certificate_text certificate_key_id(const X509 *certificate) {
    struct certificate_text id;
    uint8_t hash[32];

    check(X509_pubkey_digest(certificate, EVP_sha256(), hash, NULL) == 1);
    text_put_hex(id.text, hash, sizeof hash / 2);
    return id;
}

bool authority_is_same(const X509 *a, const X509 *b) {
    return X509_PUBKEY_eq(X509_get_X509_PUBKEY(a), X509_get_X509_PUBKEY(b)) == 1;
}

/* A key identifier is a hash (RFC 5280, section 4.2.1.2), so its first 8 bytes serve as an id. */
static uint64_t shorten(const ASN1_OCTET_STRING *identifier) {
    uint64_t id = 0;

    if (identifier && ASN1_STRING_length(identifier) >= (int)sizeof id)
        memcpy(&id, ASN1_STRING_get0_data(identifier), sizeof id);
    return id;
}

uint64_t authority_id(X509 *authority) {
    return shorten(X509_get0_subject_key_id(authority));
}

uint64_t certificate_issuer_id(X509 *certificate) {
    return shorten(X509_get0_authority_key_id(certificate));
}
