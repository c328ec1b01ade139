#include "tls/contents.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/shell.h"
#include "base/shortage.h"
#include "tls/private.h"
#include "tls/usable.h"

enum { SELF_SIGNED_DAYS = 3650 };

int tls_read_file(const char *path, bool secret, struct buffer *text, struct failure *failure) {
    /* A FIFO must not block the event loop. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    int r = fd < 0 ? -errno : certificate_text_read(fd, text);
    struct stat status;
    bool exposed = r == 0 && secret && fstat(fd, &status) == 0 && (status.st_mode & S_IROTH) &&
                   !file_is_mounted_secret(path);

    if (fd >= 0)
        close(fd);
    if (r == -EFBIG)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s is larger than %d MiB.", path,
                           CERTIFICATE_FILE_MAX >> 20);
    if (r < 0)
        return failure_set(failure, is_shortage(r) ? ERROR_UNAVAILABLE : ERROR_INVALID_ARGUMENT,
                           "Cannot read %.300s: %s.", path, strerror(-r));
    if (exposed) {
        _cleanup_free_ char *word = shell_word(path);

        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.200s holds a key that every user can read. Run: chmod o= %s", path,
                           word);
    }
    return 0;
}

/* `crls` may be NULL. */
static int read_certificates(const char *path, bool like_etcd, STACK_OF(X509) * *ret,
                             STACK_OF(X509_CRL) * *crls, struct failure *failure) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL; /* may include the key */
    int r = tls_read_file(path, false, &text, failure);

    if (r != 0)
        return r;
    if (like_etcd)
        *ret = certificates_from_damaged_pem(buffer_bytes(&text));
    else
        r = certificates_from_pem(buffer_bytes(&text), ret, failure);
    if (r == 0 && sk_X509_num(*ret) == 0)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "The file contains no certificate in PEM format.");
    if (r == 0 && crls && !like_etcd)
        r = crls_from_pem(buffer_bytes(&text), crls, failure);
    return in_file(path, r, failure);
}

static int read_key(const char *path, bool secret, EVP_PKEY **ret, struct failure *failure) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = tls_read_file(path, secret, &text, failure);

    if (r != 0)
        return r;
    return in_file(path, certificate_key_from_pem(buffer_bytes(&text), ret, failure), failure);
}

static int read_crls(const char *path, STACK_OF(X509_CRL) * *crls, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = tls_read_file(path, false, &text, failure);

    if (r != 0)
        return r;
    return in_file(path, crls_parse_file(buffer_bytes(&text), crls, failure), failure);
}

static int read_found_crls(const char *path, STACK_OF(X509_CRL) * *crls, struct failure *failure) {
    struct failure own;
    struct stat ignored;

    /* A dangling symbolic link remains an error. */
    if (read_crls(path, crls, &own) == 0 || (lstat(path, &ignored) < 0 && errno == ENOENT))
        return 0;
    return failure_set(failure, own.code, "%s", own.message);
}

/* Generates a temporary CA, and a certificate from it. The CA's key is discarded, so the CA can
 * sign nothing else. */
static int generate(struct tls_contents *contents, struct failure *failure) {
    char name[] = "raftkv", authority_name[] = "raftkv CA", addresses[] = "localhost";
    const struct subject of_authority = {CERTIFICATE_AUTHORITY, authority_name, NULL};
    const struct subject of_node = {CERTIFICATE_NODE, name, addresses};
    _cleanup_(authority_deinit) struct authority authority = {0};
    X509 *certificate = NULL;

    if (certificate_key_new(&authority.key, failure) != 0 ||
        certificate_new(&of_authority, authority.key, NULL, SELF_SIGNED_DAYS,
                        &authority.certificate, failure) != 0 ||
        certificate_key_new(&contents->key, failure) != 0 ||
        certificate_new(&of_node, contents->key, &authority, SELF_SIGNED_DAYS, &certificate,
                        failure) != 0)
        return ERROR_INVALID_ARGUMENT;
    contents->chain = sk_X509_new_null();
    check(contents->chain && sk_X509_push(contents->chain, certificate) > 0);
    return 0;
}

static int keep_certificate(struct tls_contents *contents, const struct tls_credentials *from) {
    contents->chain = X509_chain_up_ref(from->chain);
    contents->key = SSL_CTX_get0_privatekey(from->context);
    check(contents->chain && EVP_PKEY_up_ref(contents->key) == 1);
    return 0;
}

static void add_authorities(STACK_OF(X509) * authorities, const char *path) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificates_free) STACK_OF(X509) *found = NULL;

    if (tls_read_file(path, false, &text, NULL) != 0)
        return;
    found = certificates_from_damaged_pem(buffer_bytes(&text));
    check(X509_add_certs(authorities, found, X509_ADD_FLAG_UP_REF) == 1);
}

/* Adds the system's trusted CAs. A system may have none, which is no error. */
static void add_system_authorities(STACK_OF(X509) * authorities) {
    _cleanup_free_ char *directories = xstrdup(environment_value("SSL_CERT_DIR") ?: "");

    add_authorities(authorities,
                    environment_value("SSL_CERT_FILE") ?: X509_get_default_cert_file());
    for (char *rest = directories, *directory; (directory = strsep(&rest, ":"));) {
        _cleanup_free_ char *pattern = xasprintf("%s/*", directory);
        glob_t files;

        if (!directory[0] || glob(pattern, 0, NULL, &files) != 0)
            continue;
        for (size_t i = 0; i < files.gl_pathc; i++)
            add_authorities(authorities, files.gl_pathv[i]);
        globfree(&files);
    }
}

static int read_authorities(const struct tls_files *files, struct trust *trust,
                            struct failure *failure) {
    if (!files->policy || (files->authority && !files->previous))
        return read_certificates(files->authority, files->policy, &trust->authorities, &trust->crls,
                                 failure);
    trust->authorities = files->previous ? X509_chain_up_ref(files->previous->trust.authorities)
                                         : sk_X509_new_null();
    if (!files->previous && files->policy->verifies)
        add_system_authorities(trust->authorities);
    return 0;
}

/* A rotation removes a CA before its CRLs. The CRLs are therefore read first, so that the result
 * never has a CA without its CRLs. */
static int read_trust(const struct tls_files *files, struct trust *trust, struct failure *failure) {
    int r = files->crl ? read_crls(files->crl, &trust->crls, failure) : 0;

    for (size_t i = 0; r == 0 && i < TLS_FOUND_CRLS_MAX; i++)
        if (files->found_crls[i])
            r = read_found_crls(files->found_crls[i], &trust->crls, failure);
    return r != 0 ? r : read_authorities(files, trust, failure);
}

int tls_contents_read(struct tls_contents *contents, const struct tls_files *files,
                      struct failure *failure) {
    int r = openssl_check_usable(failure) ?: read_trust(files, &contents->trust, failure);

    if (r == 0 && files->policy && files->policy->self_signed)
        return files->previous ? keep_certificate(contents, files->previous)
                               : generate(contents, failure);
    if (r != 0 || !files->certificate)
        return r;
    r = read_certificates(files->certificate, files->policy, &contents->chain, NULL, failure);
    if (r != 0)
        return r;
    return read_key(files->key, !files->policy || files->policy->needs_private_key, &contents->key,
                    failure);
}

void tls_contents_deinit(struct tls_contents *contents) {
    certificates_free(&contents->chain);
    certificate_key_free(&contents->key);
    trust_deinit(&contents->trust);
}
