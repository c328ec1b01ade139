#include "tls/certificates/spare.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <time.h>

#include "base/cleanup.h"
#include "tls/certificates/files.h"

static bool is_current(const X509 *certificate) {
    return wall_span_has(certificate_validity(certificate), time(NULL));
}

X509 *spare_load(const char *path, X509 *own) {
    _cleanup_free_ char *spare_path = xasprintf("%s" SPARE_SUFFIX, path);
    _cleanup_close_ int fd = open(spare_path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_free) X509 *spare = NULL;
    struct failure ignored;
    bool belongs;

    if (fd < 0 || certificate_text_read(fd, &text) < 0 ||
        certificate_from_pem(buffer_bytes(&text), &spare, &ignored) != 0)
        return NULL;
    belongs = X509_PUBKEY_eq(X509_get_X509_PUBKEY(spare), X509_get_X509_PUBKEY(own)) == 1 &&
              X509_subject_name_cmp(spare, own) == 0 && X509_issuer_name_cmp(spare, own) == 0;
    ERR_clear_error();
    return belongs ? TAKE(spare) : NULL;
}

X509 *spare_choose(X509 *own, X509 *spare) {
    return spare && !is_current(own) && is_current(spare) ? spare : own;
}

static int save(const char *directory, enum certificate_file file, X509 *certificate,
                struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    certificate_to_pem(certificate, &text);
    return certificate_file_write(directory, file, CERTIFICATE_USER, &text, true, failure);
}

int spare_save_renewal(const char *directory, X509 *own, X509 *renewed, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_CERTIFICATE);
    _cleanup_(certificate_free) X509 *spare = spare_load(path, own);
    int64_t now = time(NULL);
    /* A certificate that is not due yet may have been issued under the same wrong clock. */
    bool keeps_spare = spare && is_current(spare) && certificate_renewal_due(own, now) > now;
    int r = keeps_spare ? 0 : save(directory, FILE_SPARE, own, failure);

    return r != 0 ? r : save(directory, FILE_CERTIFICATE, renewed, failure);
}
