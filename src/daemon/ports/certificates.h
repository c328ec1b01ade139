/* certificates: loads and validates a node's TLS files, and warns before they expire. */
#pragma once

#include <uv.h>

#include "base/cluster/crl_summary.h"
#include "config/options.h"
#include "daemon/ports/tls_sides.h"
#include "net/secure.h"
#include "service/service.h"
#include "tls/expiry.h"
#include "tls/renewal.h"
#include "tls/rotation/rotation.h"

struct certificates {
    struct tls_credentials *sides[SIDES]; /* NULL: the side has no certificate of its own */
    uint32_t stamps[SIDES];               /* of the files that are in use */
    struct signer *signer;                /* NULL: no usable SigningDirectory= */
    bool can_rotate;                      /* SigningDirectory= is the default directory */
    struct rotation rotation;             /* the latest replacement of the signing CA */
    struct buffer renewed;                /* the node's own certificate, if that is a renewed one */
    bool unsaved;                         /* `renewed` is not in the data directory yet */
    struct crl_summary revocations;       /* of the CRLs in use */
    uint64_t reloads;                     /* counts the calls of certificates_replace() */
    struct service *service;
    uv_timer_t timer;              /* of the next expiry check */
    int64_t expiries[TLS_CRL + 1]; /* the earliest of each kind, as Unix time; 0: none */
};

/*
 * The next four functions load and validate the TLS files of all sides (tls_sides.h). They renew a
 * certificate that is due, but do not save it. They log warnings, and return 0 or
 * ERROR_INVALID_ARGUMENT with a failure.
 */

/* Validates the files for --check-config. */
int certificates_check(const struct options *options, const char *file, struct failure *failure);
/* Loads the files at the start, after certificates_init(). */
int certificates_open(struct certificates *certificates, const struct options *options,
                      const char *file, struct failure *failure);
/* The first half of a reload, on any thread. Call certificates_release() on `loaded`, even after an
 * error. */
int certificates_read(const struct options *options, const char *file, struct certificates *loaded,
                      struct failure *failure);
/* The second half of a reload, which reads no file. Refuses files that are worse than those in
 * use. */
int certificates_prepare(const struct certificates *certificates, const struct options *options,
                         struct certificates *loaded, struct failure *failure);

void certificates_init(struct certificates *certificates, uv_loop_t *loop);
/* Gives the service the signer, and starts the daily expiry warnings and the alarm. */
void certificates_watch(struct certificates *certificates, struct service *service);
/* Renews the node's certificate for new connections. Returns 0 or a positive error code. */
int certificates_renew(struct certificates *certificates, struct failure *failure);
void certificates_add_statistics(const struct certificates *certificates,
                                 struct statistics *statistics);
/* The TLS rules for the peer port, the client port and the etcd port. */
struct secure_rules certificates_peer_rules(const struct certificates *certificates,
                                            const struct options *options);
struct secure_rules certificates_client_rules(const struct certificates *certificates,
                                              const struct options *options);
struct secure_rules certificates_etcd_rules(const struct certificates *certificates,
                                            const struct options *options);
/* Takes over the credentials of `newer`. Call it after the ports have switched to them. */
void certificates_replace(struct certificates *certificates, struct certificates *newer);
/* Frees only the credentials, the signer and the renewed certificate. */
void certificates_release(struct certificates *certificates);
void certificates_close(struct certificates *certificates);
