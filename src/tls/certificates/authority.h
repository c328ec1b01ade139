/* The part of certificates.h that the daemon needs, where "struct identity" is that of a member. */
#pragma once

#include <openssl/types.h>

#include "base/error.h"
#include "base/memory.h"

struct authority {
    X509 *certificate;
    EVP_PKEY *key;
};

void authority_deinit(struct authority *authority);
/* Checks that the CA can sign certificates now. */
int authority_check(const struct authority *authority, struct failure *failure);

/* Erases the contents, then frees the buffer. */
void secret_buffer_deinit(struct buffer *buffer);
