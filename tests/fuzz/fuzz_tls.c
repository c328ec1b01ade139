/*
 * What an unauthenticated client may send to a TLS port. However the input is split, the session
 * never opens, yields no plaintext, and uses little memory. Each failure has a reason.
 *
 * Input: 1 byte (the session's role and options), 1 byte (the sizes of the pieces), the stream.
 */
#include <sys/stat.h>

#include "fuzz.h"
#include "tls/certificates/certificates.h"
#include "tls/tls.h"

enum { MEMORY_MAX = 512 * 1024 }; /* includes OpenSSL's one-time allocations */

static void write_files(const char *directory) {
    struct buffer certificate = BUFFER_NULL, key = BUFFER_NULL, authority = BUFFER_NULL;
    struct subject top = {.kind = CERTIFICATE_AUTHORITY, .name = xstrdup("ours")};
    struct subject node = {.kind = CERTIFICATE_NODE, .name = xstrdup("nodeA")};
    struct authority signer;
    struct failure failure;
    EVP_PKEY *own;
    X509 *signed_one;

    check(subject_check(&top, &failure) == 0 && subject_check(&node, &failure) == 0);
    check(certificate_key_new(&signer.key, &failure) == 0);
    check(certificate_new(&top, signer.key, NULL, 1, &signer.certificate, &failure) == 0);
    check(certificate_key_new(&own, &failure) == 0);
    check(certificate_new(&node, own, &signer, 1, &signed_one, &failure) == 0);
    certificate_to_pem(signer.certificate, &authority);
    certificate_to_pem(signed_one, &certificate);
    certificate_key_to_pem(own, &key);
    fuzz_write_file(directory, "ca.crt", authority.data, authority.size);
    fuzz_write_file(directory, "tls.crt", certificate.data, certificate.size);
    fuzz_write_file(directory, "tls.key", key.data, key.size);
    buffer_deinit(&authority);
    buffer_deinit(&certificate);
    buffer_deinit(&key);
    certificate_free(&signed_one);
    certificate_key_free(&own);
    authority_deinit(&signer);
    subject_deinit(&top);
    subject_deinit(&node);
}

static struct tls_credentials *make_credentials(void) {
    const char *directory = fuzz_directory();
    _cleanup_free_ char *certificate = xasprintf("%s/tls.crt", directory);
    _cleanup_free_ char *key = xasprintf("%s/tls.key", directory);
    _cleanup_free_ char *authority = xasprintf("%s/ca.crt", directory);
    const struct tls_files files = {.certificate = certificate, .key = key, .authority = authority};
    struct tls_credentials *credentials;
    struct failure failure;

    write_files(directory);
    check(chmod(key, 0600) == 0);
    check(tls_credentials_load(&credentials, &files, &failure) == 0);
    return credentials;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct tls_credentials *credentials;
    struct input input = {data, size};
    uint8_t who = take_byte(&input), step = take_byte(&input);
    struct tls_options options = {.role = who % 4 == 0 ? TLS_ACCEPTS_NODE : TLS_ACCEPTS_CLIENT,
                                  .demand = (enum tls_demand)(who % 3),
                                  .admits_guests = who % 4 == 1};
    enum tls_result result = TLS_GOES_ON;
    struct buffer said = BUFFER_NULL;
    struct tls *tls;
    size_t before;

    if (!credentials)
        credentials = make_credentials();
    before = fuzz_allocated();
    tls = tls_new(credentials, &options);
    while (input.size > 0 && result == TLS_GOES_ON) {
        struct input piece = take_part(&input, 1 + input.size % 7 + step * 3);
        /* Copy the piece into its own allocation, so that ASan notices a read beyond its end. */
        uint8_t *copy = xmemdup(piece.data, piece.size);

        result = tls_receive(tls, copy, piece.size, &said);
        free(copy);
        check(said.size == 0 && !tls_is_open(tls) && !*tls_peer_name(tls));
        check(fuzz_allocated() - before <= MEMORY_MAX);
    }
    if (result == TLS_FAILED) {
        check(*tls_reason(tls));
        buffer_deinit(tls_output(tls));
        check(tls_receive(tls, data, size, &said) == TLS_FAILED);
        check(said.size == 0 && tls_output(tls)->size == 0);
    }
    tls_free(tls);
    buffer_deinit(&said);
    return 0;
}
