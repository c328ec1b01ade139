#include "tls/certificates/trust.h"

#include <openssl/err.h>
#include <stdatomic.h>

#include "base/check.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/serial.h"

/* Each handshake has a copy of the trust, and the set may have a megabyte. */
struct trust_list {
    atomic_uint references;
    struct buffer set;
};

static void drop_list(struct trust *trust) {
    struct trust_list *list = TAKE(trust->list);

    if (!list || atomic_fetch_sub(&list->references, 1) > 1)
        return;
    buffer_deinit(&list->set);
    free(list);
}

const struct buffer *trust_listed(const struct trust *trust) {
    static const struct buffer none;

    return trust->list ? &trust->list->set : &none;
}

void trust_set_listed(struct trust *trust, const struct buffer *set) {
    drop_list(trust);
    trust->list = xcalloc(1, sizeof *trust->list);
    trust->list->references = 1;
    buffer_set(&trust->list->set, buffer_bytes(set));
}

struct trust trust_copy(const struct trust *trust) {
    struct trust copy = {.authorities = X509_chain_up_ref(trust->authorities),
                         .crls = sk_X509_CRL_dup(trust->crls)};

    check(copy.authorities && copy.crls);
    for (int i = 0; i < sk_X509_CRL_num(copy.crls); i++)
        X509_CRL_up_ref(sk_X509_CRL_value(copy.crls, i));
    copy.list = trust->list;
    if (copy.list)
        atomic_fetch_add(&copy.list->references, 1);
    return copy;
}

void trust_deinit(struct trust *trust) {
    certificates_free(&trust->authorities);
    crls_free(&trust->crls);
    drop_list(trust);
    *trust = (struct trust){0};
}

static int error_of(const X509_STORE_CTX *context) {
    int error = X509_STORE_CTX_get_error(context);

    switch (error) {
    case X509_V_OK:
        return X509_V_ERR_UNSPECIFIED;
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE: /* another CA with the name of a trusted one */
        return TRUST_UNKNOWN_ISSUER;
    default:
        return error;
    }
}

static int build_path(const struct trust *trust, X509 *certificate, STACK_OF(X509) * intermediates,
                      const X509_VERIFY_PARAM *parameters, unsigned long flags,
                      STACK_OF(X509) * *ret_path) {
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    int error;

    check(context && X509_STORE_CTX_init(context, NULL, certificate, intermediates));
    X509_STORE_CTX_set0_trusted_stack(context, trust->authorities);
    if (parameters)
        check(X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(context), parameters));
    X509_STORE_CTX_set_flags(context, flags);
    error = X509_verify_cert(context) == 1 ? X509_V_OK : error_of(context);
    *ret_path = X509_STORE_CTX_get1_chain(context);
    X509_STORE_CTX_free(context);
    return error;
}

/*
 * OpenSSL's own check needs a current CRL from every CA, so one late update would lock everybody
 * out. Here a CRL only ever rejects the certificates that it lists, whatever its dates.
 */
static bool is_revoked(const struct trust *trust, X509 *certificate, X509 *issuer) {
    if (!issuer && X509_self_signed(certificate, 0) == 1)
        issuer = certificate;
    for (int i = 0; i < sk_X509_CRL_num(trust->crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(trust->crls, i);

        /* If an intermediate CA is the trust anchor, only the name of its issuer is known, so the
         * CRL's signature cannot be checked. */
        if (crl_lists(crl, certificate) && (!issuer || crl_is_signed_by(crl, issuer)))
            return true;
    }
    return certificate_is_in_set(certificate, trust_listed(trust));
}

bool trust_revokes(const struct trust *trust, STACK_OF(X509) * path) {
    for (int i = 0; i < sk_X509_num(path); i++)
        if (is_revoked(trust, sk_X509_value(path, i), sk_X509_value(path, i + 1)))
            return true;
    return false;
}

int trust_verify(const struct trust *trust, X509 *certificate, STACK_OF(X509) * intermediates,
                 const X509_VERIFY_PARAM *parameters, STACK_OF(X509) * *ret_path) {
    _cleanup_(certificates_free) STACK_OF(X509) *path = NULL;
    /* Try a path to a root first, so that the constraints of a trusted root apply even if an
     * intermediate CA is trusted too. */
    int error = build_path(trust, certificate, intermediates, parameters, 0, &path);

    if (error == TRUST_UNKNOWN_ISSUER) {
        certificates_free(&path);
        error = build_path(trust, certificate, intermediates, parameters, X509_V_FLAG_PARTIAL_CHAIN,
                           &path);
    }
    if (error == X509_V_OK && trust_revokes(trust, path))
        error = X509_V_ERR_CERT_REVOKED;
    ERR_clear_error();
    if (ret_path)
        *ret_path = TAKE(path);
    return error;
}
