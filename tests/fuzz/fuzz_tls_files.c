/*
 * The TLS files of a node. Whatever they contain, loading and validating them ends with a result, a
 * refusal has a message without control characters, and nodes with valid files can connect. A
 * certificate chain that etcd's rules accept ends at one of the CAs.
 *
 * Input: blocks of 1 byte (bits 0 and 1: the file; bit 2: copy it as it is, not as PEM), 2 bytes of
 * length, and the data. So mutations reach both the DER and the text around it.
 */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sys/stat.h>

#include "base/escape.h"
#include "fuzz.h"
#include "tls/etcd_names.h"
#include "tls/etcd_path.h"
#include "tls/expiry.h"
#include "tls/tls.h"
#include "tls/validate.h"

enum { FILES = 4, VERBATIM = 4 };

/* Returns whether the input has a block for this file. */
static bool write_file(const char *path, int file, const char *label, struct input input) {
    BIO *writer = BIO_new_file(path, "w");
    bool found = false;

    check(writer && chmod(path, 0600) == 0);
    while (input.size > 0) {
        uint8_t head = take_byte(&input);
        struct input block = take_part(&input, take_number(&input, 2));

        if (head % FILES != file)
            continue;
        found = true;
        if (head & VERBATIM)
            BIO_write(writer, block.data, (int)block.size);
        else
            PEM_write_bio(writer, label, "", block.data, (long)block.size);
    }
    BIO_free(writer);
    return found;
}

static void check_message(const char *message) {
    char escaped[1024];

    check(message[0] && strcmp(escape_line(escaped, sizeof escaped, message), message) == 0);
}

static void check_expiry(void *data, const struct tls_expiry *expiry) {
    (void)data;
    check_message(expiry->date);
}

static void check_connection(const struct tls_credentials *credentials) {
    struct tls *sides[] = {tls_new(credentials, &(struct tls_options){.role = TLS_DIALS_NODE}),
                           tls_new(credentials, &(struct tls_options){.role = TLS_ACCEPTS_NODE})};
    _cleanup_(buffer_deinit) struct buffer plain = BUFFER_NULL;

    for (int from = 0; tls_output(sides[from])->size > 0; from = !from) {
        struct buffer *output = tls_output(sides[from]);

        tls_receive(sides[!from], output->data, output->size, &plain);
        output->size = 0;
    }
    check(tls_is_open(sides[0]) && tls_is_open(sides[1]));
    tls_free(sides[0]);
    tls_free(sides[1]);
}

static STACK_OF(X509) * decode_certificates(int file, struct input input) {
    STACK_OF(X509) *list = sk_X509_new_null();

    while (input.size > 0) {
        uint8_t head = take_byte(&input);
        struct input block = take_part(&input, take_number(&input, 2));
        X509 *certificate =
            head % FILES == file ? d2i_X509(NULL, &block.data, (long)block.size) : NULL;

        check(!certificate || sk_X509_push(list, certificate) > 0);
    }
    ERR_clear_error();
    return list;
}

/* Calls the checks of names directly. Validation would not reach them, because a mutated
 * certificate fails at its signature first. */
static void match_names(const X509 *certificate, const X509 *authority) {
    NAME_CONSTRAINTS *constraints = X509_get_ext_d2i(authority, NID_name_constraints, NULL, NULL);

    free(etcd_common_name(certificate));
    check(etcd_is_valid_for(certificate, "a.example.org") ==
          etcd_is_valid_for(certificate, "A.EXAMPLE.ORG"));
    check(etcd_is_valid_for(certificate, "192.0.2.1") ==
          etcd_is_valid_for(certificate, "::ffff:192.0.2.1"));
    if (constraints)
        etcd_names_are_permitted(certificate, constraints);
    NAME_CONSTRAINTS_free(constraints);
}

static void verify_like_etcd(struct input input) {
    _cleanup_(trust_deinit) struct trust trust = {.authorities = decode_certificates(0, input)};
    _cleanup_(certificates_free) STACK_OF(X509) *chain = decode_certificates(1, input);
    _cleanup_(certificates_free) STACK_OF(X509) *path = NULL;
    const struct etcd_purpose purpose = {.is_server = input.size % 2};
    X509 *certificate = sk_X509_value(chain, 0);

    if (!certificate || sk_X509_num(trust.authorities) == 0)
        return;
    match_names(certificate, sk_X509_value(trust.authorities, 0));
    if (etcd_path_verify(&trust, certificate, chain, purpose, &path) == X509_V_OK)
        check(certificates_contain(trust.authorities, sk_X509_value(path, sk_X509_num(path) - 1)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct input input = {data, size};
    const char *directory = fuzz_directory();
    _cleanup_free_ char *authority = xasprintf("%s/ca.crt", directory);
    _cleanup_free_ char *certificate = xasprintf("%s/tls.crt", directory);
    _cleanup_free_ char *key = xasprintf("%s/tls.key", directory);
    _cleanup_free_ char *crl = xasprintf("%s/ca.crl", directory);
    _cleanup_(tls_credentials_freep) struct tls_credentials *credentials = NULL;
    struct tls_files files = {.certificate = certificate, .key = key, .authority = authority};
    struct failure failure = {0};

    verify_like_etcd(input);
    write_file(authority, 0, PEM_STRING_X509, input);
    write_file(certificate, 1, PEM_STRING_X509, input);
    write_file(key, 2, PEM_STRING_PKCS8INF, input);
    if (write_file(crl, 3, PEM_STRING_X509_CRL, input))
        files.crl = crl;
    if (tls_credentials_load(&credentials, &files, &failure) == 0 &&
        tls_validate(credentials, "nodeA", &failure) == TLS_VALID)
        check_connection(credentials);
    else
        check_message(failure.message);
    fuzz_trace("%s\n", failure.message);
    if (credentials) {
        check(tls_review_crls(credentials, credentials, check_message, NULL) == 0);
        tls_visit_expiries(credentials, check_expiry, NULL);
    }
    return 0;
}
