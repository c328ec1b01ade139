/*
 * Fuzzes what a guest and a node parse before the guest has proved its invitation. An accepted
 * token must survive a round trip. A certificate must have the name and kind of its signing order,
 * whatever the certificate request says. No server may be trusted without the CA, and each refusal
 * must have a reason.
 *
 * Input: 1 byte (enum invitation_part), and that part.
 */
#include <endian.h>
#include <openssl/pem.h>

#include "cluster/invitation_token.h"
#include "base/crc32c.h"
#include "fuzz.h"
#include "seeds.h"
#include "tls/certificates/files.h"
#include "tls/certificates/signer.h"
#include "tls/certificates/trust.h"
#include "tls/tls.h"

/* ---- tokens ---- */

static void take_token(const char *text) {
    _cleanup_free_ char *first = NULL, *second = NULL;
    struct invitation_token token;
    struct failure failure;

    if (invitation_token_parse(text, &token, &failure) != 0) {
        check(failure.code == ERROR_INVALID_ARGUMENT && failure.message[0]);
        return;
    }
    check(token.address_count > 0 && !strpbrk(token.name, "/ \n"));
    first = invitation_token_format(&token);
    check(invitation_token_parse(first, &token, &failure) == 0);
    second = invitation_token_format(&token);
    check(strcmp(first, second) == 0);
}

/* Adds the checksum, which random input would never get right. */
static void take_token_fields(struct input input) {
    _cleanup_(buffer_deinit) struct buffer content = BUFFER_NULL, text = BUFFER_NULL;
    uint32_t checksum = htobe32(crc32c(0, input.data, input.size));

    buffer_append(&content, input.data, input.size);
    buffer_append(&content, &checksum, sizeof checksum);
    buffer_append(&text, INVITATION_TOKEN_PREFIX, strlen(INVITATION_TOKEN_PREFIX));
    for (size_t bit = 0; bit < 8 * content.size; bit += 5) {
        size_t at = bit / 8;
        unsigned pair = content.data[at] << 8 | (at + 1 < content.size ? content.data[at + 1] : 0);

        buffer_append(&text, &"abcdefghijklmnopqrstuvwxyz234567"[pair >> (11 - bit % 8) & 31], 1);
    }
    buffer_append(&text, "", 1);
    take_token((const char *)text.data);
}

/* ---- certificate requests ---- */

static struct signer *make_signer(void) {
    _cleanup_(subject_deinit) struct subject identity = {.kind = CERTIFICATE_AUTHORITY,
                                                         .name = xstrdup("ours")};
    _cleanup_(buffer_deinit) struct buffer certificate = BUFFER_NULL, key = BUFFER_NULL;
    _cleanup_(trust_deinit) struct trust trust = {.authorities = sk_X509_new_null()};
    _cleanup_(authority_deinit) struct authority authority = {0};
    const char *directory = fuzz_directory();
    struct failure failure;
    struct signer *signer;

    check(certificate_key_new(&authority.key, &failure) == 0);
    check(certificate_new(&identity, authority.key, NULL, 30, &authority.certificate, &failure) ==
          0);
    check(X509_add_cert(trust.authorities, authority.certificate, X509_ADD_FLAG_UP_REF) == 1);
    certificate_to_pem(authority.certificate, &certificate);
    certificate_key_to_pem(authority.key, &key);
    check(certificate_file_write(directory, FILE_AUTHORITIES, CERTIFICATE_AUTHORITY, &certificate,
                                 true, &failure) == 0);
    check(certificate_file_write(directory, FILE_AUTHORITY_KEY, CERTIFICATE_AUTHORITY, &key, true,
                                 &failure) == 0);
    check(signer_open(&signer, directory, &trust, &failure) == 0);
    signer->lifetime_ms = 3600 * 1000;
    return signer;
}

static void take_request(struct bytes request, const char *addresses) {
    static struct signer *signer;
    const struct signing_order order = {
        .for_node = addresses, .name = "invited", .addresses = addresses, .request = request};
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    uint8_t hash[SIGNER_HASH_SIZE];
    struct failure failure;
    int r;

    if (!signer)
        signer = make_signer();
    r = signer->inspect(signer, request, hash, &failure)
            ?: signer->sign(signer, &order, &text, &failure);
    if (r != 0) {
        check(r == (int)failure.code && failure.message[0]);
        return;
    }
    check(certificate_from_pem(buffer_bytes(&text), &certificate, &failure) == 0);
    certificate_summarize(certificate, &summary);
    check(strcmp(summary.identity.name, order.name) == 0);
    check(summary.identity.kind == (order.for_node ? CERTIFICATE_NODE : CERTIFICATE_USER));
}

/* The input is 1 byte with the length of a node's addresses, the addresses, and the request in DER
 * format. */
static void take_der_request(struct input input) {
    _cleanup_free_ char *addresses = take_text(&input, take_byte(&input));
    BIO *pem = BIO_new(BIO_s_mem());
    char *text;
    long size;

    PEM_write_bio(pem, PEM_STRING_X509_REQ, "", input.data, (long)input.size);
    size = BIO_get_mem_data(pem, &text);
    take_request((struct bytes){(const uint8_t *)text, (size_t)size}, addresses);
    BIO_free(pem);
}

/* ---- the handshake ---- */

static void take_server(struct input input) {
    static const uint8_t fingerprint[TLS_FINGERPRINT_SIZE];
    _cleanup_(buffer_deinit) struct buffer received = BUFFER_NULL;
    struct tls *tls = tls_guest_new(fingerprint, NULL);

    if (tls_receive(tls, input.data, input.size, &received) == TLS_FAILED)
        check(*tls_reason(tls));
    check(received.size == 0 && !tls_is_open(tls));
    tls_free(tls);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct input input = {data, size};
    _cleanup_free_ char *text = NULL;

    switch (take_byte(&input) % PART_COUNT) {
    case PART_TOKEN:
        text = take_text(&input, input.size);
        take_token(text);
        break;
    case PART_TOKEN_FIELDS:
        take_token_fields(input);
        break;
    case PART_REQUEST:
        take_request((struct bytes){input.data, input.size}, NULL);
        break;
    case PART_DER_REQUEST:
        take_der_request(input);
        break;
    default:
        take_server(input);
        break;
    }
    return 0;
}
