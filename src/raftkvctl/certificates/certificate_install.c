/* raftkvctl certificate install: validates a certificate as a node would, then saves it. */
#include <string.h>

#include "base/address.h"
#include "base/check.h"
#include "raftkvctl/certificates/certificate.h"
#include "tls/certificates/crl.h"
#include "tls/contents.h"
#include "tls/validate.h"

/* The file to install. */
struct delivery {
    const char *name;
    X509 *certificate;
    STACK_OF(X509) * intermediates;
    struct trust trust; /* to add to ca.crt and ca.crl */
};

static void delivery_deinit(struct delivery *delivery) {
    certificate_free(&delivery->certificate);
    certificates_free(&delivery->intermediates);
    trust_deinit(&delivery->trust);
}

static int read_delivery(const char *path, struct delivery *delivery, struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *all = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificate_file_read(path, &text, failure);
    X509 *next;

    if (r != 0)
        return r;
    delivery->name = strcmp(path, "-") == 0 ? "standard input" : path;
    r = certificates_from_pem(buffer_bytes(&text), &all, failure);
    if (r == 0)
        r = crls_from_pem(buffer_bytes(&text), &delivery->trust.crls, failure);
    if (r != 0)
        return in_file(delivery->name, r, failure);
    delivery->certificate = sk_X509_shift(all);
    if (!delivery->certificate)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "There is no certificate to install.");
    delivery->intermediates = sk_X509_new_null();
    delivery->trust.authorities = sk_X509_new_null();
    while ((next = sk_X509_shift(all)))
        check(sk_X509_push(X509_self_signed(next, 0) == 1 ? delivery->trust.authorities
                                                          : delivery->intermediates,
                           next) > 0);
    return 0;
}

static int load_installed(const char *directory, struct tls_contents *contents,
                          struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    int r = certificate_key_load(directory, &contents->key, failure);

    if (r == 0)
        r = certificates_load(path, &contents->trust.authorities, &text, failure);
    if (r == 0)
        r = in_file(path, crls_from_pem(buffer_bytes(&text), &contents->trust.crls, failure),
                    failure);
    return r != 0 ? r : crls_load(directory, &contents->trust.crls, failure);
}

static bool has_root(STACK_OF(X509) * certificates) {
    for (int i = 0; i < sk_X509_num(certificates); i++)
        if (X509_self_signed(sk_X509_value(certificates, i), 0) == 1)
            return true;
    return false;
}

static void clear(STACK_OF(X509) * certificates) {
    while (sk_X509_num(certificates) > 0)
        X509_free(sk_X509_pop(certificates));
}

/* Decides which of the delivered CAs become trusted. A root above the issuing CA would also admit
 * the certificates of all its other intermediates. So a first installation trusts only the issuing
 * CA, and a later one adds no root unless a root is trusted already. */
static void choose_anchors(struct delivery *delivery, const struct trust *installed) {
    _cleanup_(certificates_free) STACK_OF(X509) *path = NULL;
    STACK_OF(X509) *added = delivery->trust.authorities;
    bool trusted = trust_verify(installed, delivery->certificate, delivery->intermediates, NULL,
                                &path) == X509_V_OK;

    if (sk_X509_num(installed->authorities) == 0) {
        X509 *issuer = certificates_find_issuer(delivery->intermediates, delivery->certificate);

        if (issuer) {
            clear(added);
            check(X509_add_cert(added, issuer, X509_ADD_FLAG_UP_REF));
        }
        return;
    }
    if (!has_root(trusted ? path : installed->authorities))
        clear(added);
}

static void add_delivery(struct tls_contents *contents, const struct delivery *delivery) {
    contents->chain = X509_chain_up_ref(delivery->intermediates);
    check(X509_add_cert(contents->chain, delivery->certificate,
                        X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_PREPEND));
    check(X509_add_certs(contents->trust.authorities, delivery->trust.authorities,
                         X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP));
    for (int i = 0; i < sk_X509_CRL_num(delivery->trust.crls); i++)
        crls_merge(&contents->trust.crls, sk_X509_CRL_value(delivery->trust.crls, i));
}

/* Validates the directory as it will be after the installation. */
static int validate(struct certificate_task *task, struct delivery *delivery,
                    const struct subject *identity, const char *directory) {
    _cleanup_(tls_credentials_freep) struct tls_credentials *credentials = NULL;
    _cleanup_(tls_contents_deinit) struct tls_contents contents = {0};
    _cleanup_free_ char *authority = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_free_ char *key = certificate_path(directory, FILE_KEY);
    const struct tls_files files = {
        .certificate = delivery->name, .key = key, .authority = authority};
    char member[MEMBER_NAME_MAX + 1];
    bool is_node =
        identity->kind == CERTIFICATE_NODE && member_name_of_certificate(identity->name, member);
    enum tls_verdict verdict;
    int r = load_installed(directory, &contents, &task->failure);

    if (r != 0)
        return r;
    choose_anchors(delivery, &contents.trust);
    add_delivery(&contents, delivery);
    r = tls_credentials_new(&credentials, &contents, &files, &task->failure);
    if (r != 0)
        return r;
    verdict = tls_validate(credentials, is_node ? member : NULL, &task->failure);
    if (verdict == TLS_NO_ADDRESSES)
        notice("%s", task->failure.message);
    return verdict > TLS_NO_ADDRESSES ? ERROR_INVALID_ARGUMENT : 0;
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
    /* Do not check the addresses, because other CAs allow more forms, such as wildcards. */
    free(TAKE(summary.identity.addresses));
    if (certificate_is_of_node(delivery.certificate))
        summary.identity.kind = CERTIFICATE_NODE;
    r = subject_check(&summary.identity, &task->failure);
    if (r == 0)
        r = certificate_task_directory(task, &summary.identity, &directory);
    if (r == 0 && !arguments->force)
        r = certificate_file_refuse(directory, FILE_CERTIFICATE, &task->failure);
    if (r == 0)
        r = validate(task, &delivery, &summary.identity, directory);
    if (r != 0)
        return r;
    return certificate_save(task, directory, delivery.certificate, delivery.intermediates,
                            &delivery.trust, arguments->force);
}
