/* certificates: loads and validates a node's TLS files, and warns before they expire. */
#pragma once

#include "cluster/crl_summary.h"
#include "base/wall_clock.h"
#include "config/options.h"
#include "daemon/ports/tls_sides.h"
#include "net/secure.h"
#include "service/service.h"
#include "tls/expiry.h"
#include "tls/renewal.h"
#include "tls/rotation/rotation.h"

struct certificates {
    struct tls_credentials *sides[SIDES]; /* NULL: the side has no certificate of its own */
    uint32_t stamps[SIDES];               /* tls_side_stamp() of the files in use */
    struct signer *signer;                /* NULL: no usable SigningDirectory= */
    bool can_rotate;                      /* SigningDirectory= is the default directory */
    struct rotation rotation;             /* the latest replacement of the signing CA */
    /* The node's last renewed certificate; may be empty. It is kept even if it is not in use,
     * because it may become valid when the clock is corrected. */
    struct buffer renewed;
    bool unsaved;                   /* `renewed` is not in the data directory yet */
    struct crl_summary revocations; /* a summary of the CRLs in use */
    uint64_t reloads;               /* counts the calls of certificates_replace() */
    struct service *service;
    void (*replaced)(void *data); /* called by certificates_replace(); may be NULL */
    void *replaced_data;
    struct wall_span checked; /* the dates for which the last check for expiry holds */
    /* The earliest expiry of each kind of certificate or CRL, as Unix time; 0 if there is none. */
    int64_t expiries[TLS_CRL + 1];
};

/* Returns false, and logs that, if $CREDENTIALS_DIRECTORY is set but inaccessible, even through
 * the running node. That happens to the commands of ExecReload= with PrivateUsers=. */
bool certificates_can_be_checked(void);

/*
 * The next four functions load and validate the TLS files of all sides (tls_sides.h). They renew a
 * certificate that is due, but do not save it. They log warnings, and return 0 or
 * ERROR_INVALID_ARGUMENT with a failure.
 */

/* Validates the files for --check-config. */
[[nodiscard]] int certificates_check(const struct options *options, const char *file,
                                     struct failure *failure);
/* Loads the files at the start. `certificates` must be zeroed. */
[[nodiscard]] int certificates_open(struct certificates *certificates,
                                    const struct options *options, const char *file,
                                    struct failure *failure);
/* The first half of a reload: reads the files into `loaded`. It may run on any thread. Call
 * certificates_release() on `loaded`, even after an error. */
[[nodiscard]] int certificates_read(const struct options *options, const char *file,
                                    struct certificates *loaded, struct failure *failure);
/* The second half of a reload: validates `loaded`, without reading any file. Refuses credentials
 * that have a worse fault than those in use. */
[[nodiscard]] int certificates_prepare(const struct certificates *certificates,
                                       const struct options *options, struct certificates *loaded,
                                       struct failure *failure);

/* Passes the signer to the service, and checks for expiry. A certificate that expires soon causes a
 * warning and an alarm. */
void certificates_watch(struct certificates *certificates, struct service *service);
/* Repeats the check for expiry if the clock has left `checked`, which lasts a day at most. */
void certificates_review(struct certificates *certificates);
/* Renews the node's certificate for new connections. Returns 0 or a positive error code. */
[[nodiscard]] int certificates_renew(struct certificates *certificates, struct failure *failure);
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
void certificates_release(struct certificates *certificates);
