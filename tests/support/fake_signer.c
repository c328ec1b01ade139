#include "tests/support/fake_signer.h"

static int inspect(const struct signer *signer, struct bytes request,
                   uint8_t ret_key_hash[SIGNER_HASH_SIZE], struct failure *failure) {
    (void)signer;
    if (request.size == 0 || request.size > SIGNER_HASH_SIZE)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "This is no certificate request.");
    memset(ret_key_hash, 0, SIGNER_HASH_SIZE);
    memcpy(ret_key_hash, request.data, request.size);
    return 0;
}

static int64_t revoked_at(const struct signer *signer, bool of_node, const char *name) {
    (void)signer, (void)of_node, (void)name;
    return 0;
}

static struct certificate_id identify(struct bytes certificate) {
    (void)certificate;
    return (struct certificate_id){0};
}

static int sign(const struct signer *signer, const struct signing_order *order, struct buffer *ret,
                struct failure *failure) {
    (void)signer, (void)failure;
    buffer_append(ret, order->name, strlen(order->name));
    buffer_append(ret, " ", 1);
    buffer_append(ret, order->request.data, order->request.size);
    return 0;
}

static int renew(const struct signer *signer, struct bytes certificate, bool even_if_expired,
                 char ret_user[SIGNER_NAME_MAX + 1], struct buffer *ret, struct failure *failure) {
    (void)signer, (void)certificate, (void)even_if_expired, (void)ret;
    ret_user[0] = 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "This is no certificate.");
}

static void export_authority(const struct signer *signer, struct buffer *ret_certificate,
                             struct buffer *ret_crl, struct buffer *ret_key) {
    (void)signer, (void)ret_certificate, (void)ret_crl;
    if (ret_key)
        buffer_append(ret_key, FAKE_AUTHORITY_KEY, strlen(FAKE_AUTHORITY_KEY));
}

const struct signer fake_signer = {
    .trusted = {(const uint8_t *)"CA", 2},
    .inspect = inspect,
    .revoked_at = revoked_at,
    .identify = identify,
    .sign = sign,
    .renew = renew,
    .export_authority = export_authority,
};
