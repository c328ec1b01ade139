#include "daemon/ports/cluster_crl.h"

#include "base/journal.h"
#include "service/auth/revocations.h"
#include "service/cluster/revocations.h"
#include "tls/certificates/files.h"
#include "tls/certificates/serial.h"
#include "tls/revocations.h"

enum { SHORT_CRL_MAX = 200 }; /* entries */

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
    if (!crl->host || crl->job_runs || crl->wanted.size == 0 ||
        bytes_compare(buffer_bytes(&crl->wanted), buffer_bytes(&crl->saved)) == 0)
        return;
    buffer_set(&crl->saved, buffer_bytes(&crl->wanted));
    crl->job = (struct job){.run = run_save, .done = finish_save};
    crl->job_runs = true;
    crl->host->submit(crl->host, LANE_BACKGROUND, &crl->job);
}

/* ---- changes ---- */

static void sign_and_save(struct cluster_crl *crl);

static void run_signing(struct job *job) {
    struct cluster_crl_signing *signing = container_of(job, struct cluster_crl_signing, job);

    signing->result = signer_crl_order_run(&signing->order, &signing->text, &signing->failure);
}

static void finish_signing(struct job *job) {
    struct cluster_crl *crl = container_of(job, struct cluster_crl, signing.job);
    struct cluster_crl_signing *signing = &crl->signing;

    if (signing->result != 0)
        journal(LOG_WARNING, "Cannot sign the cluster's CRL, which is in force: %s",
                signing->failure.message);
    else if (crl->host && signing->reloads == crl->certificates->reloads)
        signer_deliver_crl(crl->certificates->signer, &signing->text);
    buffer_deinit(&signing->text);
    signing->runs = false;
    sign_and_save(crl);
}

/* A short CRL is signed at once, so that the very next certificate comes with it. */
static void sign_and_save(struct cluster_crl *crl) {
    _cleanup_(buffer_deinit) struct buffer authority = BUFFER_NULL;
    struct cluster_crl_signing *signing = &crl->signing;
    struct signer *signer = crl->certificates->signer;

    if (!crl->host || !signer || !crl->has_revocations || signing->runs)
        return;
    if (!signer_order_crl(signer, &signing->order)) {
        crl->wanted.size = 0;
        signer->export_authority(signer, &authority, &crl->wanted, NULL);
        save_if_needed(crl);
        return;
    }
    signing->job = (struct job){.run = run_signing, .done = finish_signing};
    signing->reloads = crl->certificates->reloads;
    signing->runs = true;
    if (revoked_set_count(&signing->order.entries) > SHORT_CRL_MAX) {
        crl->host->submit(crl->host, LANE_BACKGROUND, &signing->job);
        return;
    }
    run_signing(&signing->job);
    finish_signing(&signing->job);
}

static void take_change(void *data, const struct buffer *listed, const struct buffer *all) {
    struct cluster_crl *crl = data;
    struct certificates *certificates = crl->certificates;

    if (tls_set_listed_revocations(certificates->sides[SIDE_NODE], listed))
        ports_set_rules(crl->ports, certificates);
    certificates->revocations = tls_summarize_revocations(certificates->sides, SIDES);
    service_set_revocations(certificates->service, &certificates->revocations);
    /* An empty state, as during a repair, must not shorten the file. */
    crl->has_revocations = all->size > 0;
    if (certificates->signer)
        signer_revoke(certificates->signer, all);
    sign_and_save(crl);
}

/* Only certificates from raftkv's own CA have the serial numbers that the cluster can revoke. */
static void follow_credentials(void *data) {
    struct cluster_crl *crl = data;
    const struct revocation_keeper keeper = {serial_bytes_of_user, take_change, crl,
                                             serial_bytes_of_machine};
    const struct certificates *certificates = crl->certificates;
    const struct tls_credentials *own = certificates->sides[SIDE_NODE];
    bool applies = own && !crl->ports->options->etcd_rules &&
                   (certificates->signer || tls_has_renewable_certificate(own));

    service_keep_revocations(certificates->service, applies ? &keeper : NULL,
                             certificates->signer ? signer_revoked_in_files(certificates->signer)
                                                  : NULL);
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
