/* Parses and writes certificates, requests, keys and CRLs in PEM (RFC 7468). */
#include <ctype.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>

#include "base/check.h"
#include "base/file.h"
#include "tls/certificates/certificates.h"

int certificate_text_read(int fd, struct buffer *text) {
    int r;

    buffer_reserve(text, 16 * 1024); /* so that reallocation leaves no copy of a key behind */
    r = fd_read(fd, text, CERTIFICATE_FILE_MAX + 1);
    return text->size > CERTIFICATE_FILE_MAX ? -EFBIG : r;
}

int in_file(const char *path, int code, struct failure *failure) {
    struct failure cause;

    if (code == 0)
        return 0;
    cause = *failure;
    failure_set(failure, cause.code, "%.300s: %s", path, cause.message);
    return code;
}

static BIO *reader_of(struct bytes text) {
    BIO *reader = BIO_new_mem_buf(text.size > 0 ? (const void *)text.data : "", (int)text.size);

    check(reader);
    ERR_clear_error();
    return reader;
}

/* Refuses to supply a passphrase. Without this callback, OpenSSL would prompt on the terminal. */
static int no_passphrase(char *, int, int, void *data) {
    if (data)
        *(bool *)data = true;
    return -1;
}

static int count_lines(struct bytes text, const char *prefix) {
    size_t length = strlen(prefix);
    bool at_start = true;
    int count = 0;

    for (size_t i = 0; i + length <= text.size; i++) {
        count += at_start && memcmp(text.data + i, prefix, length) == 0;
        at_start = text.data[i] == '\n' || (at_start && isblank(text.data[i]));
    }
    return count;
}

/* Whether the last read failed only because the text has no further block. */
static bool is_at_end(void) {
    unsigned long error = ERR_peek_last_error();

    ERR_clear_error();
    return ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
}

/* Checks that no block is damaged, after `count` blocks were read. OpenSSL treats a block with a
 * damaged BEGIN line as a comment, so the END lines are counted as well. */
static int check_complete(struct bytes text, const char *last_line, int count, const char *what,
                          struct failure *failure) {
    if (!is_at_end())
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%s number %d is damaged.", what,
                           count + 1);
    if (count_lines(text, last_line) > count ||
        count_lines(text, "-----BEGIN") > count_lines(text, "-----END"))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A PEM block is damaged: its BEGIN line is incomplete or indented.");
    return 0;
}

int certificates_from_pem(struct bytes text, STACK_OF(X509) * *ret, struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *found = sk_X509_new_null();
    BIO *reader = reader_of(text);
    X509 *certificate;
    int r;

    check(found);
    while ((certificate = PEM_read_bio_X509(reader, NULL, no_passphrase, NULL)))
        check(sk_X509_push(found, certificate) > 0);
    BIO_free(reader);
    r = check_complete(text, "-----END CERTIFICATE-", sk_X509_num(found), "Certificate", failure);
    if (r == 0)
        *ret = TAKE(found);
    return r;
}

STACK_OF(X509) * certificates_from_damaged_pem(struct bytes text) {
    STACK_OF(X509) *found = sk_X509_new_null();
    BIO *reader = reader_of(text);

    check(found);
    /* Each attempt reads at least one line. */
    while (BIO_pending(reader) > 0) {
        X509 *certificate = PEM_read_bio_X509(reader, NULL, no_passphrase, NULL);

        check(!certificate || sk_X509_push(found, certificate) > 0);
    }
    BIO_free(reader);
    ERR_clear_error();
    return found;
}

int certificate_from_pem(struct bytes text, X509 **ret, struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *found = NULL;
    int r = certificates_from_pem(text, &found, failure);

    if (r != 0)
        return r;
    if (sk_X509_num(found) == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "There is no certificate in PEM format.");
    *ret = sk_X509_shift(found);
    return 0;
}

static void append_crl(STACK_OF(X509_CRL) * *list, X509_CRL *crl) {
    if (!*list)
        *list = sk_X509_CRL_new_null();
    check(*list && sk_X509_CRL_push(*list, crl) > 0);
}

int crls_from_pem(struct bytes text, STACK_OF(X509_CRL) * *list, struct failure *failure) {
    BIO *reader = reader_of(text);
    X509_CRL *crl;
    int count = 0;

    for (; (crl = PEM_read_bio_X509_CRL(reader, NULL, no_passphrase, NULL)); count++)
        append_crl(list, crl);
    BIO_free(reader);
    return check_complete(text, "-----END X509 CRL-", count, "CRL", failure);
}

/* Refuses an empty file, which is more likely a failed download than an intent to lift all
 * revocations. */
int crls_parse_file(struct bytes text, STACK_OF(X509_CRL) * *list, struct failure *failure) {
    const uint8_t *at = text.data;
    int count = 0, before, r;
    X509_CRL *crl;

    for (; text.size > 0 && (crl = d2i_X509_CRL(NULL, &at, (long)text.size)); count++) {
        append_crl(list, crl);
        text = (struct bytes){at, text.size - (size_t)(at - text.data)};
    }
    if (count > 0 && text.size == 0)
        return 0;
    before = sk_X509_CRL_num(*list);
    r = crls_from_pem(text, list, failure);
    if (r != 0)
        return r;
    if (sk_X509_CRL_num(*list) == before && count == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The file contains no CRL in PEM or DER format.");
    /* The PEM parser skips DER data as if it were a comment, so a DER CRL after a PEM one would be
     * lost. Detect DER by the tag of an object identifier, which each CRL contains. */
    if (sk_X509_CRL_num(*list) == before || memchr(text.data, V_ASN1_OBJECT, text.size))
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "The file has unreadable data next to a CRL. Use PEM for a file with several CRLs.");
    return 0;
}

int certificate_request_from_pem(struct bytes text, X509_REQ **ret, struct failure *failure) {
    BIO *reader = reader_of(text);
    X509_REQ *request = PEM_read_bio_X509_REQ(reader, NULL, no_passphrase, NULL);

    BIO_free(reader);
    if (!request && !is_at_end())
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "The request is damaged.");
    *ret = request;
    return 0;
}

int certificate_key_from_pem(struct bytes text, EVP_PKEY **ret, struct failure *failure) {
    BIO *reader = reader_of(text);
    bool encrypted = false;
    EVP_PKEY *key = PEM_read_bio_PrivateKey(reader, NULL, no_passphrase, &encrypted);

    BIO_free(reader);
    ERR_clear_error();
    if (!key)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT, "%s",
            encrypted ? "The key is encrypted. Remove its passphrase with \"openssl pkey\"."
                      : "The file contains no valid private key in PEM format.");
    *ret = key;
    return 0;
}

/* Appends the content of a memory BIO to the buffer, and frees the BIO. */
static void take_written(BIO *writer, struct buffer *buffer) {
    char *text;
    long size = BIO_get_mem_data(writer, &text);

    buffer_append(buffer, text, (size_t)size);
    BIO_free(writer);
}

void certificate_to_pem(X509 *certificate, struct buffer *buffer) {
    BIO *writer = BIO_new(BIO_s_mem());

    check(writer && PEM_write_bio_X509(writer, certificate));
    take_written(writer, buffer);
}

void certificate_request_to_pem(X509_REQ *request, struct buffer *buffer) {
    BIO *writer = BIO_new(BIO_s_mem());

    check(writer && PEM_write_bio_X509_REQ(writer, request));
    take_written(writer, buffer);
}

void certificate_key_to_pem(EVP_PKEY *key, struct buffer *buffer) {
    BIO *writer = BIO_new(BIO_s_secmem());

    check(writer && PEM_write_bio_PrivateKey(writer, key, NULL, NULL, 0, NULL, NULL));
    take_written(writer, buffer);
}

void crl_to_pem(X509_CRL *crl, struct buffer *buffer) {
    BIO *writer = BIO_new(BIO_s_mem());

    check(writer && PEM_write_bio_X509_CRL(writer, crl));
    take_written(writer, buffer);
}
