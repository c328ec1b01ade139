/* Generates certificates for tests: a CA, and certificates that it signs. */
#pragma once

#include "tls/credentials.h"

struct authority;

struct wanted {
    const char *name;         /* common name */
    const char *usage;        /* extended key usage, as openssl's configuration has it */
    const char *alternatives; /* subject alternative names; NULL: none */
    long begin, end;          /* in seconds from now; both 0: an hour around now */
};

#define USAGE_NODE "serverAuth,clientAuth"
#define USAGE_USER "clientAuth"

struct authority *authority_new(const char *name);
struct authority *authority_free(struct authority *authority);
/* The SHA-256 hash of the CA's certificate. */
void authority_fingerprint(const struct authority *authority, uint8_t ret[static 32]);

/* Writes ca.crt, tls.crt and tls.key into a directory. */
void authority_sign(const struct authority *authority, const char *directory,
                    const struct wanted *wanted);
/* Like authority_sign(), but returns loaded credentials instead of writing files. */
struct tls_credentials *authority_credentials(const struct authority *authority,
                                              const struct wanted *wanted);
/* Reads the TLS files in a directory. Free the result with files_free(). */
struct tls_files files_of(const char *directory);
void files_free(struct tls_files *files);
