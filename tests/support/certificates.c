#include "certificates.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "base/memory.h"
#include "directories.h"

struct authority {
    EVP_PKEY *key;
    X509 *certificate;
};

static void add_extension(X509 *certificate, X509 *issuer, int kind, const char *value) {
    X509_EXTENSION *extension;
    X509V3_CTX context;

    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    assert_non_null(extension);
    assert_int_equal(X509_add_ext(certificate, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

static X509 *new_certificate(const struct wanted *wanted, EVP_PKEY *key) {
    static long number;
    X509 *certificate = X509_new();
    X509_NAME *subject = X509_NAME_new();
    bool any_time = wanted->begin == 0 && wanted->end == 0;

    assert_non_null(certificate);
    assert_int_equal(X509_set_version(certificate, X509_VERSION_3), 1);
    assert_int_equal(ASN1_INTEGER_set(X509_get_serialNumber(certificate), ++number), 1);
    X509_gmtime_adj(X509_getm_notBefore(certificate), any_time ? -3600 : wanted->begin);
    X509_gmtime_adj(X509_getm_notAfter(certificate), any_time ? 3600 : wanted->end);
    assert_int_equal(X509_set_pubkey(certificate, key), 1);
    assert_int_equal(X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                                                (const uint8_t *)wanted->name, -1, -1, 0),
                     1);
    assert_int_equal(X509_set_subject_name(certificate, subject), 1);
    X509_NAME_free(subject);
    return certificate;
}

struct authority *authority_new(const char *name) {
    struct authority *authority = xcalloc(1, sizeof *authority);

    authority->key = EVP_EC_gen("P-256");
    authority->certificate = new_certificate(&(struct wanted){.name = name}, authority->key);
    X509_set_issuer_name(authority->certificate, X509_get_subject_name(authority->certificate));
    add_extension(authority->certificate, authority->certificate, NID_basic_constraints,
                  "critical,CA:TRUE");
    assert_true(X509_sign(authority->certificate, authority->key, EVP_sha256()) > 0);
    return authority;
}

struct authority *authority_free(struct authority *authority) {
    X509_free(authority->certificate);
    EVP_PKEY_free(authority->key);
    free(authority);
    return NULL;
}

static FILE *create(const char *path, mode_t mode) {
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_int_equal(chmod(path, mode), 0);
    return file;
}

void authority_fingerprint(const struct authority *authority, uint8_t ret[static 32]) {
    assert_int_equal(X509_digest(authority->certificate, EVP_sha256(), ret, NULL), 1);
}

void authority_sign(const struct authority *authority, const char *directory,
                    const struct wanted *wanted) {
    struct tls_files files = files_of(directory);
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = new_certificate(wanted, key);
    FILE *file;

    X509_set_issuer_name(certificate, X509_get_subject_name(authority->certificate));
    add_extension(certificate, authority->certificate, NID_ext_key_usage, wanted->usage);
    if (wanted->alternatives)
        add_extension(certificate, authority->certificate, NID_subject_alt_name,
                      wanted->alternatives);
    assert_true(X509_sign(certificate, authority->key, EVP_sha256()) > 0);
    file = create(files.authority, 0644);
    assert_int_equal(PEM_write_X509(file, authority->certificate), 1);
    fclose(file);
    file = create(files.certificate, 0644);
    assert_int_equal(PEM_write_X509(file, certificate), 1);
    fclose(file);
    file = create(files.key, 0600);
    assert_int_equal(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL), 1);
    fclose(file);
    X509_free(certificate);
    EVP_PKEY_free(key);
    files_free(&files);
}

struct tls_credentials *authority_credentials(const struct authority *authority,
                                              const struct wanted *wanted) {
    char *directory = make_directory();
    struct tls_files files = files_of(directory);
    struct tls_credentials *credentials;
    struct failure failure;

    authority_sign(authority, directory, wanted);
    if (tls_credentials_load(&credentials, &files, &failure) != 0)
        fail_msg("%s", failure.message);
    files_free(&files);
    remove_directory(directory);
    return credentials;
}

struct tls_files files_of(const char *directory) {
    return (struct tls_files){.certificate = xasprintf("%s/tls.crt", directory),
                              .key = xasprintf("%s/tls.key", directory),
                              .authority = xasprintf("%s/ca.crt", directory)};
}

void files_free(struct tls_files *files) {
    union {
        const char *constant;
        char *pointer;
    } paths[] = {{files->certificate}, {files->key}, {files->authority}};

    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        free(paths[i].pointer);
}
