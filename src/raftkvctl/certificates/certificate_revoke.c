/*
 * raftkvctl certificate revoke. A cluster that init has set up records every revocation, and all
 * members enforce it. Any other cluster relies on the CA's CRL, which a person has to copy, so the
 * command then ends with the status "incomplete".
 */
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "config/parser.h"
#include "proto/access_list.h"
#include "proto/user_certificates.h"
#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/certificates/cluster_crl.h"
#include "raftkvctl/certificates/issuer.h"
#include "raftkvctl/certificates/local_cluster.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/serial.h"

struct revocation {
    struct certificate_task *task;
    /* One of these three says what to revoke. */
    struct subject holder;
    uint64_t invitation;
    struct buffer text;

    struct local_cluster cluster;
    struct holder_record record;
    struct issuer issuer;
    STACK_OF(X509) * selected; /* the certificates of which this machine has a copy */
};

static void revocation_deinit(struct revocation *revocation) {
    subject_deinit(&revocation->holder);
    secret_buffer_deinit(&revocation->text);
    local_cluster_close(&revocation->cluster);
    issuer_close(&revocation->issuer);
    certificates_free(&revocation->selected);
}

/* ---- what to revoke ---- */

static int read_holder(struct certificate_task *task, struct subject *ret) {
    bool is_node = strcmp(task->words[0], "node") == 0;

    if (!is_node && strcmp(task->words[0], "user") != 0)
        return failure_set(
            &task->failure, ERROR_INVALID_ARGUMENT,
            "revoke takes one file, \"node NAME\", \"user NAME\" or \"invitation ID\".");
    return certificate_identity(task, is_node ? CERTIFICATE_NODE : CERTIFICATE_USER, task->words[1],
                                ret);
}

static int read_subject(struct revocation *revocation) {
    struct certificate_task *task = revocation->task;

    if (task->count < 2)
        return certificate_file_read(task->count > 0 ? task->words[0] : "-", &revocation->text,
                                     &task->failure);
    if (strcmp(task->words[0], "invitation") != 0)
        return read_holder(task, &revocation->holder);
    revocation->invitation = number_parse(task->words[1]);
    if (revocation->invitation == 0)
        return failure_set(
            &task->failure, ERROR_INVALID_ARGUMENT,
            "\"%.80s\" is not the ID of an invitation. See \"raftkvctl certificate list\".",
            task->words[1]);
    return 0;
}

static int select_by_name(struct certificate_task *task, const struct issuer *issuer,
                          const struct subject *wanted, STACK_OF(X509) * selected) {
    for (int i = 0; i < sk_X509_num(issuer->issued); i++) {
        _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
        X509 *certificate = sk_X509_value(issuer->issued, i);

        certificate_summarize(certificate, &summary);
        if (summary.identity.kind == wanted->kind && subject_same_name(&summary.identity, wanted) &&
            issuer_has_signed(issuer, certificate))
            check(X509_add_cert(selected, certificate, X509_ADD_FLAG_UP_REF));
    }
    /* If nodes also sign with this CA, a certificate may exist although none was found, because
     * nodes keep no record of what they issue. */
    if (sk_X509_num(selected) > 0 || authority_is_shared(issuer->directory))
        return 0;
    return failure_set(
        &task->failure, ERROR_NOT_FOUND,
        "The CA in %s has no record of a certificate for %s %s. Give the certificate file instead.",
        issuer->directory, task->words[0], wanted->name);
}

/* Adds the certificates in the PEM `text` to `selected`, for revocation. It skips CA certificates
 * that follow the first certificate, because they are only its chain. */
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

static void show_selected(const struct revocation *revocation) {
    const struct issuer *issuer = &revocation->issuer;
    _cleanup_free_ char *path = certificate_path(issuer->directory, FILE_CRLS);
    struct certificate_list list;
    bool key_still_valid = false;

    certificate_list_begin(&list, &revocation->task->invocation->output, stderr);
    for (int i = 0; i < sk_X509_num(revocation->selected); i++) {
        _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
        X509 *certificate = sk_X509_value(revocation->selected, i);

        certificate_summarize(certificate, &summary);
        certificate_list_add(&list, path, &summary);
        key_still_valid |= issuer_count(issuer, X509_get0_pubkey(certificate), false) > 0;
    }
    certificate_list_end(&list);
    if (key_still_valid)
        notice("Another certificate for the same key is not revoked. If the key was "
               "stolen, use \"revoke node NAME\" or \"revoke user NAME\".");
}

static void report_cutoff(const char *name, int64_t until) {
    notice("Revoked all certificates of %s that were first issued at or before %s.", name,
           certificate_time(until).text);
}

/* ---- only in the CRL ---- */

/* Fails if this machine has switched to a new CA while the old one is still trusted. The machine
 * then no longer has the key that could revoke the old CA's certificates. */
static int check_old_certificates(const struct issuer *issuer, struct failure *failure) {
    if (!issuer->rotation.message ||
        authority_is_same(issuer->rotation.old, issuer->authority.certificate))
        return 0;
    return failure_set(failure, ERROR_UNAVAILABLE,
                       "Only certificates of the new CA were revoked. Those of the old CA work "
                       "until its replacement is finished. Run \"raftkvctl certificate rotate\", "
                       "and repeat this command.");
}

static void advise_copying(const char *directory) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_CRLS);
    bool shared = authority_is_shared(directory);

    notice("The revocation is not in force yet. Copy %s %s and reload the nodes.", path,
           shared ? "to the same place on each node's machine" : "next to the ca.crt of each node");
    if (shared)
        notice("For a node without SigningDirectory=, copy it next to the node's ca.crt instead.");
}

static int revoke_in_crl(struct revocation *revocation) {
    struct failure *failure = &revocation->task->failure;
    struct issuer *issuer = &revocation->issuer;
    const struct crl_change change = {
        .certificates = revocation->selected,
        .holder = revocation->holder.name ? &revocation->holder : NULL,
        .issued_until = MAX(revocation->record.last_issued, revocation->record.revoked_until + 1),
    };
    int r = issuer_revoke(issuer, &change, failure) ?: check_old_certificates(issuer, failure);

    if (r != 0)
        return r;
    show_selected(revocation);
    if (change.holder)
        report_cutoff(change.holder->name, crl_name_revoked_at(issuer_crl(issuer), change.holder));
    advise_copying(issuer->directory);
    revocation->task->is_incomplete = true;
    return 0;
}

/* ---- in the cluster; these functions describe an error in the cluster's `failure` ---- */

static int revoke_one(struct local_cluster *cluster, const char *user,
                      Raftkv__V1__UserCertificate certificate) {
    _cleanup_free_ char *name = xstrdup(user);
    _cleanup_free_ char *origin =
        xasprintf("%s%s", *certificate.host ? " on " : "", certificate.host);
    Raftkv__V1__UpdateCertificatesRequest body;
    int r;

    raftkv__v1__update_certificates_request__init(&body);
    certificate.revoked = (uint64_t)time(NULL);
    body.user = name;
    body.certificate = &certificate;
    r = local_cluster_update(cluster, &body);
    if (r == 0 && certificate.invitation == 0)
        notice("Revoked the certificate of %s.", name);
    else if (r == 0)
        notice("Revoked the certificate of %s%s that was first issued at %s.", name, origin,
               certificate_time((int64_t)certificate.issued).text);
    return r;
}

/* Revokes one certificate of a user, and notes that the user may have unlisted ones. A restored
 * cluster does not know of a machine that joined again after the backup. */
static int revoke_listed(struct local_cluster *cluster, const char *user,
                         Raftkv__V1__UserCertificate certificate) {
    _cleanup_free_ char *name = xstrdup(user); /* the update frees the list of users */
    int r = revoke_one(cluster, name, certificate);

    if (r == 0)
        certificate_note_unlisted(name);
    return r;
}

/* Revokes the certificate from an invitation, if the cluster has no record of that certificate. */
static int revoke_unrecorded(struct local_cluster *cluster,
                             const Raftkv__V1__Invitation *invitation) {
    if (invitation->used == 0)
        return failure_set(&cluster->failure, ERROR_NOT_FOUND,
                           "That invitation has not been used. To make its token invalid, run "
                           "\"raftkvctl invitation revoke %" PRIu64 "\".",
                           invitation->id);
    if (invitation->kind != RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_USER)
        return failure_set(
            &cluster->failure, ERROR_INVALID_ARGUMENT,
            "That invitation gave the CA's key to the node %s. If it is in the wrong hands, "
            "run \"raftkvctl certificate rotate --stolen\".",
            invitation->name);
    return revoke_listed(cluster, invitation->name, user_certificate_of_invitation(invitation));
}

static int revoke_invitation(struct local_cluster *cluster, uint64_t id) {
    const Raftkv__V1__InvitationsResponse *invitations = cluster->invitations->invitations;
    const Raftkv__V1__AccessResponse *access = cluster->access->access;

    for (size_t i = 0; i < access->n_users; i++) {
        const Raftkv__V1__UserCertificate *found = user_certificate_find(
            access->users[i], &(Raftkv__V1__UserCertificate){.invitation = id});

        if (found)
            return revoke_listed(cluster, access->users[i]->name, *found);
    }
    for (size_t i = 0; i < invitations->n_invitations; i++)
        if (invitations->invitations[i]->id == id)
            return revoke_unrecorded(cluster, invitations->invitations[i]);
    return failure_set(&cluster->failure, ERROR_NOT_FOUND,
                       "The cluster knows no certificate from invitation %" PRIu64
                       ". See \"raftkvctl certificate list\".",
                       id);
}

/* Revokes what belongs to no current user. */
static int revoke_in_list(struct local_cluster *cluster, const struct buffer *set) {
    _cleanup_free_ Raftkv__V1__UserCertificate **list = certificates_of_revoked_set(set);
    Raftkv__V1__UpdateCertificatesRequest body;

    raftkv__v1__update_certificates_request__init(&body);
    body.revocations = list;
    body.n_revocations = revoked_set_count(set);
    return local_cluster_update(cluster, &body);
}

/* Returns a time that is at least the time of first issue of all the holder's certificates. */
static int64_t find_cutoff(const struct revocation *revocation) {
    const Raftkv__V1__MemberStatus *member = revocation->cluster.status->status->self;
    int64_t until = MAX(time(NULL), revocation->record.last_issued);
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    struct failure ignored;

    until = MAX(until, member ? (int64_t)(member->clock / 1000) : 0);
    until = MAX(until, revocation->record.revoked_until + 1);
    /* The CRL may have a revocation that the cluster lacks. Reading it needs no key of the CA. */
    (void)crls_load(revocation->issuer.directory, &crls, &ignored);
    until = MAX(until, crls_name_revoked_at(crls, &revocation->holder) + 1);
    for (int i = 0; i < sk_X509_num(revocation->selected); i++)
        until =
            MAX(until, certificate_terms(sk_X509_value(revocation->selected, i), 0).first_issued);
    return until;
}

/* The invitations end first, so that none yields a certificate after the revocation. */
static int revoke_name(struct revocation *revocation) {
    struct local_cluster *cluster = &revocation->cluster;
    const struct subject *holder = &revocation->holder;
    _cleanup_(buffer_deinit) struct buffer set = BUFFER_NULL;
    Raftkv__V1__UpdateCertificatesRequest body;
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];
    int r = local_cluster_end_invitations(cluster, holder);

    if (r != 0)
        return r;
    raftkv__v1__update_certificates_request__init(&body);
    body.user = holder->name;
    body.revoke_until = (uint64_t)find_cutoff(revocation);
    serial_bytes_of_name(holder, serial);
    revoked_set_add(&set, serial, body.revoke_until);
    r = holder->kind == CERTIFICATE_USER && user_find(cluster->access->access, holder->name)
            ? local_cluster_update(cluster, &body)
            : revoke_in_list(cluster, &set);
    if (r == 0)
        report_cutoff(holder->name, local_cluster_look_up(cluster, holder).revoked_until);
    return r;
}

static int revoke_copy(struct local_cluster *cluster, X509 *certificate) {
    const struct certificate_id id = certificate_identify(certificate);
    _cleanup_(buffer_deinit) struct buffer set = BUFFER_NULL;

    if (user_find(cluster->access->access, id.holder))
        return revoke_one(cluster, id.holder, user_certificate_of(&id));
    certificate_collect_serials(certificate, (uint64_t)time(NULL), &set);
    return revoke_in_list(cluster, &set);
}

static int revoke_in_cluster(struct revocation *revocation) {
    int r = 0;

    if (!revocation->cluster.status)
        return (int)revocation->cluster.failure.code ?: ERROR_UNAVAILABLE;
    if (revocation->invitation > 0)
        return revoke_invitation(&revocation->cluster, revocation->invitation);
    if (revocation->holder.name)
        return revoke_name(revocation);
    for (int i = 0; r == 0 && i < sk_X509_num(revocation->selected); i++)
        r = revoke_copy(&revocation->cluster, sk_X509_value(revocation->selected, i));
    return r;
}

/* ---- mistakes that --force allows ---- */

static bool is_needed_voter(const Raftkv__V1__StatusResponse *status, const struct subject *node) {
    size_t voters = 0, others = 0;
    bool is_voter = false;

    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];
        bool is_named =
            subject_same_name(node, &(struct subject){node->kind, .name = member->name});

        if (member->role != RAFTKV__V1__ROLE__ROLE_VOTER)
            continue;
        voters++;
        others += member->answers && !is_named;
        is_voter |= is_named;
    }
    return is_voter && 2 * others <= voters;
}

static int check_holder(const struct revocation *revocation) {
    const struct subject *holder = &revocation->holder;
    const Response *status = revocation->cluster.status;
    struct failure *failure = &revocation->task->failure;
    const char *kind = holder->kind == CERTIFICATE_NODE ? "member" : "user";

    if (!holder->name || revocation->task->arguments->force)
        return 0;
    if (revocation->record.state == HOLDER_UNKNOWN && sk_X509_num(revocation->selected) == 0)
        return failure_set(
            failure, ERROR_NOT_FOUND,
            "The cluster has no %s %s, and no record of a certificate for that name. "
            "See \"raftkvctl %s list\". If it was removed earlier, add --force.",
            kind, holder->name, kind);
    if (status && holder->kind == CERTIFICATE_NODE && is_needed_voter(status->status, holder))
        return failure_set(failure, ERROR_COMPARE_FAILED,
                           "Without %s, the cluster would have no majority. Remove that member "
                           "first, or add --force.",
                           holder->name);
    return 0;
}

/* ---- the command ---- */

static bool is_for_cluster(const struct revocation *revocation) {
    if (revocation->invitation > 0)
        return true;
    if (!revocation->cluster.exists)
        return false;
    for (int i = 0; i < sk_X509_num(revocation->selected); i++)
        if (certificate_terms(sk_X509_value(revocation->selected, i), 0).first_issued == 0)
            return false;
    return revocation->holder.name || sk_X509_num(revocation->selected) > 0;
}

/* Updates this machine's CRL if `has_authority`, and reports the result to the user. Call this
 * after the cluster has recorded the revocation. */
static void update_crl_and_report(struct revocation *revocation, bool has_authority) {
    const Raftkv__V1__AccessResponse *access = revocation->cluster.access->access;
    struct failure failure;

    if (has_authority &&
        cluster_crl_write(&revocation->issuer, access, revocation->selected, &failure) != 0)
        warning("This machine's CRL was not updated: %s", failure.message);
    show_selected(revocation);
    notice("The cluster has recorded that for all members.");
    if (revocation->holder.name && revocation->holder.kind == CERTIFICATE_NODE &&
        authority_is_shared(CONFIG_AUTHORITY_DIRECTORY))
        notice(
            "hint: That node's machine has the CA's key, so root there is still an administrator. "
            "To end that, run \"raftkvctl certificate rotate\".");
}

static int select_certificates(struct revocation *revocation) {
    if (revocation->invitation > 0)
        return 0;
    if (revocation->holder.name)
        return select_by_name(revocation->task, &revocation->issuer, &revocation->holder,
                              revocation->selected);
    return select_from_text(buffer_bytes(&revocation->text), &revocation->issuer,
                            revocation->selected, &revocation->task->failure);
}

/* If the cluster does not record the revocation, the CRL can still lock out its holder. A node that
 * loads that CRL passes it on to the cluster later. */
static int carry_out(struct revocation *revocation, bool has_authority) {
    const char *reason = revocation->cluster.failure.message;
    int r = check_holder(revocation);

    if (r != 0)
        return r;
    if (!is_for_cluster(revocation))
        return revoke_in_crl(revocation);
    r = revoke_in_cluster(revocation);
    if (r == 0) {
        update_crl_and_report(revocation, has_authority);
        return 0;
    }
    if (!has_authority || revocation->invitation > 0)
        return failure_set(&revocation->task->failure, r > 0 ? r : ERROR_UNAVAILABLE, "%s", reason);
    warning("The cluster has not recorded the revocation, so repeat this command later: %s",
            reason);
    return revoke_in_crl(revocation);
}

int certificate_revoke(struct certificate_task *task) {
    _cleanup_(revocation_deinit) struct revocation revocation = {
        .task = task, .issuer = ISSUER_NULL, .selected = sk_X509_new_null()};
    const char *directory = authority_directory(task->arguments);
    int r = read_subject(&revocation);

    if (r != 0)
        return r;
    /* Standard input and the cluster may take long, so they are read before the CA is locked. */
    local_cluster_open(&revocation.cluster, directory);
    (void)local_cluster_read_status(&revocation.cluster);
    if (revocation.holder.name)
        revocation.record = local_cluster_look_up(&revocation.cluster, &revocation.holder);
    r = issuer_open_existing(&revocation.issuer, directory, &task->failure);
    if (r == ERROR_NOT_FOUND && is_for_cluster(&revocation))
        return carry_out(&revocation, false);
    if (r != 0)
        return r;
    return select_certificates(&revocation) ?: carry_out(&revocation, true);
}
