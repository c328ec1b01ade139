/*
 * signer: the interface through which the service uses the node's copy of the CA. The daemon's
 * implementation is in src/tls/certificates; the simulator and unit tests have their own.
 *
 * The functions run on the loop thread. They use no disk, and take about a millisecond. They return
 * 0, or a positive enum error_code with a failure. Certificates, requests and keys are in PEM
 * format, and are appended to the buffers.
 */
#pragma once

#include "cluster/certificate_id.h"
#include "base/error.h"
#include "base/memory.h"

enum { SIGNER_HASH_SIZE = 32, SIGNER_NAME_MAX = 64 };

struct signing_order {
    bool for_node;
    const char *name;
    const char *addresses; /* of a node: hosts, separated by commas; may be NULL */
    struct bytes request;  /* the certificate request, of which only the public key is used */
    /* If this order repeats an earlier one, the time of the first order, in seconds since 1970.
     * That keeps the repetition from undoing a revocation. 0: right after revoked_at(). */
    int64_t first_issued;
    uint64_t invitation; /* the ID of a user's invitation; see struct certificate_id */
};

struct signer {
    uint8_t fingerprint[SIGNER_HASH_SIZE]; /* SHA-256 of the CA's certificate */
    uint64_t lifetime_ms;                  /* of the certificates that it issues */
    struct bytes trusted;                  /* the certificates of all CAs that the node trusts */
    bool is_rotating;                      /* the CA is being replaced */
    /* Revocations from before this time, in seconds since 1970, concern only CAs that the node no
     * longer trusts. It is 0 while the node trusts more than one CA. */
    int64_t obsolete_before;
    /* `invitation_key` is a secret that is derived from the CA's key. Only a CA that was created by
     * "certificate rotate" has one. */
    bool has_invitation_key;
    uint8_t invitation_key[SIGNER_HASH_SIZE];

    /* Verifies a certificate request, and returns the SHA-256 of its public key. */
    int (*inspect)(const struct signer *signer, struct bytes request,
                   uint8_t ret_key_hash[SIGNER_HASH_SIZE], struct failure *failure);
    /* When the certificates of this name were last revoked, in seconds since 1970; 0: never. */
    int64_t (*revoked_at)(const struct signer *signer, bool of_node, const char *name);
    /* Identifies a certificate that sign() has returned, or renew() has accepted. */
    struct certificate_id (*identify)(struct bytes certificate);
    /* Issues a renewable certificate. */
    int (*sign)(const struct signer *signer, const struct signing_order *order, struct buffer *ret,
                struct failure *failure);
    /* Issues a user's renewable certificate again, and returns the user's name with it. */
    int (*renew)(const struct signer *signer, struct bytes certificate, bool even_if_expired,
                 char ret_user[SIGNER_NAME_MAX + 1], struct buffer *ret, struct failure *failure);
    /* While is_rotating: whether renew() would move this certificate to the new CA. */
    bool (*changes_authority)(const struct signer *signer, struct bytes certificate);
    /* Exports the CA's certificate, its CRL if it has one, and its key. `ret_key` may be NULL;
     * erase its contents after use. */
    void (*export_authority)(const struct signer *signer, struct buffer *ret_certificate,
                             struct buffer *ret_crl, struct buffer *ret_key);
};
