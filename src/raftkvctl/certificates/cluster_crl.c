#include "raftkvctl/certificates/cluster_crl.h"

#include <inttypes.h>

#include "config/parser.h"
#include "proto/user_certificates.h"
#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/certificates/local_cluster.h"
#include "tls/certificates/serial.h"

int cluster_crl_write(struct issuer *issuer, const Raftkv__V1__AccessResponse *access,
                      STACK_OF(X509) * certificates, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer set = BUFFER_NULL;
    const struct crl_change change = {
        .certificates = certificates, .entries = &set, .is_replicated = true};

    certificates_collect_revoked(access->revocations, access->n_revocations, &set);
    for (size_t i = 0; i < access->n_users; i++)
        user_collect_revoked(access->users[i], serial_bytes_of_user, &set);
    return issuer_revoke(issuer, &change, failure);
}

/* Fails if the cluster lacks the serial number of a revoked certificate. */
static int check_serials(const Raftkv__V1__AccessResponse *access, struct failure *failure) {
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
    notice("Added the cluster's revocations to %s.", path);
    return check_serials(cluster.access->access, &task->failure);
}
