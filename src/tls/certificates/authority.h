/* The part of certificates.h that the daemon needs. It leaves out struct subject. */
#pragma once

#include <openssl/types.h>

#include "base/error.h"
#include "base/memory.h"

struct authority {
    X509 *certificate;
    EVP_PKEY *key;
};

void authority_deinit(struct authority *authority);
/* Checks that the certificate is a CA's, and belongs to the key. */
[[nodiscard]] int authority_check_key(const struct authority *authority, struct failure *failure);
/* Checks that the CA can sign certificates now. */
[[nodiscard]] int authority_check(const struct authority *authority, struct failure *failure);
/* When the CA was created, in seconds since 1970, by the clock of the machine that did so. */
int64_t authority_created_at(const X509 *authority);
/* Whether both certificates have the same key, and so stand for the same CA. */
bool authority_is_same(const X509 *a, const X509 *b);
/* authority_id() of a CA equals certificate_issuer_id() of each certificate that the CA has issued.
 * The number comes from the CA's key identifier, and is 0 if the certificate lacks that
 * identifier. */
uint64_t authority_id(X509 *authority);
uint64_t certificate_issuer_id(X509 *certificate);

/*
 * Replaces the certificate of a self-signed CA. The new certificate has the same name and key, and
 * is valid for `days` days from now. Certificates that the CA has issued keep their dates.
 */
[[nodiscard]] int authority_extend(struct authority *authority, unsigned days,
                                   struct failure *failure);
/* When authority_extend() extended the CA, in seconds since 1970; 0: never. */
int64_t authority_extended_at(const X509 *authority);

/* Erases the contents, then frees the buffer. */
void secret_buffer_deinit(struct buffer *buffer);
