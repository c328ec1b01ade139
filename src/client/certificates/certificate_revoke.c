/* raftkvctl certificate revoke: adds certificates to the CRL of their CA. */
#include <openssl/x509v3.h>
#include <string.h>

#include "base/check.h"
#include "client/certificates/certificate.h"
#include "client/certificates/issuer.h"
#include "client/certificates/known_holder.h"
#include "client/certificates/new_authority.h"
#include "tls/certificates/crl.h"

static int read_holder(struct certificate_task *task, struct identity *ret) {
    bool is_node = strcmp(task->words[0], "node") == 0;

    if (!is_node && strcmp(task->words[0], "user") != 0)
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           "revoke takes one file, \"node NAME\" or \"user NAME\".");
    return certificate_identity(task, is_node ? CERTIFICATE_NODE : CERTIFICATE_USER, task->words[1],
                                ret);
}

static int select_by_name(struct certificate_task *task, const struct issuer *issuer,
                          const struct identity *wanted, STACK_OF(X509) * selected) {
    for (int i = 0; i < sk_X509_num(issuer->issued); i++) {
        _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
        X509 *certificate = sk_X509_value(issuer->issued, i);

        certificate_summarize(certificate, &summary);
        if (summary.identity.kind == wanted->kind &&
            identity_same_name(&summary.identity, wanted) && issuer_has_signed(issuer, certificate))
            check(X509_add_cert(selected, certificate, X509_ADD_FLAG_UP_REF));
    }
    /* Nodes keep no record of what they issue. */
    if (sk_X509_num(selected) > 0 || authority_is_shared(issuer->directory))
        return 0;
    return failure_set(
        &task->failure, ERROR_NOT_FOUND,
        "The CA in %s has no record of a certificate for %s %s. Give the certificate file instead.",
        issuer->directory, task->words[0], wanted->name);
}

/* CAs after the first certificate are its chain, and are not revoked. */
static int select_from_text(struct bytes text, const struct issuer *issuer,
                            STACK_OF(X509) * selected, struct failure *failure) {
    _cleanup_(certificates_free) STACK_OF(X509) *found = NULL;
    int r = certificates_from_pem(text, &found, failure);

    if (r != 0)
        return r;
    if (sk_X509_num(found) == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "There is no certificate to revoke.");
    for (int i = 0; i < sk_X509_num(found); i++) {
        X509 *certificate = sk_X509_value(found, i);

        if (i > 0 && X509_check_ca(certificate) > 0)
            continue;
        if (X509_cmp(certificate, issuer->authority.certificate) == 0)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "A CA cannot revoke itself. Remove it from each ca.crt instead.");
        if (!issuer_has_signed(issuer, certificate))
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "The certificate of '%s' was not issued by the CA in %s.",
                               certificate_label(X509_get_subject_name(certificate)).text,
                               issuer->directory);
        check(X509_add_cert(selected, certificate, X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP));
    }
    return 0;
}

/* The name is revoked anyway: it may be that of a user or member that was removed long ago. */
static void report_holder(const struct issuer *issuer, const struct identity *holder,
                          struct holder_record record, bool is_recorded) {
    enum holder_state state = record.state;
    int64_t until = crl_name_revoked_at(issuer_crl(issuer), holder);
    bool is_node = holder->kind == CERTIFICATE_NODE;
    const char *kind = is_node ? "member" : "user";

    if (state == HOLDER_KNOWN || is_recorded)
        notice("Revoked all certificates of %s that were first issued at or before %s.",
               holder->name, certificate_time(until).text);
    else if (state == HOLDER_UNKNOWN)
        warning("The cluster has no %s %s, and no record of a certificate for that name. Unless "
                "it was removed earlier, nothing is revoked. See \"raftkvctl %s list\".",
                kind, holder->name, kind);
    else
        warning("The CRL now lists the name %s, but no node of this machine has confirmed that "
                "there is such a %s. Check it with \"raftkvctl %s list\".",
                holder->name, kind, kind);
    if (state == HOLDER_UNCHECKED)
        warning("The cluster could not be asked for the newest certificate of %s. One that another "
                "machine issued after %s, by its own clock, stays valid.",
                holder->name, certificate_time(until).text);
    else if (state == HOLDER_KNOWN && record.last_issued == 0)
        notice("The cluster has no record of when the last one was issued. If this machine's clock "
               "is behind, correct it and repeat the command.");
}

static struct holder_record look_up(const struct arguments *arguments,
                                    const struct identity *holder) {
    _cleanup_free_ char *directory = NULL;

    certificate_directory(arguments, &(struct identity){.kind = CERTIFICATE_USER}, &directory,
                          NULL);
    if (directory)
        new_authority_take_local(directory);
    return holder_look_up(holder, directory);
}

/* After the switch, this machine no longer has the key that could revoke them. */
static int check_old_certificates(const struct issuer *issuer, struct failure *failure) {
    if (!issuer->rotation.message ||
        authority_is_same(issuer->rotation.old, issuer->authority.certificate))
        return 0;
    return failure_set(failure, ERROR_UNAVAILABLE,
                       "Only certificates of the new CA were revoked. Those of the old CA work "
                       "until its replacement is finished. Run \"raftkvctl certificate rotate\", "
                       "and repeat this command.");
}

static void report(struct invocation *invocation, const struct issuer *issuer,
                   STACK_OF(X509) * revoked, const struct identity *holder,
                   struct holder_record record) {
    _cleanup_free_ char *path = certificate_path(issuer->directory, FILE_CRLS);
    struct certificate_list list;
    bool key_still_valid = false, shared = authority_is_shared(issuer->directory);

    certificate_list_begin(&list, &invocation->output, stderr);
    for (int i = 0; i < sk_X509_num(revoked); i++) {
        _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
        X509 *certificate = sk_X509_value(revoked, i);

        certificate_summarize(certificate, &summary);
        certificate_list_add(&list, path, &summary);
        key_still_valid |= issuer_count(issuer, X509_get0_pubkey(certificate), false) > 0;
    }
    certificate_list_end(&list);
    if (key_still_valid)
        notice("Another certificate for the same key is not revoked. If the key was "
               "stolen, use \"revoke node NAME\" or \"revoke user NAME\".");
    if (shared && holder)
        report_holder(issuer, holder, record, sk_X509_num(revoked) > 0);
    notice("To apply the revocation, copy %s %s and reload the nodes.", path,
           shared ? "to the same place on each node's machine" : "next to the ca.crt of each node");
    if (shared)
        notice("For a node without SigningDirectory=, copy it next to the node's ca.crt instead.");
}

/* The usual advice is to create a CA, but a new one can revoke nothing. */
static int open_issuer(struct issuer *issuer, const char *directory, struct failure *failure) {
    int r = issuer_open(issuer, directory, failure);

    if (r != ERROR_NOT_FOUND || certificate_file_refuse(directory, FILE_AUTHORITY_KEY, NULL) != 0)
        return r;
    return failure_set(failure, ERROR_NOT_FOUND,
                       "There is no CA in %s. Run this command on a machine that has the CA's key.",
                       directory);
}

int certificate_revoke(struct certificate_task *task) {
    _cleanup_(certificates_free) STACK_OF(X509) *selected = sk_X509_new_null();
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    _cleanup_(identity_deinit) struct identity named = {0};
    const struct identity *holder = task->count == 2 ? &named : NULL;
    struct holder_record record = {0};
    int r;

    /* Standard input and the cluster may take long, so they are read before the CA is locked. */
    if (holder)
        r = read_holder(task, &named);
    else
        r = certificate_file_read(task->count > 0 ? task->words[0] : "-", &text, &task->failure);
    if (r == 0 && holder && authority_is_shared(authority_directory(task->arguments)))
        record = look_up(task->arguments, holder);
    if (r == 0)
        r = open_issuer(&issuer, authority_directory(task->arguments), &task->failure);
    if (r == 0)
        r = holder ? select_by_name(task, &issuer, holder, selected)
                   : select_from_text(buffer_bytes(&text), &issuer, selected, &task->failure);
    if (r == 0)
        r = issuer_revoke(&issuer, selected, holder, record.last_issued, &task->failure)
                ?: check_old_certificates(&issuer, &task->failure);
    if (r == 0)
        report(task->invocation, &issuer, selected, holder, record);
    return r;
}
