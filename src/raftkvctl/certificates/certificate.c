/* certificate: creates, renews and shows the certificates that authenticate nodes and users. */
#include "raftkvctl/certificates/certificate.h"

#include <errno.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#include "config/setup_options.h"
#include "raftkvctl/certificates/renewal.h"
#include "raftkvctl/certificates/signing.h"
#include "raftkvctl/core/option_rules.h"
#include "raftkvctl/routing/own_target.h"
#include "tls/certificates/signer.h"

int64_t certificate_lifetime(const struct arguments *arguments) {
    return arguments->days > 0 ? (int64_t)arguments->days * CERTIFICATE_DAY
                               : CERTIFICATE_LIFETIME_DEFAULT;
}

int certificate_task_directory(struct certificate_task *task, const struct subject *identity,
                               char **ret) {
    const struct tls_choice *tls = &task->invocation->route->login.tls;
    bool names_files = task->arguments->cacert || task->arguments->cert;

    if (task->arguments->directory || identity->kind != CERTIFICATE_USER || names_files)
        return certificate_directory(task->arguments, identity, ret, &task->failure);
    return certificate_directory_of_user(tls->directory, ret, &task->failure);
}

int certificate_identity(struct certificate_task *task, enum certificate_kind kind,
                         const char *name, struct subject *ret) {
    const char *addresses = task->arguments->addresses;

    *ret = (struct subject){
        .kind = kind, .name = xstrdup(name), .addresses = addresses ? xstrdup(addresses) : NULL};
    return subject_check(ret, &task->failure);
}

int certificate_key_save(struct certificate_task *task, const char *directory,
                         enum certificate_file file, enum certificate_kind kind, EVP_PKEY *key) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;

    certificate_key_to_pem(key, &text);
    return certificate_file_write(directory, file, kind, &text, task->arguments->force,
                                  &task->failure);
}

static int save_trust(struct certificate_task *task, const char *directory,
                      enum certificate_kind kind, const struct trust *trust) {
    return authorities_add(directory, kind, trust->authorities, &task->failure)
               ?: crls_add(directory, kind, trust->crls, &task->failure);
}

static int save_chain(struct certificate_task *task, const char *directory,
                      const struct subject *identity, X509 *certificate, STACK_OF(X509) * between,
                      bool replace) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_CERTIFICATE);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    certificate_to_pem(certificate, &text);
    for (int i = 0; i < sk_X509_num(between); i++)
        certificate_to_pem(sk_X509_value(between, i), &text);
    r = certificate_file_write(directory, FILE_CERTIFICATE, identity->kind, &text, replace,
                               &task->failure);
    if (r == 0 && certificate_is_of_node(certificate) && !task->arguments->directory)
        r = certificate_directory_link(identity->name, &task->failure);
    if (r == 0)
        certificate_show(&task->invocation->output, path, certificate);
    return r;
}

int certificate_save(struct certificate_task *task, const char *directory, X509 *certificate,
                     STACK_OF(X509) * between, const struct trust *trust, bool replace) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary;

    certificate_summarize(certificate, &summary);
    return save_trust(task, directory, summary.identity.kind, trust)
               ?: save_chain(task, directory, &summary.identity, certificate, between, replace);
}

/* ---- authority ---- */

static int make_authority(struct certificate_task *task) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_free_ char *directory = NULL, *path = NULL;
    const struct subject owner = {.kind = CERTIFICATE_AUTHORITY};
    const struct arguments *arguments = task->arguments;
    int r = certificate_task_directory(task, &owner, &directory);

    if (r == 0)
        r = authority_create(directory, task->count > 0 ? task->words[0] : NULL,
                             (unsigned)arguments->days, arguments->force, &certificate,
                             &task->failure);
    if (r != 0)
        return r;
    path = certificate_path(directory, FILE_AUTHORITIES);
    certificate_show(&task->invocation->output, path, certificate);
    return 0;
}

/* ---- node, user, renew ---- */

/* Reads the configuration of the node whose TLS files are in this directory, an absolute path. */
static bool load_options(const char *directory, struct setup_options *ret) {
    _cleanup_free_ char *file = xasprintf("%s.conf", directory);
    struct failure ignored;

    return setup_options_load(ret, strrchr(directory, '/') + 1, file, false, &ignored) == 0;
}

/* Returns the lifetime of a new certificate in seconds. For a node of this machine, the default is
 * its CertificateLifetimeSec=. An invalid configuration is no error here, because it may be invalid
 * only for lack of this certificate. */
static int64_t lifetime_for(const struct arguments *arguments, const struct subject *identity,
                            const char *directory) {
    struct setup_options options;

    if (identity->kind != CERTIFICATE_NODE || arguments->days > 0 || arguments->directory ||
        !load_options(directory, &options))
        return certificate_lifetime(arguments);
    return (int64_t)(options.lifetime_ms / 1000);
}

/* Signs and saves a certificate. `old` is the certificate to renew, or NULL if the key is new. A
 * new key is saved as late as possible, because it makes the previous certificate useless. */
static int sign_and_save(struct certificate_task *task, const struct subject *identity,
                         const char *directory, EVP_PKEY *key, const X509 *old) {
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int64_t lifetime = lifetime_for(task->arguments, identity, directory);
    const struct terms terms =
        old ? certificate_terms(old, lifetime) : (struct terms){.lifetime = lifetime};
    bool replace = old || task->arguments->force;
    int r = sign_after_revocations(&issuer, authority_directory(task->arguments), identity, key,
                                   terms, &certificate, &task->failure);

    if (r == 0)
        r = save_trust(task, directory, identity->kind, &issuer.trust);
    if (r == 0 && !old)
        r = certificate_key_save(task, directory, FILE_KEY, identity->kind, key);
    return r != 0 ? r : save_chain(task, directory, identity, certificate, NULL, replace);
}

static int make_for(struct certificate_task *task, enum certificate_kind kind) {
    _cleanup_(subject_deinit) struct subject identity = {0};
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    _cleanup_free_ char *directory = NULL;
    const struct arguments *arguments = task->arguments;
    int r = certificate_identity(task, kind, task->words[0], &identity);

    if (r == 0)
        r = certificate_task_directory(task, &identity, &directory);
    if (r == 0 && !arguments->force)
        r = certificate_file_refuse(directory, FILE_CERTIFICATE, &task->failure)
                ?: certificate_file_refuse(directory, FILE_KEY, &task->failure);
    if (r == 0)
        r = certificate_key_new(&key, &task->failure);
    if (r != 0)
        return r;
    return sign_and_save(task, &identity, directory, key, NULL);
}

static int make_node(struct certificate_task *task) {
    return make_for(task, CERTIFICATE_NODE);
}

static int make_user(struct certificate_task *task) {
    return make_for(task, CERTIFICATE_USER);
}

/* Renews a certificate for its existing key. Only one file is replaced, so the certificate and the
 * key on disk match at all times. */
static int renew(struct certificate_task *task) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary old = {0};
    _cleanup_(subject_deinit) struct subject owner = {0};
    _cleanup_(certificate_free) X509 *certificate = NULL;
    _cleanup_free_ char *directory = NULL, *path = NULL;
    const char *node = task->count > 0 ? task->words[0] : NULL;
    int r = 0;

    if (task->arguments->follow)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "--follow is for the certificates of users. A node with "
                           "SigningDirectory= renews its own.");
    owner.kind = node ? CERTIFICATE_NODE : CERTIFICATE_USER;
    if (node)
        r = certificate_identity(task, CERTIFICATE_NODE, node, &owner);
    if (r == 0)
        r = certificate_task_directory(task, &owner, &directory);
    if (r != 0)
        return r;
    path = certificate_path(directory, FILE_CERTIFICATE);
    r = certificate_load(directory, &certificate, &task->failure);
    if (r != 0)
        return r;
    certificate_summarize(certificate, &old);
    if (node && !subject_same_name(&old.identity, &owner))
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "The certificate in %s does not belong to %s.", path, node);
    r = subject_check(&old.identity, &task->failure);
    if (r != 0)
        return in_file(path, r, &task->failure);
    r = sign_and_save(task, &old.identity, directory, X509_get0_pubkey(certificate), certificate);
    if (r == 0 && arguments_have_any(task->arguments, OPTIONS(OPTIONS_ROUTE)))
        warning("Connection options have no effect, because the CA on this "
                "machine renews this certificate.");
    return r;
}

/* ---- show ---- */

/* A node cannot write to /etc, so it keeps the renewals of its certificate with its data. Returns
 * that directory (malloc'd), or NULL if this is not the file of such a node. */
static char *find_renewals(const char *path, X509 *certificate) {
    _cleanup_free_ char *absolute = realpath(path, NULL);
    const char *directory = absolute ? dirname(absolute) : NULL;
    struct setup_options options;

    if (!directory || !certificate_is_of_node(certificate) || !load_options(directory, &options) ||
        !options.renews_certificate)
        return NULL;
    return xstrdup(options.data_directory);
}

/* If a node uses a renewal of `certificate` in its place, adds that renewal to the list and returns
 * true. */
static bool show_renewed(struct certificate_list *list, const char *path, X509 *certificate) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_free_ char *directory = find_renewals(path, certificate), *renewed_path = NULL;
    _cleanup_(certificate_free) X509 *renewed = NULL;
    struct failure ignored;

    if (!directory)
        return false;
    renewed_path = certificate_path(directory, FILE_CERTIFICATE);
    if (access(renewed_path, R_OK) < 0 && errno == EACCES)
        fprintf(list->warnings,
                "raftkvctl: The node renews this certificate itself, so the file may be out of "
                "date. Run this command as root to see the one in use.\n");
    if (certificate_load(directory, &renewed, &ignored) != 0 ||
        !certificate_is_renewal_of(renewed, certificate))
        return false;
    fprintf(list->warnings, "raftkvctl: The node has renewed %s, and uses %s.\n", path,
            renewed_path);
    certificate_summarize(renewed, &summary);
    certificate_list_add(list, renewed_path, &summary);
    return true;
}

static int show_file(struct certificate_list *list, const char *path, struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *certificates = NULL;
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificate_file_read(path, &text, failure);
    struct bytes bytes = {text.data, text.size};

    if (r != 0)
        return r;
    r = certificates_from_pem(bytes, &certificates, failure);
    if (r == 0)
        r = certificate_request_from_pem(bytes, &request, failure);
    if (r == 0 && !request && sk_X509_num(certificates) == 0)
        r = failure_set(failure, ERROR_INVALID_ARGUMENT,
                        "The file contains no certificate and no request.");
    if (r != 0)
        return in_file(path, r, failure);
    for (int i = 0; i < sk_X509_num(certificates) + (request != NULL); i++) {
        _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};

        if (i < sk_X509_num(certificates) &&
            show_renewed(list, path, sk_X509_value(certificates, i)))
            continue;
        if (i < sk_X509_num(certificates))
            certificate_summarize(sk_X509_value(certificates, i), &summary);
        else
            certificate_summarize_request(request, &summary);
        certificate_list_add(list, path, &summary);
    }
    return 0;
}

static int show(struct certificate_task *task) {
    struct certificate_list list;
    int r = 0;

    certificate_list_begin(&list, &task->invocation->output, stderr);
    if (task->count == 0)
        r = show_file(&list, "-", &task->failure);
    for (int i = 0; i < task->count && r == 0; i++)
        r = show_file(&list, task->words[i], &task->failure);
    certificate_list_end(&list);
    return r;
}

/* ---- the actions ---- */

static int run_task(struct invocation *invocation, const struct arguments *arguments,
                    int (*action)(struct certificate_task *task)) {
    struct certificate_task task = {.invocation = invocation,
                                    .arguments = arguments,
                                    .words = arguments->positional,
                                    .count = arguments->positional_count};

    if (arguments->days > CERTIFICATE_DAYS_MAX)
        return fail_usage(invocation, "--days takes a number from 1 to %d.", CERTIFICATE_DAYS_MAX);
    return fail_result(invocation, action(&task), &task.failure)
               ?: task.is_incomplete ? EXIT_STATUS_INCOMPLETE
                                     : 0;
}

int run_certificate_authority(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, make_authority);
}

int run_certificate_node(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, make_node);
}

int run_certificate_user(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, make_user);
}

int run_certificate_request(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, certificate_request);
}

int run_certificate_sign(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, certificate_sign);
}

int run_certificate_install(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, certificate_install);
}

int run_certificate_renew(struct invocation *invocation, const struct arguments *arguments) {
    struct certificate_task task = {.invocation = invocation, .arguments = arguments};
    const struct subject user = {.kind = CERTIFICATE_USER};
    _cleanup_free_ char *directory = NULL;

    if (arguments->positional_count > 0)
        return run_task(invocation, arguments, renew);
    if (certificate_task_directory(&task, &user, &directory) != 0)
        return fail_with(invocation, &task.failure);
    if (renewal_needs_node(arguments, directory))
        return renewal_run(invocation, directory);
    return run_task(invocation, arguments, renew);
}

int run_certificate_revoke(struct invocation *invocation, const struct arguments *arguments) {
    return own_target_check_authority(invocation, arguments)
               ?: run_task(invocation, arguments, certificate_revoke);
}

int run_certificate_update_crl(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, certificate_update_crl);
}

int run_certificate_show(struct invocation *invocation, const struct arguments *arguments) {
    return run_task(invocation, arguments, show);
}
