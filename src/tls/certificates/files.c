#include "tls/certificates/files.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "tls/certificates/crl.h"

static int say_errno(const char *path, int error, struct failure *failure) {
    failure_set(failure, ERROR_INTERNAL, "%s: %s", path, strerror(error));
    return -error;
}

char *certificate_path(const char *directory, enum certificate_file file) {
    static const char *const names[] = {
        [FILE_AUTHORITIES] = "ca.crt",
        [FILE_CERTIFICATE] = "tls.crt",
        [FILE_KEY] = "tls.key",
        [FILE_AUTHORITY_KEY] = "ca.key",
        [FILE_CRLS] = "ca.crl",
        [FILE_ISSUED] = "issued.crt",
        [FILE_REPLACED] = "replaced.crt",
        [FILE_ROTATION] = "rotation",
        [FILE_SPARE] = ("tls.crt" SPARE_SUFFIX),
    };

    return xasprintf("%s/%s", directory, names[file]);
}

/* ---- reading ---- */

int certificate_file_read(const char *path, struct buffer *ret, struct failure *failure) {
    bool is_standard = strcmp(path, "-") == 0;
    const char *name = is_standard ? "standard input" : path;
    int fd = is_standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC), r;

    if (fd < 0)
        return say_errno(path, errno, failure);
    r = certificate_text_read(fd, ret);
    if (!is_standard)
        close(fd);
    if (r == -EFBIG) {
        failure_set(failure, ERROR_INTERNAL, "%s is larger than %d MiB.", name,
                    CERTIFICATE_FILE_MAX >> 20);
        return r;
    }
    return r < 0 ? say_errno(name, -r, failure) : 0;
}

int certificates_load(const char *path, STACK_OF(X509) * *ret, struct buffer *ret_text,
                      struct failure *failure) {
    int r;

    if (access(path, F_OK) == 0) {
        r = certificate_file_read(path, ret_text, failure);
        if (r != 0)
            return r;
    }
    r = certificates_from_pem((struct bytes){ret_text->data, ret_text->size}, ret, failure);
    return in_file(path, r, failure);
}

int certificate_load(const char *directory, X509 **ret, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_CERTIFICATE);
    _cleanup_(certificates_free) STACK_OF(X509) *certificates = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificates_load(path, &certificates, &text, failure);

    if (r != 0)
        return r;
    *ret = sk_X509_shift(certificates);
    return *ret ? 0 : failure_set(failure, ERROR_NOT_FOUND, "There is no certificate in %s.", path);
}

int certificate_key_load(const char *directory, EVP_PKEY **ret, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_KEY);
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    if (access(path, F_OK) < 0 && errno == ENOENT)
        return failure_set(failure, ERROR_NOT_FOUND,
                           "%s does not exist. Create it with \"raftkvctl certificate request\".",
                           path);
    r = certificate_file_read(path, &text, failure);
    if (r != 0)
        return r;
    return in_file(path, certificate_key_from_pem(buffer_bytes(&text), ret, failure), failure);
}

int crls_load(const char *directory, STACK_OF(X509_CRL) * *list, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_CRLS);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificate_file_read(path, &text, NULL);

    if (r < 0)
        return r == -ENOENT ? 0 : say_errno(path, -r, failure);
    return in_file(path, crls_parse_file(buffer_bytes(&text), list, failure), failure);
}

int authority_read(const char *directory, struct authority *ret, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_free_ char *key_path = certificate_path(directory, FILE_AUTHORITY_KEY);
    _cleanup_(secret_buffer_deinit) struct buffer secret = BUFFER_NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificates_free) STACK_OF(X509) *certificates = NULL;
    _cleanup_(authority_deinit) struct authority authority = {0};
    int r;

    if (access(key_path, F_OK) < 0 && errno == ENOENT)
        return failure_set(
            failure, ERROR_NOT_FOUND,
            "There is no CA in %s. Create one with \"raftkvctl certificate authority\".",
            directory);
    r = certificate_file_read(key_path, &secret, failure);
    if (r != 0)
        return r;
    r = certificate_key_from_pem((struct bytes){secret.data, secret.size}, &authority.key, failure);
    if (r != 0)
        return in_file(key_path, r, failure);
    r = certificates_load(path, &certificates, &text, failure);
    if (r != 0)
        return r;
    authority.certificate = sk_X509_shift(certificates);
    if (!authority.certificate)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%s contains no certificate.", path);
    *ret =
        (struct authority){.key = TAKE(authority.key), .certificate = TAKE(authority.certificate)};
    return 0;
}

int authority_load(const char *directory, struct authority *ret, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(authority_deinit) struct authority authority = {0};
    int r = authority_read(directory, &authority, failure)
                ?: in_file(path, authority_check(&authority, failure), failure);

    if (r != 0)
        return r;
    *ret = authority;
    authority = (struct authority){0};
    return 0;
}

/* ---- writing ---- */

/* chmod() restores the bits that the umask removes. */
static int make_one_directory(const char *path, mode_t mode) {
    if (mkdir(path, mode) < 0)
        return errno == EEXIST ? 0 : -errno;
    return chmod(path, mode) < 0 ? -errno : 0;
}

/* If root creates ~/.config in a user's home, the directory must belong to that user, whose other
 * programs need it. The user could replace the path meanwhile, so no symbolic link is followed. */
static int make_parent_for_user(const char *path) {
    _cleanup_close_ int fd = -1;
    struct stat above;

    if (mkdir(path, 0700) < 0)
        return errno == EEXIST ? 0 : -errno;
    fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fchmod(fd, 0700) < 0 || fstatat(fd, "..", &above, 0) < 0)
        return -errno;
    if (geteuid() != 0 || above.st_uid == 0)
        return 0;
    /* In a container or on NFS, even root may lack the permission to change the owner. */
    if (fchown(fd, above.st_uid, above.st_gid) < 0 && errno != EPERM && errno != EINVAL)
        return -errno;
    return 0;
}

/* Creates the directory and its parents. A node's directory is readable by all, since the key has
 * its own mode. The directories of CAs and users are private. */
static int make_directory(const char *path, enum certificate_kind kind) {
    _cleanup_free_ char *part = xstrdup(path);
    int r = 0;

    for (char *end = part + 1; *part && *end && r == 0; end++) {
        if (*end != '/')
            continue;
        *end = 0;
        r = kind == CERTIFICATE_USER ? make_parent_for_user(part) : make_one_directory(part, 0755);
        *end = '/';
    }
    return r < 0 ? r : make_one_directory(path, kind == CERTIFICATE_NODE ? 0755 : 0700);
}

int certificate_directory_create(const char *directory, enum certificate_kind kind,
                                 struct failure *failure) {
    int r = make_directory(directory, kind);

    return r < 0 ? say_errno(directory, -r, failure) : 0;
}

static int say_exists(const char *path, struct failure *failure) {
    return failure_set(failure, ERROR_ALREADY_EXISTS, "%s already exists; --force replaces it.",
                       path);
}

int certificate_file_refuse(const char *directory, enum certificate_file file,
                            struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, file);
    struct stat ignored;

    return lstat(path, &ignored) == 0 ? say_exists(path, failure) : 0;
}

static int save(const char *path, const struct buffer *text, const struct file_options *options,
                struct failure *failure) {
    int r = file_save(path, buffer_bytes(text), options);

    if (r == -EEXIST)
        return say_exists(path, failure);
    return r < 0 ? say_errno(path, -r, failure) : 0;
}

/* A node's key belongs to root and the daemon's group, so that the daemon can read it but not
 * change it. */
int certificate_file_write(const char *directory, enum certificate_file file,
                           enum certificate_kind kind, const struct buffer *text, bool replace,
                           struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, file);
    bool is_secret = file == FILE_KEY || file == FILE_AUTHORITY_KEY || file == FILE_ROTATION;
    const struct group *group =
        is_secret && kind == CERTIFICATE_NODE && geteuid() == 0 ? getgrnam(DAEMON_GROUP) : NULL;
    mode_t mode = !is_secret ? 0644 : group ? 0640 : 0600;
    const struct file_options options = {.mode = mode, .group = group, .exclusive = !replace};
    int r = certificate_directory_create(directory, kind, failure);

    return r != 0 ? r : save(path, text, &options, failure);
}

int file_replace(const char *directory, const char *name, mode_t mode, const struct buffer *text,
                 struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);

    return save(path, text, &(struct file_options){.mode = mode}, failure);
}

/* Keeps the existing contents, including comments. */
int authorities_add(const char *directory, enum certificate_kind kind, STACK_OF(X509) * authorities,
                    struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *known = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificates_load(path, &known, &text, failure);
    size_t before = text.size;

    if (r != 0)
        return r;
    if (text.size > 0 && text.data[text.size - 1] != '\n')
        buffer_append(&text, "\n", 1);
    for (int i = 0; i < sk_X509_num(authorities); i++)
        if (!certificates_contain(known, sk_X509_value(authorities, i)))
            certificate_to_pem(sk_X509_value(authorities, i), &text);
    if (text.size <= before + 1)
        return 0;
    return certificate_file_write(directory, FILE_AUTHORITIES, kind, &text, true, failure);
}

int authorities_add_one(const char *directory, enum certificate_kind kind, X509 *authority,
                        struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *list = sk_X509_new_null();

    check(X509_add_cert(list, authority, X509_ADD_FLAG_UP_REF));
    return authorities_add(directory, kind, list, failure);
}

int crls_add(const char *directory, enum certificate_kind kind, STACK_OF(X509_CRL) * crls,
             struct failure *failure) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *known = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = crls_load(directory, &known, failure);

    if (r != 0 || sk_X509_CRL_num(crls) <= 0)
        return r;
    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        crls_merge(&known, sk_X509_CRL_value(crls, i));
    for (int i = 0; i < sk_X509_CRL_num(known); i++)
        crl_to_pem(sk_X509_CRL_value(known, i), &text);
    return certificate_file_write(directory, FILE_CRLS, kind, &text, true, failure);
}

/* Appends all CRLs to `text`, except those that `authority` has signed. `authority` may be NULL.
 * Returns whether any CRL was left out. */
static bool append_other_crls(STACK_OF(X509_CRL) * crls, X509 *authority, struct buffer *text) {
    bool found = false;

    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        if (authority && crl_is_signed_by(sk_X509_CRL_value(crls, i), authority))
            found = true;
        else
            crl_to_pem(sk_X509_CRL_value(crls, i), text);
    return found;
}

static int crls_remove(const char *directory, enum certificate_kind kind, X509 *authority,
                       struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_CRLS);
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = crls_load(directory, &crls, failure);

    if (r != 0 || !append_other_crls(crls, authority, &text))
        return r;
    if (text.size > 0)
        return certificate_file_write(directory, FILE_CRLS, kind, &text, true, failure);
    return unlink(path) < 0 ? say_errno(path, errno, failure) : 0;
}

/* Removes all certificates of this CA from ca.crt. If `keep` is set, the certificate `authority`
 * takes their place. */
static int rewrite_authorities(const char *directory, enum certificate_kind kind, X509 *authority,
                               bool keep, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(buffer_deinit) struct buffer before = BUFFER_NULL, text = BUFFER_NULL;
    _cleanup_(certificates_free) STACK_OF(X509) *known = NULL;
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    bool found = false;
    int r = certificates_load(path, &known, &before, failure)
                ?: crls_from_pem(buffer_bytes(&before), &crls, failure);

    if (r != 0)
        return r;
    for (int i = 0; i < sk_X509_num(known); i++)
        if (authority_is_same(sk_X509_value(known, i), authority))
            found = true;
        else
            certificate_to_pem(sk_X509_value(known, i), &text);
    if (keep)
        certificate_to_pem(authority, &text);
    append_other_crls(crls, keep ? NULL : authority, &text);
    return found ? certificate_file_write(directory, FILE_AUTHORITIES, kind, &text, true, failure)
                 : 0;
}

int authorities_remove(const char *directory, enum certificate_kind kind, X509 *authority,
                       struct failure *failure) {
    return rewrite_authorities(directory, kind, authority, false, failure)
               ?: crls_remove(directory, kind, authority, failure);
}

int authorities_update(const char *directory, enum certificate_kind kind, X509 *authority,
                       struct failure *failure) {
    return rewrite_authorities(directory, kind, authority, true, failure);
}

/* ---- a CA that nodes sign with ---- */

bool authority_is_shared(const char *directory) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITY_KEY);
    struct stat status;

    return stat(path, &status) == 0 && (status.st_mode & S_IRGRP);
}

/* If the daemon's group is not available, the node runs as the directory's owner, so the directory
 * stays private. */
int authority_share(const char *directory, struct failure *failure) {
    _cleanup_free_ char *key = certificate_path(directory, FILE_AUTHORITY_KEY);
    const struct group *group = geteuid() == 0 ? getgrnam(DAEMON_GROUP) : NULL;

    if ((group && chown(directory, 0, group->gr_gid) < 0) ||
        chmod(directory, group ? 0750 : 0700) < 0)
        return say_errno(directory, errno, failure);
    if ((group && chown(key, 0, group->gr_gid) < 0) || chmod(key, 0640) < 0)
        return say_errno(key, errno, failure);
    return 0;
}

static int parse_authority(struct bytes certificate, struct bytes key, struct authority *authority,
                           struct failure *failure) {
    int r = certificate_from_pem(certificate, &authority->certificate, failure);

    if (r == 0)
        r = certificate_key_from_pem(key, &authority->key, failure);
    return r != 0 ? r : authority_check(authority, failure);
}

static int refuse_other_authority(const char *directory, X509 *wanted, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *known = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificates_load(path, &known, &text, failure);

    if (r != 0)
        return r;
    if (sk_X509_num(known) > 0 ? X509_cmp(sk_X509_value(known, 0), wanted) == 0
                               : certificate_file_refuse(directory, FILE_AUTHORITY_KEY, NULL) == 0)
        return 0;
    return failure_set(failure, ERROR_ALREADY_EXISTS,
                       "%s holds another CA. Move it away, and try again.", directory);
}

/* The certificate is written first, so that a repeated attempt recognizes the directory. */
int authority_install(const char *directory, struct bytes certificate, struct bytes crl,
                      struct bytes key, struct failure *failure) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    _cleanup_(secret_buffer_deinit) struct buffer secret = BUFFER_NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    const enum certificate_kind kind = CERTIFICATE_AUTHORITY;
    int r = parse_authority(certificate, key, &authority, failure);

    if (r == 0)
        r = crls_from_pem(crl, &crls, failure);
    if (r == 0)
        r = refuse_other_authority(directory, authority.certificate, failure);
    if (r != 0)
        return r;
    certificate_to_pem(authority.certificate, &text);
    certificate_key_to_pem(authority.key, &secret);
    r = certificate_file_write(directory, FILE_AUTHORITIES, kind, &text, true, failure);
    if (r == 0)
        r = crls_add(directory, kind, crls, failure);
    if (r == 0)
        r = certificate_file_write(directory, FILE_AUTHORITY_KEY, kind, &secret, true, failure);
    return r != 0 ? r : authority_share(directory, failure);
}
