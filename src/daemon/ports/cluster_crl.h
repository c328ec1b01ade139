/*
 * cluster_crl: enforces the cluster's revocations on the node's ports, and keeps the node's own CRL
 * current. A node with the CA's key delivers that CRL with each certificate. It also saves it as
 * ca.crl in the data directory, where raftkvctl finds it, as for a restore.
 */
#pragma once

#include "cluster/host.h"
#include "daemon/ports/ports.h"
#include "tls/certificates/signer.h"

struct cluster_crl_signing {
    struct job job;
    bool runs;
    uint64_t reloads; /* certificates->reloads when the order was made */
    struct signer_crl_order order;
    struct buffer text;
    int result;
    struct failure failure;
};

struct cluster_crl {
    struct ports *ports;
    struct certificates *certificates;
    struct host *host;    /* NULL: stopped */
    bool has_revocations; /* the node's state has any */
    struct cluster_crl_signing signing;
    struct buffer wanted, saved; /* the CRL as text; `saved` belongs to the job while that runs */
    struct job job;
    bool job_runs;
    int result;
    struct failure failure;
};

/* Call it once the ports are open. */
void cluster_crl_start(struct cluster_crl *crl, struct ports *ports,
                       struct certificates *certificates, struct host *host);
/* Call it before the ports close. */
void cluster_crl_stop(struct cluster_crl *crl);
/* Call it once the lanes are idle. */
void cluster_crl_deinit(struct cluster_crl *crl);
