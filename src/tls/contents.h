/* contents: the parsed TLS files. They can also be assembled in memory, to validate them before
 * they are written. */
#pragma once

#include "tls/certificates/trust.h"
#include "tls/credentials.h"

struct tls_contents {
    STACK_OF(X509) * chain; /* the certificate, then its intermediate CAs; NULL: none */
    EVP_PKEY *key;
    struct trust trust;
};

/* Appends a file's contents to `text`. If `secret` is set, a world-readable file is refused, unless
 * it is a mounted secret. */
[[nodiscard]] int tls_read_file(const char *path, bool secret, struct buffer *text,
                                struct failure *failure);

/* Fills zero-initialized contents, which need tls_contents_deinit() even after a failure.
 * Fails as tls_credentials_load() does. */
[[nodiscard]] int tls_contents_read(struct tls_contents *contents, const struct tls_files *files,
                                    struct failure *failure);
void tls_contents_deinit(struct tls_contents *contents);

/* Like tls_credentials_load(), but from `contents`, which the caller still owns. The paths in
 * `files` are used only in messages. */
[[nodiscard]] int tls_credentials_new(struct tls_credentials **ret,
                                      const struct tls_contents *contents,
                                      const struct tls_files *files, struct failure *failure);
