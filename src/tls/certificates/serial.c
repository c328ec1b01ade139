#include "tls/certificates/serial.h"

#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/without_const.h"

/* Two bytes of magic, the kind, and the payload. A certificate's payload starts with the time. */
enum { SERIAL_SIZE = CERTIFICATE_SERIAL_SIZE, KIND_AT = 2, PAYLOAD_AT = 3, TIME_SIZE = 5 };
enum { PAYLOAD_SIZE = SERIAL_SIZE - PAYLOAD_AT };
enum serial_kind {
    KIND_MANUAL,
    KIND_RENEWABLE,
    KIND_NODE_NAME,
    KIND_USER_NAME,
    KIND_KEY,
    /* Releases before 0.11.0 read no time from this kind. If they did, the early start date would
     * make them take the CA for an extended one. */
    KIND_DATED_BACK,
    KIND_MACHINE,
};

ASN1_INTEGER *serial_from_bytes(const uint8_t bytes[static CERTIFICATE_SERIAL_SIZE]) {
    /* The conversion drops leading zeros, which would make a CRL unreadable. */
    BIGNUM *number = BN_bin2bn(bytes, SERIAL_SIZE, NULL);
    ASN1_INTEGER *serial = number ? BN_to_ASN1_INTEGER(number, NULL) : NULL;

    BN_free(number);
    check(serial);
    return serial;
}

static ASN1_INTEGER *make(enum serial_kind kind, const uint8_t payload[static PAYLOAD_SIZE]) {
    uint8_t bytes[SERIAL_SIZE] = {'r', 'k', (uint8_t)kind};

    memcpy(bytes + PAYLOAD_AT, payload, PAYLOAD_SIZE);
    return serial_from_bytes(bytes);
}

bool serial_is_ours(const ASN1_INTEGER *serial) {
    return ASN1_STRING_length(serial) == SERIAL_SIZE &&
           memcmp(ASN1_STRING_get0_data(serial), "rk", KIND_AT) == 0;
}

ASN1_INTEGER *serial_new(const struct terms *terms) {
    uint8_t payload[PAYLOAD_SIZE];

    if (RAND_bytes(payload, sizeof payload) != 1)
        return NULL;
    for (int i = 0; i < TIME_SIZE; i++)
        payload[i] = (uint8_t)((uint64_t)terms->first_issued >> (8 * (TIME_SIZE - 1 - i)));
    if (terms->is_dated_back)
        return make(KIND_DATED_BACK, payload);
    return make(terms->renewable ? KIND_RENEWABLE : KIND_MANUAL, payload);
}

/* Copies the first attribute of that type, cut to fit. Returns false if it is missing or empty. */
static bool read_subject(const X509 *certificate, int nid, char *text, size_t size) {
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, nid, -1);
    const ASN1_STRING *value;

    if (at < 0)
        return false;
    value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    if (ASN1_STRING_length(value) <= 0)
        return false;
    snprintf(text, size, "%.*s", ASN1_STRING_length(value),
             (const char *)ASN1_STRING_get0_data(value));
    return true;
}

struct terms certificate_terms(const X509 *certificate, int64_t lifetime) {
    const ASN1_INTEGER *serial = X509_get0_serialNumber(certificate);
    const uint8_t *bytes = ASN1_STRING_get0_data(serial);
    struct terms terms = {.lifetime = lifetime};
    char number[24];

    if (!serial_is_ours(serial) ||
        (bytes[KIND_AT] > KIND_RENEWABLE && bytes[KIND_AT] != KIND_DATED_BACK))
        return terms;
    terms.is_dated_back = bytes[KIND_AT] == KIND_DATED_BACK;
    terms.renewable = bytes[KIND_AT] == KIND_RENEWABLE;
    for (int i = 0; i < TIME_SIZE; i++)
        terms.first_issued = terms.first_issued << 8 | bytes[PAYLOAD_AT + i];
    if (terms.renewable && read_subject(certificate, NID_serialNumber, number, sizeof number))
        terms.invitation = strtoull(number, NULL, 10);
    if (read_subject(certificate, NID_generationQualifier, number, sizeof number) &&
        read_subject(certificate, NID_organizationalUnitName, terms.machine.node,
                     sizeof terms.machine.node))
        terms.machine.since = strtoll(number, NULL, 10);
    return terms;
}

ASN1_INTEGER *serial_of_name(const struct subject *identity) {
    _cleanup_free_ char *name = xstrdup(identity->name);
    bool is_node = identity->kind == CERTIFICATE_NODE;
    uint8_t hash[SHA256_DIGEST_LENGTH];

    /* Treat '-' and '.' in a node's name as '_', because the node db_1 may have a certificate for
     * db-1. */
    for (char *at = name; is_node && (at = strpbrk(at, "-."));)
        *at = '_';
    check(SHA256((const uint8_t *)name, strlen(name), hash));
    return make(is_node ? KIND_NODE_NAME : KIND_USER_NAME, hash);
}

ASN1_INTEGER *serial_of_machine(const char *node) {
    uint8_t hash[SHA256_DIGEST_LENGTH];

    check(SHA256((const uint8_t *)node, strlen(node), hash));
    return make(KIND_MACHINE, hash);
}

ASN1_INTEGER *serial_of_key(const X509 *certificate) {
    uint8_t hash[SHA256_DIGEST_LENGTH];

    check(X509_pubkey_digest(certificate, EVP_sha256(), hash, NULL));
    return make(KIND_KEY, hash);
}

static struct certificate_id identify_node(const X509 *certificate, int64_t first_issued) {
    struct certificate_id id = {.machine_since = (uint64_t)first_issued};
    char name[MEMBER_NAME_MAX + 1];

    if (read_subject(certificate, NID_commonName, name, sizeof name))
        serial_bytes_of_machine(name, id.machine_serial);
    return id;
}

struct certificate_id certificate_identify(X509 *certificate) {
    const struct terms terms = certificate_terms(certificate, 0);
    struct certificate_id id = {0};
    ASN1_INTEGER *of_key;

    if (terms.first_issued == 0)
        return id;
    if (certificate_is_of_node(certificate))
        return identify_node(certificate, terms.first_issued);
    if (!read_subject(certificate, NID_commonName, id.holder, sizeof id.holder))
        return id;
    id.invitation = terms.invitation;
    id.first_issued = (uint64_t)terms.first_issued;
    of_key = terms.renewable ? serial_of_key(certificate) : NULL;
    memcpy(id.serial, ASN1_STRING_get0_data(of_key ?: X509_get0_serialNumber(certificate)),
           SERIAL_SIZE);
    ASN1_INTEGER_free(of_key);
    serial_bytes_of_user(id.holder, id.name_serial);
    if (terms.machine.node[0]) {
        serial_bytes_of_machine(terms.machine.node, id.machine_serial);
        id.machine_since = (uint64_t)terms.machine.since;
    }
    return id;
}

/* ---- sets of revocations ---- */

/* Frees `serial`. */
static void take_bytes(ASN1_INTEGER *serial, uint8_t ret[static SERIAL_SIZE]) {
    memcpy(ret, ASN1_STRING_get0_data(serial), SERIAL_SIZE);
    ASN1_INTEGER_free(serial);
}

void serial_bytes_of_name(const struct subject *identity,
                          uint8_t ret[static CERTIFICATE_SERIAL_SIZE]) {
    take_bytes(serial_of_name(identity), ret);
}

void serial_bytes_of_user(const char *name, uint8_t ret[static CERTIFICATE_SERIAL_SIZE]) {
    serial_bytes_of_name(&(struct subject){CERTIFICATE_USER, .name = without_const(name)}, ret);
}

void serial_bytes_of_machine(const char *node, uint8_t ret[static CERTIFICATE_SERIAL_SIZE]) {
    take_bytes(serial_of_machine(node), ret);
}

void certificate_collect_serials(X509 *certificate, uint64_t date, struct buffer *set) {
    const struct terms terms = certificate_terms(certificate, 0);
    uint8_t of_key[SERIAL_SIZE];

    if (terms.first_issued == 0)
        return;
    revoked_set_add(set, ASN1_STRING_get0_data(X509_get0_serialNumber(certificate)), date);
    if (!terms.renewable)
        return;
    take_bytes(serial_of_key(certificate), of_key);
    revoked_set_add(set, of_key, date);
}

static bool has_machine_in_set(const X509 *certificate, const struct buffer *set) {
    const struct machine_terms machine = certificate_terms(certificate, 0).machine;
    uint8_t serial[SERIAL_SIZE];

    if (!machine.node[0])
        return false;
    serial_bytes_of_machine(machine.node, serial);
    return (uint64_t)machine.since <= revoked_set_date(set, serial);
}

bool certificate_is_in_set(X509 *certificate, const struct buffer *set) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(buffer_deinit) struct buffer own = BUFFER_NULL;
    uint8_t of_name[SERIAL_SIZE];

    if (has_machine_in_set(certificate, set))
        return true;
    if (set->size > 0)
        certificate_collect_serials(certificate, 1, &own);
    if (own.size == 0)
        return false;
    for (size_t i = 0; i < revoked_set_count(&own); i++)
        if (revoked_set_date(set, revoked_set_at(&own, i)->serial) > 0)
            return true;
    certificate_summarize(certificate, &summary);
    serial_bytes_of_name(&summary.identity, of_name);
    return (uint64_t)certificate_terms(certificate, 0).first_issued <=
           revoked_set_date(set, of_name);
}
