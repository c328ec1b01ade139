/* request and sign: get a certificate for a key that never leaves its machine. */
#include <string.h>

#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/certificates/signing.h"

/* Creates a certificate request. An existing key is reused, so the request renews that key's
 * certificate. */
int certificate_request(struct certificate_task *task) {
    _cleanup_(subject_deinit) struct subject identity = {0};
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
        r = certificate_task_directory(task, &identity, &directory);
    if (r != 0)
        return r;
    r = certificate_key_load(directory, &key, &task->failure);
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
    fwrite(text.data, 1, text.size, task->invocation->output.file);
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

/* Signs a certificate request. Prints the new certificate, the CA's certificate and the CA's CRL in
 * PEM format. A summary of the new certificate goes to standard error. */
int certificate_sign(struct certificate_task *task) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct output summary_output = task->invocation->output;
    int r = read_request(task->count > 0 ? task->words[0] : "-", &request, &task->failure);

    if (r != 0)
        return r;
    certificate_summarize_request(request, &summary);
    r = subject_check(&summary.identity, &task->failure);
    if (r == 0)
        r = sign_after_revocations(
            &issuer, authority_directory(task->arguments), &summary.identity,
            X509_REQ_get0_pubkey(request),
            (struct terms){.lifetime = certificate_lifetime(task->arguments)}, &certificate,
            &task->failure);
    if (r != 0)
        return r;
    certificate_to_pem(certificate, &text);
    certificate_to_pem(issuer.authority.certificate, &text);
    if (issuer_crl(&issuer))
        crl_to_pem(issuer_crl(&issuer), &text);
    fwrite(text.data, 1, text.size, task->invocation->output.file);
    summary_output.file = stderr;
    summary_output.color = false;
    certificate_show(&summary_output, NULL, certificate);
    return 0;
}
