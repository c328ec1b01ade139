#include "tls/certificates/signer.h"

#include <errno.h>
#include <fnmatch.h>
#include <openssl/core_names.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/without_const.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/files.h"
#include "tls/certificates/serial.h"
#include "tls/certificates/trust.h"

struct loaded {
    struct signer signer;
    struct authority authority;
    STACK_OF(X509_CRL) * crls; /* of this CA, from the node's files */
    struct buffer in_files;    /* what those revoke, as a sorted set */
    struct buffer revoked;     /* the same, together with the cluster's revocations */
    struct buffer crl_text;    /* the CRL to deliver */
    bool needs_crl;            /* `revoked` has grown since the last signer_order_crl() */
    struct certificate_text key_id;
    struct buffer trusted;
    struct loaded *successor; /* if not NULL, it renews users' certificates instead of this CA */
    X509 *predecessor;        /* in a successor: the old CA, whose certificates it also renews */
};

static const struct loaded *loaded_of(const struct signer *signer) {
    return (const struct loaded *)signer;
}

static int64_t last_revocation(const struct loaded *loaded, const struct subject *identity) {
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];
    uint64_t of_name;

    serial_bytes_of_name(identity, serial);
    of_name = revoked_set_date(&loaded->revoked, serial);
    if (identity->kind != CERTIFICATE_NODE)
        return (int64_t)of_name;
    serial_bytes_of_machine(identity->name, serial);
    return (int64_t)MAX(of_name, revoked_set_date(&loaded->revoked, serial));
}

static int issue(const struct signer *signer, struct subject *identity, EVP_PKEY *key,
                 struct terms terms, X509 **ret, struct failure *failure) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    const struct loaded *loaded = loaded_of(signer);
    const struct wall_span valid = certificate_validity(loaded->authority.certificate);
    int64_t now = time(NULL);
    int r = subject_check(identity, failure);

    if (r != 0)
        return r;
    if (now < valid.from || now >= valid.until || now < WALL_CLOCK_EARLIEST)
        return failure_set(
            failure, ERROR_UNSUPPORTED, "The CA %s, or this node's clock is wrong. It shows %s.",
            now >= valid.until ? "has expired" : "is not valid yet", certificate_time(now).text);
    terms.lifetime = (int64_t)(signer->lifetime_ms / 1000);
    terms.renewable = true;
    terms.last_revocation = last_revocation(loaded, identity);
    r = certificate_issue(identity, key, &loaded->authority, loaded->crls, &terms, &certificate,
                          failure);
    if (r != 0)
        return r < 0 ? ERROR_INTERNAL : r;
    if (certificate_is_in_set(certificate, &loaded->revoked))
        return failure_set(failure, ERROR_INVALID_ARGUMENT, CERTIFICATE_KEY_REVOKED);
    *ret = TAKE(certificate);
    return 0;
}

/* ---- requests ---- */

static int read_request(struct bytes text, X509_REQ **request, struct failure *failure) {
    int r = certificate_request_from_pem(text, request, failure);

    if (r != 0)
        return r;
    if (!*request)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "There is no certificate request in PEM format.");
    return certificate_request_check(*request, failure);
}

static int inspect(const struct signer *, struct bytes text, uint8_t ret_key_hash[SIGNER_HASH_SIZE],
                   struct failure *failure) {
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    int r = read_request(text, &request, failure), size;
    unsigned char *key = NULL;

    if (r != 0)
        return r;
    size = i2d_X509_PUBKEY(X509_REQ_get_X509_PUBKEY(request), &key);
    check(size > 0 && SHA256(key, (size_t)size, ret_key_hash));
    OPENSSL_free(key);
    return 0;
}

static int64_t revoked_at(const struct signer *signer, bool of_node, const char *name) {
    const struct subject identity = {of_node ? CERTIFICATE_NODE : CERTIFICATE_USER,
                                     .name = without_const(name)};

    return last_revocation(loaded_of(signer), &identity);
}

static struct certificate_id identify(struct bytes text) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    check(certificate_from_pem(text, &certificate, &ignored) == 0);
    return certificate_identify(certificate);
}

static int sign(const struct signer *signer, const struct signing_order *order, struct buffer *ret,
                struct failure *failure) {
    _cleanup_(subject_deinit) struct subject identity = {
        .kind = order->for_node ? CERTIFICATE_NODE : CERTIFICATE_USER,
        .name = xstrdup(order->name),
        .addresses = order->addresses ? xstrdup(order->addresses) : NULL,
    };
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int r = read_request(order->request, &request, failure);

    if (r != 0)
        return r;
    r = issue(signer, &identity, X509_REQ_get0_pubkey(request),
              (struct terms){.first_issued = order->first_issued, .invitation = order->invitation},
              &certificate, failure);
    if (r == 0)
        certificate_to_pem(certificate, ret);
    return r;
}

/* ---- renewals ---- */

static bool is_of_predecessor(const struct loaded *loaded, X509 *certificate) {
    return loaded->predecessor && certificate_is_signed_by(certificate, loaded->predecessor);
}

int signer_reissue(const struct signer *signer, X509 *certificate, const char *host, X509 **ret,
                   struct failure *failure) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    const struct loaded *loaded = loaded_of(signer);
    X509 *own = loaded->authority.certificate;
    int64_t last = certificate_seconds(X509_get0_notAfter(own));
    bool is_ours = certificate_is_signed_by(certificate, own);

    if (!is_ours && !is_of_predecessor(loaded, certificate))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The certificate was not issued by '%s', the CA that the node signs "
                           "with.",
                           certificate_label(X509_get_subject_name(own)).text);
    if (crls_list(loaded->crls, certificate) ||
        certificate_is_in_set(certificate, &loaded->revoked))
        return failure_set(failure, ERROR_PERMISSION_DENIED, "The certificate has been revoked.");
    certificate_summarize(certificate, &summary);
    if (is_ours && !host && summary.until >= last && summary.from <= time(NULL))
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The certificate cannot outlast its CA, which expires at %s. The CA "
                           "must be replaced.",
                           certificate_time(last).text);
    if (host) {
        _cleanup_free_ char *before = summary.identity.addresses;

        summary.identity.addresses = xasprintf("%s,%s", before, host);
    }
    return issue(signer, &summary.identity, X509_get0_pubkey(certificate),
                 certificate_terms(certificate, 0), ret, failure);
}

/* Whether the addresses in `start` are also the first addresses in `list`. */
static bool extends(const char *list, const char *start) {
    size_t length = strlen(start);

    return strncmp(list, start, length) == 0 && (list[length] == ',' || !list[length]);
}

/* Compares the key, the name and the addresses, so that an earlier renewal never replaces a
 * different certificate that the administrator has installed. */
bool certificate_is_renewal_of(X509 *renewed, X509 *own) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary before, after;
    const EVP_PKEY *key = X509_get0_pubkey(renewed);
    bool is_newer;

    certificate_summarize(own, &before);
    certificate_summarize(renewed, &after);
    is_newer = after.until > before.until ||
               (after.until == before.until &&
                strcmp(after.identity.addresses, before.identity.addresses) != 0);
    return key && EVP_PKEY_eq(key, X509_get0_pubkey(own)) == 1 && is_newer &&
           after.identity.kind == before.identity.kind &&
           strcmp(after.identity.name, before.identity.name) == 0 &&
           extends(after.identity.addresses, before.identity.addresses);
}

static int renew(const struct signer *signer, struct bytes text, bool even_if_expired,
                 char ret_user[SIGNER_NAME_MAX + 1], struct buffer *ret, struct failure *failure) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(certificate_free) X509 *old = NULL, *renewed = NULL;
    struct loaded *successor = loaded_of(signer)->successor;
    int r = certificate_from_pem(text, &old, failure);

    if (r != 0)
        return r;
    certificate_summarize(old, &summary);
    if (summary.identity.kind != CERTIFICATE_USER || !certificate_terms(old, 0).renewable)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Nodes renew only user certificates from \"raftkvctl init\" or an "
                           "invitation.");
    if (!even_if_expired && summary.until <= time(NULL))
        return failure_set(failure, ERROR_PERMISSION_DENIED,
                           "The certificate has expired. Ask an administrator for an invitation.");
    if (successor)
        successor->signer.lifetime_ms = signer->lifetime_ms;
    r = signer_reissue(successor ? &successor->signer : signer, old, NULL, &renewed, failure);
    if (r != 0)
        return r;
    snprintf(ret_user, SIGNER_NAME_MAX + 1, "%s", summary.identity.name);
    certificate_to_pem(renewed, ret);
    return 0;
}

static bool changes_authority(const struct signer *signer, struct bytes text) {
    const struct loaded *successor = loaded_of(signer)->successor;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    return successor && certificate_from_pem(text, &certificate, &ignored) == 0 &&
           is_of_predecessor(successor, certificate);
}

/* ---- the CA ---- */

static void export_authority(const struct signer *signer, struct buffer *ret_certificate,
                             struct buffer *ret_crl, struct buffer *ret_key) {
    const struct loaded *loaded = loaded_of(signer);

    certificate_to_pem(loaded->authority.certificate, ret_certificate);
    if (loaded->crl_text.size > 0)
        buffer_append(ret_crl, loaded->crl_text.data, loaded->crl_text.size);
    if (ret_key)
        certificate_key_to_pem(loaded->authority.key, ret_key);
}

static void add_crls(struct loaded *loaded, const struct trust *trust, X509 *authority) {
    for (int i = 0; i < sk_X509_CRL_num(trust->crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(trust->crls, i);

        if (crl_is_signed_by(crl, authority))
            check(X509_CRL_up_ref(crl) && sk_X509_CRL_push(loaded->crls, crl) > 0);
    }
}

static STACK_OF(X509_CRL) * latest_crls(const struct loaded *loaded) {
    STACK_OF(X509_CRL) *latest = NULL;

    for (int i = 0; i < sk_X509_CRL_num(loaded->crls); i++)
        crls_merge(&latest, sk_X509_CRL_value(loaded->crls, i));
    return latest;
}

/* Does all that takes long with a long CRL, so that the event loop need not. */
static void digest_crls(struct loaded *loaded) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *latest = latest_crls(loaded);

    for (int i = 0; i < sk_X509_CRL_num(loaded->crls); i++)
        crl_collect(sk_X509_CRL_value(loaded->crls, i), &loaded->in_files);
    revoked_set_sort(&loaded->in_files);
    buffer_set(&loaded->revoked, buffer_bytes(&loaded->in_files));
    for (int i = 0; i < sk_X509_CRL_num(latest); i++)
        crl_to_pem(sk_X509_CRL_value(latest, i), &loaded->crl_text);
}

/* Only a CA with a time in its name gets an invitation key. Any other CA may be in use by earlier
 * releases, which know no such key. */
static void derive_invitation_key(struct loaded *loaded) {
    static const unsigned char purpose[] = "raftkv invitations";
    const X509_NAME *name = X509_get_subject_name(loaded->authority.certificate);
    unsigned char secret[SIGNER_HASH_SIZE];
    BIGNUM *number = NULL;

    loaded->signer.has_invitation_key =
        fnmatch(AUTHORITY_NAME_PREFIX "[0-9]*T*Z", certificate_label(name).text, 0) == 0 &&
        EVP_PKEY_get_bn_param(loaded->authority.key, OSSL_PKEY_PARAM_PRIV_KEY, &number) == 1 &&
        BN_bn2binpad(number, secret, sizeof secret) > 0;
    if (loaded->signer.has_invitation_key)
        check(HMAC(EVP_sha256(), secret, sizeof secret, purpose, sizeof purpose,
                   loaded->signer.invitation_key, NULL));
    BN_clear_free(number);
    explicit_bzero(secret, sizeof secret);
}

int signer_open(struct signer **ret, const char *directory, const struct trust *trust,
                struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct loaded *loaded;

    /* The CA's dates are checked for each certificate instead, because the clock may be wrong now.
     */
    if (authority_read(directory, &authority, failure) != 0 ||
        in_file(path, authority_check_key(&authority, failure), failure) != 0)
        return ERROR_INVALID_ARGUMENT;
    if (!certificates_contain(trust->authorities, authority.certificate))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The CA in %.300s is not in the node's ca.crt.", directory);
    loaded = xmalloc(sizeof *loaded);
    *loaded = (struct loaded){
        .signer = {.inspect = inspect,
                   .revoked_at = revoked_at,
                   .identify = identify,
                   .sign = sign,
                   .renew = renew,
                   .changes_authority = changes_authority,
                   .export_authority = export_authority},
        .authority = {TAKE(authority.certificate), TAKE(authority.key)},
        .crls = sk_X509_CRL_new_null(),
    };
    certificate_fingerprint(loaded->authority.certificate, loaded->signer.fingerprint);
    loaded->key_id = certificate_key_id(loaded->authority.certificate);
    derive_invitation_key(loaded);
    add_crls(loaded, trust, loaded->authority.certificate);
    digest_crls(loaded);
    if (sk_X509_num(trust->authorities) == 1)
        loaded->signer.obsolete_before = authority_created_at(loaded->authority.certificate);
    for (int i = 0; i < sk_X509_num(trust->authorities); i++)
        certificate_to_pem(sk_X509_value(trust->authorities, i), &loaded->trusted);
    loaded->signer.trusted = buffer_bytes(&loaded->trusted);
    *ret = &loaded->signer;
    return 0;
}

void signer_set_successor(struct signer *signer, const struct authority *new, X509 *old,
                          const struct trust *trust) {
    struct loaded *successor = xmalloc(sizeof *successor);

    check(X509_up_ref(new->certificate) && EVP_PKEY_up_ref(new->key) && X509_up_ref(old));
    *successor =
        (struct loaded){.authority = *new, .crls = sk_X509_CRL_new_null(), .predecessor = old};
    add_crls(successor, trust, old);
    add_crls(successor, trust, new->certificate);
    ((struct loaded *)signer)->successor = successor;
}

/* ---- the cluster's revocations ---- */

const struct buffer *signer_revoked_in_files(const struct signer *signer) {
    return &loaded_of(signer)->in_files;
}

void signer_revoke(struct signer *signer, const struct buffer *set) {
    struct loaded *loaded = (struct loaded *)signer;

    if (revoked_set_covers(&loaded->revoked, set))
        return;
    buffer_append(&loaded->revoked, set->data, set->size);
    revoked_set_sort(&loaded->revoked);
    loaded->needs_crl = true;
}

bool signer_order_crl(struct signer *signer, struct signer_crl_order *ret) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *latest = NULL;
    struct loaded *loaded = (struct loaded *)signer;

    if (!loaded->needs_crl)
        return false;
    loaded->needs_crl = false;
    latest = latest_crls(loaded);
    check(X509_up_ref(loaded->authority.certificate) && EVP_PKEY_up_ref(loaded->authority.key));
    *ret = (struct signer_crl_order){loaded->authority, .previous = sk_X509_CRL_shift(latest)};
    buffer_set(&ret->entries, buffer_bytes(&loaded->revoked));
    return true;
}

int signer_crl_order_run(struct signer_crl_order *order, struct buffer *ret,
                         struct failure *failure) {
    const struct crl_change change = {.entries = &order->entries, .is_replicated = true};
    _cleanup_(crl_free) X509_CRL *crl = NULL;
    int r = crl_new(&order->authority, order->previous, &change, &crl, failure);

    if (r == 0)
        crl_to_pem(crl, ret);
    authority_deinit(&order->authority);
    X509_CRL_free(TAKE(order->previous));
    buffer_deinit(&order->entries);
    return r;
}

void signer_deliver_crl(struct signer *signer, const struct buffer *text) {
    buffer_set(&((struct loaded *)signer)->crl_text, buffer_bytes(text));
}

const X509 *signer_authority(const struct signer *signer) {
    return loaded_of(signer)->authority.certificate;
}

const char *signer_key_id(const struct signer *signer) {
    return loaded_of(signer)->key_id.text;
}

struct signer *signer_free(struct signer *signer) {
    struct loaded *loaded = (struct loaded *)signer;

    if (!loaded)
        return NULL;
    signer_free((struct signer *)loaded->successor);
    certificate_free(&loaded->predecessor);
    authority_deinit(&loaded->authority);
    crls_free(&loaded->crls);
    buffer_deinit(&loaded->trusted);
    buffer_deinit(&loaded->in_files);
    buffer_deinit(&loaded->revoked);
    buffer_deinit(&loaded->crl_text);
    free(loaded);
    return NULL;
}

bool signer_key_is_missing(const char *directory) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITY_KEY);

    return access(path, F_OK) < 0 && errno == ENOENT;
}
