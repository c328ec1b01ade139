#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "tls/private.h"

enum { CHAIN_BYTES_MAX = 32 * 1024 }; /* of the other side's certificates */

static void free_bio(BIO **bio) {
    BIO_free(*bio);
}

static void free_certificate(X509 **certificate) {
    X509_free(*certificate);
}

static void free_key(EVP_PKEY **key) {
    EVP_PKEY_free(*key);
}

/* OpenSSL's own words for what went wrong last: they hold nothing of a file. */
static const char *last_error(void) {
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    ERR_clear_error();
    return reason ? reason : "unknown error";
}

static int open_file(const char *path, bool secret, BIO **ret, struct failure *failure) {
    struct stat status;
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s can't be read: %s.", path,
                           strerror(errno));
    if (secret && fstat(fd, &status) == 0 && (status.st_mode & S_IROTH)) {
        close(fd);
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s holds a key that every user can read; allow only its owner and "
                           "its group to: chmod o= %.100s",
                           path, path);
    }
    *ret = BIO_new_fd(fd, BIO_CLOSE);
    check(*ret);
    return 0;
}

/* Without it OpenSSL asks for the passphrase on the terminal. */
static int no_passphrase(char *buffer, int size, int writing, void *data) {
    (void)buffer;
    (void)size;
    (void)writing;
    *(bool *)data = true;
    return -1;
}

/* ---- whom it trusts ---- */

static int load_authority(SSL_CTX *context, const char *path, struct failure *failure) {
    _cleanup_(free_bio) BIO *file = NULL;
    X509 *certificate;
    int r = open_file(path, false, &file, failure), count = 0;

    if (r != 0)
        return r;
    for (; (certificate = PEM_read_bio_X509(file, NULL, NULL, NULL)); count++) {
        bool is_authority = X509_check_ca(certificate) > 0;

        check(X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate) == 1);
        X509_free(certificate);
        if (!is_authority)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "%.300s holds a certificate that is not that of an authority.",
                               path);
    }
    ERR_clear_error(); /* of the end of the file */
    return count > 0 ? 0
                     : failure_set(failure, ERROR_INVALID_ARGUMENT,
                                   "%.300s holds no certificate in PEM.", path);
}

/* ---- what it shows ---- */

void tls_common_name(X509 *certificate, char ret[static TLS_NAME_MAX + 1]) {
    X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1), size;
    unsigned char *text = NULL;

    ret[0] = 0;
    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
        return;
    size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size > 0 && size <= TLS_NAME_MAX && !memchr(text, 0, (size_t)size)) {
        memcpy(ret, text, (size_t)size);
        ret[size] = 0;
    }
    OPENSSL_free(text);
    ERR_clear_error();
}

bool tls_is_of_node(X509 *certificate) {
    return (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) &&
           (X509_get_extended_key_usage(certificate) & XKU_SSL_SERVER);
}

static int64_t end_of(const X509 *certificate) {
    struct tm end = {0};

    check(ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1);
    return timegm(&end);
}

static int load_certificate(struct tls_credentials *credentials, const char *path,
                            struct failure *failure) {
    _cleanup_(free_bio) BIO *file = NULL;
    _cleanup_(free_certificate) X509 *own = NULL;
    X509 *next;
    int r = open_file(path, false, &file, failure);

    if (r != 0)
        return r;
    own = PEM_read_bio_X509(file, NULL, NULL, NULL);
    if (!own) {
        ERR_clear_error();
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s holds no certificate in PEM.",
                           path);
    }
    if (SSL_CTX_use_certificate(credentials->context, own) != 1)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s can't be used: %s.", path,
                           last_error());
    while ((next = PEM_read_bio_X509(file, NULL, NULL, NULL)))
        check(SSL_CTX_add0_chain_cert(credentials->context, next) == 1);
    ERR_clear_error();
    tls_common_name(own, credentials->name);
    credentials->end = end_of(own);
    credentials->of_node = tls_is_of_node(own);
    return 0;
}

static int load_key(SSL_CTX *context, const struct tls_files *files, struct failure *failure) {
    _cleanup_(free_bio) BIO *file = NULL;
    _cleanup_(free_key) EVP_PKEY *key = NULL;
    bool has_passphrase = false;
    int r = open_file(files->key, true, &file, failure);

    if (r != 0)
        return r;
    key = PEM_read_bio_PrivateKey(file, NULL, no_passphrase, &has_passphrase);
    if (!key) {
        ERR_clear_error();
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s holds %s.", files->key,
                           has_passphrase ? "a key with a passphrase, which nobody could type in"
                                          : "no private key in PEM");
    }
    if (X509_check_private_key(SSL_CTX_get0_certificate(context), key) == 1 &&
        SSL_CTX_use_PrivateKey(context, key) == 1)
        return 0;
    ERR_clear_error();
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "The key in %.200s does not belong to the certificate in %.200s.",
                       files->key, files->certificate);
}

/* ---- all of it ---- */

static SSL_CTX *new_context(void) {
    SSL_CTX *context = SSL_CTX_new(TLS_method());

    check(context);
    check(SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1);
    check(SSL_CTX_set_max_proto_version(context, 0) == 1);
    /* Every session has a handshake of its own, so that a certificate which is not trusted any more
     * is looked at. */
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    check(SSL_CTX_set_num_tickets(context, 0) == 1);
    /* An idle connection holds no buffers. */
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_max_cert_list(context, CHAIN_BYTES_MAX);
    return context;
}

int tls_credentials_load(struct tls_credentials **ret, const struct tls_files *files,
                         struct failure *failure) {
    struct tls_credentials *credentials = xcalloc(1, sizeof *credentials);
    int r;

    credentials->context = new_context();
    credentials->end = INT64_MAX;
    r = load_authority(credentials->context, files->authority, failure);
    if (r == 0 && files->certificate)
        r = load_certificate(credentials, files->certificate, failure);
    if (r == 0 && files->certificate)
        r = load_key(credentials->context, files, failure);
    if (r == 0)
        *ret = credentials;
    else
        tls_credentials_free(credentials);
    return r;
}

struct tls_credentials *tls_credentials_free(struct tls_credentials *credentials) {
    if (credentials)
        SSL_CTX_free(credentials->context);
    free(credentials);
    return NULL;
}

const char *tls_credentials_name(const struct tls_credentials *credentials) {
    return credentials->name;
}

bool tls_credentials_of_node(const struct tls_credentials *credentials) {
    return credentials->of_node;
}

int64_t tls_credentials_end(const struct tls_credentials *credentials) {
    return credentials->end;
}
