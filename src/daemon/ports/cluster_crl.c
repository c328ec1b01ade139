#include "daemon/ports/cluster_crl.h"

#include "base/journal.h"
#include "service/auth/revocations.h"
#include "service/cluster/revocations.h"
#include "tls/certificates/files.h"
#include "tls/certificates/serial.h"
#include "tls/revocations.h"

/* ---- the file ---- */

static void save_if_needed(struct cluster_crl *crl);

static void run_save(struct job *job) {
    struct cluster_crl *crl = container_of(job, struct cluster_crl, job);

    crl->result = certificate_file_write(crl->ports->options->data_directory, FILE_CRLS,
                                         CERTIFICATE_NODE, &crl->saved, true, &crl->failure);
}

/* After a failure, the next revocation, reload or start tries again. */
static void finish_save(struct job *job) {
    struct cluster_crl *crl = container_of(job, struct cluster_crl, job);

    crl->job_runs = false;
    if (crl->result == 0) {
        save_if_needed(crl);
        return;
    }
    journal(LOG_WARNING, "Cannot save the cluster's CRL, which is in force: %s",
            crl->failure.message);
    crl->saved.size = 0;
}

static void save_if_needed(struct cluster_crl *crl) {
    if (!crl->host || crl->job_runs ||
        bytes_compare(buffer_bytes(&crl->wanted), buffer_bytes(&crl->saved)) == 0)
        return;
    buffer_set(&crl->saved, buffer_bytes(&crl->wanted));
    crl->job = (struct job){.run = run_save, .done = finish_save};
    crl->job_runs = true;
    crl->host->submit(crl->host, LANE_BACKGROUND, &crl->job);
}

/* ---- changes ---- */

static void sign(struct cluster_crl *crl, struct signer *signer, const struct buffer *all) {
    _cleanup_(buffer_deinit) struct buffer authority = BUFFER_NULL;
    struct failure failure;

    if (signer_revoke(signer, all, &failure) != 0) {
        journal(LOG_WARNING, "Cannot sign the cluster's CRL, which is in force: %s",
                failure.message);
        return;
    }
    crl->wanted.size = 0;
    signer->export_authority(signer, &authority, &crl->wanted, NULL);
    save_if_needed(crl);
}

static void take_change(void *data, const struct buffer *listed, const struct buffer *all) {
    struct cluster_crl *crl = data;
    struct certificates *certificates = crl->certificates;

    if (tls_set_listed_revocations(certificates->sides[SIDE_NODE], listed))
        ports_set_rules(crl->ports, certificates);
    certificates->revocations = tls_summarize_revocations(certificates->sides, SIDES);
    service_set_revocations(certificates->service, &certificates->revocations);
    /* An empty state, as during a repair, must not shorten the file. */
    if (certificates->signer && all->size > 0)
        sign(crl, certificates->signer, all);
}

/* Only certificates from raftkv's own CA have the serial numbers that the cluster can revoke. */
static void follow_credentials(void *data) {
    struct cluster_crl *crl = data;
    const struct revocation_keeper keeper = {serial_bytes_of_user, take_change, crl};
    const struct certificates *certificates = crl->certificates;
    const struct tls_credentials *own = certificates->sides[SIDE_NODE];
    _cleanup_(buffer_deinit) struct buffer in_files = BUFFER_NULL;
    bool applies = own && !crl->ports->options->etcd_rules &&
                   (certificates->signer || tls_has_renewable_certificate(own));

    if (certificates->signer)
        signer_collect_revoked(certificates->signer, &in_files);
    service_keep_revocations(certificates->service, applies ? &keeper : NULL, &in_files);
}

void cluster_crl_start(struct cluster_crl *crl, struct ports *ports,
                       struct certificates *certificates, struct host *host) {
    *crl = (struct cluster_crl){.ports = ports, .certificates = certificates, .host = host};
    certificates->replaced = follow_credentials;
    certificates->replaced_data = crl;
    follow_credentials(crl);
}

void cluster_crl_stop(struct cluster_crl *crl) {
    if (!crl->host)
        return;
    crl->host = NULL;
    crl->certificates->replaced = NULL;
    service_keep_revocations(crl->certificates->service, NULL, NULL);
}

void cluster_crl_deinit(struct cluster_crl *crl) {
    buffer_deinit(&crl->wanted);
    buffer_deinit(&crl->saved);
}
