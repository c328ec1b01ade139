/* A key that never leaves its machine: a request is made there, signed elsewhere, and installed. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "client/certificates/certificate.h"

static int load_key(const char *directory, EVP_PKEY **ret, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_KEY);
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    if (access(path, F_OK) < 0 && errno == ENOENT)
        return failure_set(failure, ERROR_NOT_FOUND,
                           "There is no %s; \"raftkvctl certificate request\" makes it.", path);
    r = certificate_file_read(path, &text, failure);
    if (r != 0)
        return r;
    r = certificate_key_from_pem((struct bytes){text.data, text.size}, ret, failure);
    if (r == 0 && !*ret)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT, "It holds no key.");
    return r != 0 ? in_file(path, r, failure) : 0;
}

/* A key that is there is kept: a request for it is how its certificate is renewed. */
int certificate_request(struct certificate_task *task) {
    _cleanup_(identity_deinit) struct identity identity = {0};
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *directory = NULL;
    bool for_node = strcmp(task->words[0], "node") == 0;
    int r;

    if (!for_node && strcmp(task->words[0], "user") != 0)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "A request is for a node or a user: \"request node NAME\" or \"request "
                           "user NAME\".");
    r = certificate_identity(task, for_node ? CERTIFICATE_NODE : CERTIFICATE_USER, task->words[1],
                             &identity);
    if (r == 0)
        r = certificate_directory(task->arguments, &identity, &directory, &task->failure);
    if (r != 0)
        return r;
    r = load_key(directory, &key, &task->failure);
    if (r == ERROR_NOT_FOUND) {
        r = certificate_key_new(&key, &task->failure);
        if (r == 0)
            r = certificate_key_save(task, directory, FILE_KEY, identity.kind, key);
    }
    if (r == 0)
        r = certificate_request_new(&identity, key, &request, &task->failure);
    if (r != 0)
        return r;
    certificate_request_to_pem(request, &text);
    fwrite(text.data, 1, text.size, task->session->output.file);
    return 0;
}

static int read_request(const char *path, X509_REQ **ret, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificate_file_read(path, &text, failure);

    if (r != 0)
        return r;
    r = certificate_request_from_pem((struct bytes){text.data, text.size}, ret, failure);
    if (r == 0 && !*ret)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT, "There is no request to sign.");
    return r != 0 ? r : certificate_request_check(*ret, failure);
}

/* Prints the certificate and the authority behind it; what was signed goes to standard error. */
int certificate_sign(struct certificate_task *task) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct output summary_output = task->session->output;
    int r = read_request(task->count > 0 ? task->words[0] : "-", &request, &task->failure);

    if (r != 0)
        return r;
    certificate_summarize_request(request, &summary);
    r = identity_check(&summary.identity, &task->failure);
    if (r == 0)
        r = authority_load(authority_directory(task->arguments), &authority, &task->failure);
    if (r == 0)
        r = certificate_new(&summary.identity, X509_REQ_get0_pubkey(request), &authority,
                            certificate_days(task->arguments), &certificate, &task->failure);
    if (r != 0)
        return r;
    certificate_to_pem(certificate, &text);
    certificate_to_pem(authority.certificate, &text);
    fwrite(text.data, 1, text.size, task->session->output.file);
    summary_output.file = task->session->errors;
    summary_output.color = false;
    certificate_show(&summary_output, task->session->errors, NULL, certificate);
    return 0;
}

/* ---- install ---- */

/* What a file with a certificate consists of. */
struct delivery {
    X509 *certificate;
    STACK_OF(X509) * between;     /* what leads from it to the authority */
    STACK_OF(X509) * authorities; /* those that signed themselves */
};

static void delivery_deinit(struct delivery *delivery) {
    X509_free(delivery->certificate);
    sk_X509_pop_free(delivery->between, X509_free);
    sk_X509_pop_free(delivery->authorities, X509_free);
}

static int read_delivery(const char *path, struct delivery *ret, struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *all = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificate_file_read(path, &text, failure);
    X509 *certificate;

    if (r != 0)
        return r;
    r = certificates_from_pem((struct bytes){text.data, text.size}, &all, failure);
    if (r != 0)
        return r;
    ret->certificate = sk_X509_shift(all);
    if (!ret->certificate)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "There is no certificate to install.");
    ret->between = sk_X509_new_null();
    ret->authorities = sk_X509_new_null();
    while ((certificate = sk_X509_shift(all)))
        check(sk_X509_push(X509_self_signed(certificate, 0) == 1 ? ret->authorities : ret->between,
                           certificate) > 0);
    return 0;
}

/* Whether the key there is that of the certificate, and others will trust it as its owner does. */
static int check_delivery(const struct delivery *delivery, const char *directory,
                          struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *trusted = NULL;
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = load_key(directory, &key, failure);

    if (r != 0)
        return r;
    if (X509_check_private_key(delivery->certificate, key) != 1)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The certificate is for another key than the one in %s.", directory);
    r = certificates_load(path, &trusted, &text, failure);
    if (r != 0)
        return r;
    check(X509_add_certs(trusted, delivery->authorities, X509_ADD_FLAG_UP_REF));
    return certificate_verify(delivery->certificate, delivery->between, trusted, failure);
}

int certificate_install(struct certificate_task *task) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(delivery_deinit) struct delivery delivery = {0};
    _cleanup_free_ char *directory = NULL;
    const struct arguments *arguments = task->arguments;
    int r = read_delivery(task->count > 0 ? task->words[0] : "-", &delivery, &task->failure);

    if (r != 0)
        return r;
    certificate_summarize(delivery.certificate, &summary);
    free(TAKE(summary.identity.addresses)); /* another authority may allow others than this one */
    r = identity_check(&summary.identity, &task->failure);
    if (r == 0)
        r = certificate_directory(arguments, &summary.identity, &directory, &task->failure);
    if (r == 0 && !arguments->force)
        r = certificate_file_refuse(directory, FILE_CERTIFICATE, &task->failure);
    if (r == 0)
        r = check_delivery(&delivery, directory, &task->failure);
    if (r != 0)
        return r;
    return certificate_save(task, directory, delivery.certificate, delivery.between,
                            delivery.authorities, arguments->force);
}
