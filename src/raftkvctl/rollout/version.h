/*
 * A version identifies the contents of a prefix. It is a digest of the keys and their values, so it
 * does not depend on when or how they were written.
 *
 * The output of a failed check may quote secrets from the files, and a user may be allowed to read
 * the reports but not the files. So a report has that output encrypted. The key is the SHA-256
 * digest of the version's contents, and the version's public ID is a digest of that key.
 */
#pragma once

#include <openssl/evp.h>

#include "base/memory.h"
#include "library/raftkv.h"

struct version_id {
    char text[13]; /* hexadecimal digits; empty if the version is unknown */
};

struct rollout_version {
    struct version_id id;
    size_t key_count;
    /* A digest of the version's keys and values. It serves as an encryption key, because only a
     * user who may read all those keys can compute it. */
    uint8_t secret[32];
};

static inline bool version_equal(struct version_id a, struct version_id b) {
    return strcmp(a.text, b.text) == 0;
}

/* Computes a version from keys, which must be added in ascending order. Zero the struct before
 * adding the first key. */
struct version_builder {
    EVP_MD_CTX *digest;
    size_t key_count;
};

void version_add(struct version_builder *builder, const struct raftkv_item *item);
/* Returns the version of the added keys, and releases the builder. */
struct rollout_version version_finish(struct version_builder *builder);

/* Computes the version of the keys in the mirror. Keys with a lease do not count, because they do
 * not come from a push. */
struct rollout_version version_of_mirror(const struct raftkv_mirror *mirror);

/* Encrypts `text` so that only a user who may read all keys of the version can decrypt it. Returns
 * malloc'd base64. Returns NULL for a version without keys, whose secret anyone could compute. */
char *version_encrypt(const struct rollout_version *version, struct bytes text);
/* Decrypts a result of version_encrypt(). Returns a malloc'd string, or NULL if the text was not
 * encrypted with this version's secret. */
char *version_decrypt(const struct rollout_version *version, const char *encrypted);
