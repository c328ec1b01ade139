#include "library/secure.h"

#include <errno.h>
#include <libgen.h>
#include <openssl/evp.h>
#include <stdcountof.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>

#include "base/address.h"
#include "base/check.h"
#include "base/environment.h"
#include "base/limits.h"
#include "tls/contents.h"
#include "tls/expiry.h"
#include "tls/usable.h"
#include "tls/user.h"

enum {
    READ_SIZE = 64 * 1024,
    OUTPUT_KEPT_MAX = 1024 * 1024, /* a larger buffer is freed when it is empty */
};

/* ---- files ---- */

static char *copy(const char *path) {
    return path ? xstrdup(path) : NULL;
}

void secure_files_set(struct secure_files *files, const char *authority, const char *certificate,
                      const char *key) {
    secure_files_deinit(files);
    *files = (struct secure_files){.given = true,
                                   .authority = copy(authority),
                                   .certificate = copy(certificate),
                                   .key = copy(key)};
}

void secure_files_deinit(struct secure_files *files) {
    free(files->authority);
    free(files->certificate);
    free(files->key);
    tls_credentials_free(files->parsed);
}

char *secure_files_directory(const struct secure_files *files) {
    const struct tls_choice choice =
        files->choice ? *files->choice : tls_choice_of_environment(OWN_ENVIRONMENT);
    _cleanup_free_ char *authority = copy(files->given ? files->authority : choice.authority);

    if (!files->given && (choice.directory || !authority))
        return tls_directory_of_user(&choice);
    return authority ? xstrdup(dirname(authority)) : NULL;
}

static int load(struct tls_credentials **ret, const struct secure_files *files,
                struct failure *failure) {
    const struct tls_files given = {
        .certificate = files->certificate, .key = files->key, .authority = files->authority};

    *ret = NULL;
    if (!files->given)
        return tls_credentials_of_user(files->choice, ret, failure);
    return files->authority ? tls_credentials_load(ret, &given, failure) : 0;
}

/* Appends the file's mode and contents to `text`. Returns false if the file is unreadable, or
 * cannot be read twice, like a pipe. */
static bool describe_file(const char *path, struct buffer *text) {
    struct stat status = {0};

    if (path && stat(path, &status) < 0 && errno != ENOENT)
        return false;
    buffer_append(text, &status.st_mode, sizeof status.st_mode);
    return status.st_mode == 0 ||
           (S_ISREG(status.st_mode) && tls_read_file(path, false, text, NULL) == 0);
}

static bool describe_directory(const struct tls_choice *choice, struct buffer *text) {
    static const char *const names[] = {"ca.crt", "ca.crl", "tls.crt", "tls.key"};
    _cleanup_free_ char *directory = tls_directory_of_user(choice);

    for (size_t i = 0; directory && i < countof(names); i++) {
        _cleanup_free_ char *path = xasprintf("%s/%s", directory, names[i]);

        if (!describe_file(path, text))
            return false;
    }
    return directory != NULL;
}

/* Computes a digest of all files that load() reads. Returns false if it is not known which files
 * those are, as when the system's CAs are used. */
static bool digest_files(const struct secure_files *files, uint8_t *ret) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    bool is_known = files->given ? files->authority && describe_file(files->authority, &text) &&
                                       describe_file(files->certificate, &text) &&
                                       describe_file(files->key, &text)
                                 : describe_directory(files->choice, &text);

    return is_known && openssl_check_usable(NULL) == 0 &&
           EVP_Digest(text.data, text.size, ret, NULL, EVP_sha256(), NULL) == 1;
}

static bool has_certificate(const struct tls_credentials *credentials) {
    return credentials && tls_credentials_have_certificate(credentials);
}

/* Keeps the parsed credentials if their files are out of reach, as after setuid() or chroot(). */
static int load_if_changed(struct secure_files *files, struct failure *failure) {
    _cleanup_(tls_credentials_freep) struct tls_credentials *loaded = NULL;
    uint8_t digest[sizeof files->digest] = {0};
    int r;

    if (digest_files(files, digest) && files->parsed &&
        memcmp(digest, files->digest, sizeof digest) == 0)
        return 0;
    r = load(&loaded, files, failure);
    if (r != 0)
        return files->parsed && !tls_credentials_are_readable(files->parsed) ? 0 : r;
    /* A file that is out of reach can also look like a choice of no TLS, or of no certificate. */
    if ((files->parsed && !loaded) || (has_certificate(files->parsed) && !has_certificate(loaded)))
        return 0;
    tls_credentials_free(files->parsed);
    files->parsed = TAKE(loaded);
    memcpy(files->digest, digest, sizeof digest);
    return 0;
}

void secure_files_share(struct secure_files *files, const struct secure_files *model) {
    check(!files->parsed);
    files->parsed = tls_credentials_share(model->parsed);
    memcpy(files->digest, model->digest, sizeof files->digest);
}

bool secure_files_are_overdue(struct secure_files *files) {
    const time_t now = time(NULL);

    if (!files->parsed || !tls_certificate_is_overdue(files->parsed, now))
        return false;
    return load_if_changed(files, &(struct failure){0}) != 0 ||
           tls_certificate_is_overdue(files->parsed, now);
}

/* systemd copies the credentials of a unit only when it starts the unit. */
static bool are_credentials_of_unit(const struct secure_files *files) {
    const char *of_unit = tls_directory_of_unit(OWN_ENVIRONMENT);
    _cleanup_free_ char *directory = of_unit ? secure_files_directory(files) : NULL;

    return directory && strcmp(directory, of_unit) == 0;
}

int secure_begin(struct tls **ret, struct secure_files *files, const char *address, bool can_wait,
                 struct failure *failure) {
    char host[ADDRESS_MAX + 1];
    struct tls_options options = {.role = TLS_DIALS_HOST, .host = host, .can_wait = can_wait};
    struct tls *tls;
    unsigned port;
    int r = load_if_changed(files, failure);

    *ret = NULL;
    if (r != 0 || !files->parsed)
        return r;
    check(address_split(address, host, &port) == 0);
    options.rereads =
        !tls_certificate_is_overdue(files->parsed, time(NULL)) && !are_credentials_of_unit(files);
    tls = tls_new(files->parsed, &options);
    if (tls_has_failed(tls)) {
        r = failure_set(failure, ERROR_INVALID_ARGUMENT, "%s.", tls_reason(tls));
        tls_free(tls);
        return r;
    }
    *ret = tls;
    return 0;
}

/* ---- bytes ---- */

/* Sends pending encrypted output. Returns 0 or a negative errno. */
static int secure_flush(struct tls *tls, int fd) {
    struct buffer *output = tls_output(tls);
    size_t sent = 0;
    int r = 0;

    while (r == 0 && sent < output->size) {
        ssize_t n = send(fd, output->data + sent, output->size - sent, MSG_NOSIGNAL);

        if (n >= 0)
            sent += (size_t)n;
        else if (errno != EINTR)
            r = -errno;
    }
    buffer_consume(output, sent);
    if (output->size == 0 && output->capacity > OUTPUT_KEPT_MAX)
        buffer_deinit(output);
    return r;
}

ssize_t secure_write(struct tls *tls, int fd, const struct iovec *pieces, size_t count) {
    ssize_t size = 0;
    int r = secure_flush(tls, fd);

    if (r < 0)
        return r;
    for (size_t i = 0; i < count; i++) {
        if (!tls_is_open(tls))
            return -EPROTO;
        tls_seal(tls, pieces[i].iov_base, pieces[i].iov_len);
        size += (ssize_t)pieces[i].iov_len;
    }
    secure_flush(tls, fd); /* the next write sends what remains */
    return size;
}

ssize_t secure_read(struct tls *tls, int fd, struct buffer *ret) {
    uint8_t data[READ_SIZE];
    ssize_t n = recv(fd, data, sizeof data, 0);
    enum tls_result result;

    if (n <= 0)
        return n < 0 ? -errno : 0;
    result = tls_receive(tls, data, (size_t)n, ret);
    secure_flush(tls, fd); /* handshake messages, or an alert after a failure */
    return result == TLS_FAILED ? -EPROTO : n;
}
