/*
 * issuer: signs and revokes certificates with the CA in a directory, which it locks meanwhile. The
 * CA keeps a copy of each certificate that it issues, so that a stolen one can be revoked even if
 * its owner no longer has it. The functions' return values are described in
 * tls/certificates/files.h.
 */
#pragma once

#include "tls/certificates/trust.h"
#include "tls/rotation/rotation.h"

struct issuer {
    const char *directory;
    int lock;
    struct authority authority;
    struct trust trust; /* the CA and its CRL, if it has one */
    STACK_OF(X509) * issued;
    /* The state of the CA rotation in which this CA is the old or the new one. It is all zero if
     * there is no such rotation, or if the old CA is no longer trusted. */
    struct rotation rotation;
};

#define ISSUER_NULL ((struct issuer){.lock = -1})

/* Creates a CA in `directory`, and writes its key and then its certificate. If `name` is NULL or
 * `days` is 0, the default is used. Fails with AlreadyExists if one of the files exists and
 * `replace` is false. */
[[nodiscard]] int authority_create(const char *directory, const char *name, unsigned days,
                                   bool replace, X509 **ret, struct failure *failure);

/* Locks the directory and loads the CA. Call issuer_close() afterwards, even after a failure. */
[[nodiscard]] int issuer_open(struct issuer *issuer, const char *directory,
                              struct failure *failure);
/* As issuer_open(), but the error for a missing CA does not advise creating one. This is for
 * revocations, where a new CA would not help. */
[[nodiscard]] int issuer_open_existing(struct issuer *issuer, const char *directory,
                                       struct failure *failure);
void issuer_close(struct issuer *issuer);

/* Returns the CA's CRL, or NULL if nothing has been revoked. */
X509_CRL *issuer_crl(const struct issuer *issuer);
/* Whether the CA has signed the certificate. During a rotation, the old and the new CA both
 * count. */
bool issuer_has_signed(const struct issuer *issuer, X509 *certificate);
/* Counts the certificates that the CA has issued for this key. If `revoked` is true, it counts the
 * revoked ones, and otherwise the others. */
[[nodiscard]] int issuer_count(const struct issuer *issuer, const EVP_PKEY *key, bool revoked);

/* Issues and records a certificate. Refuses a key whose certificates have all been revoked. */
[[nodiscard]] int issuer_sign(struct issuer *issuer, const struct subject *identity, EVP_PKEY *key,
                              const struct terms *terms, X509 **ret, struct failure *failure);
/* Revokes the certificates in `change`, by adding them to the CA's ca.crl. If this CA is being
 * replaced, they are also added to the CRL of the new CA. */
[[nodiscard]] int issuer_revoke(struct issuer *issuer, const struct crl_change *change,
                                struct failure *failure);
