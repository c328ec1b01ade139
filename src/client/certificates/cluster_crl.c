#include "client/certificates/cluster_crl.h"

#include <inttypes.h>

#include "base/user_name.h"
#include "client/certificates/certificate.h"
#include "client/certificates/local_cluster.h"
#include "client/settings/local_admin.h"
#include "config/parser.h"
#include "proto/access_list.h"
#include "proto/user_certificates.h"
#include "tls/certificates/serial.h"

static void add_entry(struct crl_change *change, ASN1_INTEGER *serial, uint64_t date) {
    change->entries =
        xrealloc(change->entries, (change->entry_count + 1) * sizeof *change->entries);
    change->entries[change->entry_count++] = (struct crl_entry){serial, (int64_t)date};
}

static void add_user(struct crl_change *change, const Raftkv__V1__User *user) {
    const struct subject holder = {CERTIFICATE_USER, .name = user->name};

    if (user->revoked_until > 0)
        add_entry(change, serial_of_name(&holder), user->revoked_until);
    for (size_t i = 0; i < user->n_certificates; i++) {
        const Raftkv__V1__UserCertificate *certificate = user->certificates[i];

        if (certificate->revoked > 0 && certificate->serial.len == CERTIFICATE_SERIAL_SIZE)
            add_entry(change, serial_from_bytes(certificate->serial.data), certificate->revoked);
    }
}

int cluster_crl_write(struct issuer *issuer, const Raftkv__V1__AccessResponse *access,
                      STACK_OF(X509) * certificates, struct failure *failure) {
    struct crl_change change = {.certificates = certificates, .is_replicated = true};
    int r;

    for (size_t i = 0; i < access->n_users; i++)
        add_user(&change, access->users[i]);
    r = issuer_revoke(issuer, &change, failure);
    for (size_t i = 0; i < change.entry_count; i++)
        ASN1_INTEGER_free(change.entries[i].serial);
    free(change.entries);
    return r;
}

int cluster_crl_check(const Raftkv__V1__AccessResponse *access, struct failure *failure) {
    for (size_t i = 0; i < access->n_users; i++) {
        const Raftkv__V1__User *user = access->users[i];

        for (size_t j = 0; j < user->n_certificates; j++)
            if (user->certificates[j]->revoked > 0 && user->certificates[j]->serial.len == 0)
                return failure_set(failure, ERROR_UNSUPPORTED,
                                   "The CRL cannot list the certificate from invitation %" PRIu64
                                   ", because an earlier release has issued it. To have it listed, "
                                   "run \"raftkvctl certificate revoke user %s\".",
                                   user->certificates[j]->invitation, user->name);
    }
    return 0;
}

static int update(const struct local_cluster *cluster, struct failure *failure) {
    _cleanup_(issuer_close) struct issuer issuer = ISSUER_NULL;
    int r = issuer_open_existing(&issuer, CONFIG_AUTHORITY_DIRECTORY, failure);

    return r != 0 ? r : cluster_crl_write(&issuer, cluster->access->access, NULL, failure);
}

int certificate_update_crl(struct certificate_task *task) {
    _cleanup_free_ char *path = certificate_path(CONFIG_AUTHORITY_DIRECTORY, FILE_CRLS);
    _cleanup_(local_cluster_close) struct local_cluster cluster;
    int r;

    local_cluster_open(&cluster, CONFIG_AUTHORITY_DIRECTORY);
    if (!cluster.transport)
        return failure_set(&task->failure, ERROR_UNAVAILABLE, "%s", cluster.failure.message);
    r = update(&cluster, &task->failure);
    if (r != 0)
        return r;
    notice("Added the cluster's revocations to %s. Copy it to the same "
           "place on each member, and reload the nodes.",
           path);
    return cluster_crl_check(cluster.access->access, &task->failure);
}

void cluster_crl_rescue_root(const char *directory) {
    _cleanup_(local_cluster_close) struct local_cluster cluster = {0};
    _cleanup_(certificate_free) X509 *own = NULL;
    Raftkv__V1__UserCertificate certificate;
    const Raftkv__V1__User *user;
    struct certificate_id id;
    struct failure ignored;

    if (!directory || !local_admin_is_available() || local_admin_find_defect(directory) ||
        certificate_load(directory, &own, &ignored) != 0)
        return;
    id = certificate_identify(own);
    if (strcmp(id.holder, ADMINISTRATOR) != 0)
        return;
    certificate = user_certificate_of(&id);
    local_cluster_open(&cluster, CONFIG_AUTHORITY_DIRECTORY);
    user = cluster.transport ? user_find(cluster.access->access, id.holder) : NULL;
    if (user && user_certificate_is_revoked(user, &certificate) &&
        update(&cluster, &ignored) == 0 && local_admin_find_defect(directory))
        notice("Root works without its revoked certificate from now on. Repeat the command.");
}
