/*
 * A version identifies the contents of a prefix. It is a digest of the keys and their values, so it
 * does not depend on when or how they were written.
 *
 * The files' modes belong to the version too, but have a digest of their own. Programs of 0.13.0
 * know only the first digest, and must still recognize a version that has stopped a rollout.
 *
 * The output of a failed check may quote secrets from the files, and a user may be allowed to read
 * the reports but not the files. So a report has that output encrypted. The key is the SHA-256
 * digest of the version's contents, and the version's public ID is a digest of that key.
 */
#pragma once

#include <openssl/evp.h>

#include "base/memory.h"
#include "library/raftkv.h"
#include "raftkvctl/compare/file_modes.h"

struct version_id {
    char text[13]; /* hexadecimal digits; empty if the version is unknown */
    /* The digest of the modes, or zeros if all files are ordinary. It is empty in a record of
     * 0.13.0; see version_infer_modes(). */
    char modes[13];
};

struct rollout_version {
    struct version_id id;
    size_t key_count;
    uint64_t last_write; /* the highest modify revision of the keys */
    /* A digest of the version's keys and values. It serves as an encryption key, because only a
     * user who may read all those keys can compute it. */
    uint8_t secret[32];
};

static inline bool version_has_contents(struct version_id a, struct version_id b) {
    return strcmp(a.text, b.text) == 0;
}

static inline bool version_equal(struct version_id a, struct version_id b) {
    return version_has_contents(a, b) && strcmp(a.modes, b.modes) == 0;
}

/* Returns, in `text`, the one name under which users see both digests. */
struct version_id version_name(struct version_id id);
/* Completes an ID without modes that was recorded at `revision`. A mode changes only together with
 * its key. So if the keys are those of `current`, and none has been written since, the modes are
 * the current ones too. Otherwise they stay unknown, and the ID equals no current version. */
void version_infer_modes(struct version_id *id, uint64_t revision,
                         const struct rollout_version *current);

/* Computes a version from keys, which must be added in ascending order. Set `modes`, and zero the
 * rest, before adding the first key. */
struct version_builder {
    const struct file_modes *modes; /* NULL: the ID gets no digest of modes */
    EVP_MD_CTX *digest, *modes_digest;
    size_t key_count;
    uint64_t last_write;
};

void version_add(struct version_builder *builder, const struct raftkv_item *item);
/* Returns the version of the added keys, and releases the builder. */
struct rollout_version version_finish(struct version_builder *builder);

/* Computes the version of the keys in the mirror. Keys with a lease do not count, because they do
 * not come from a push. */
struct rollout_version version_of_mirror(const struct raftkv_mirror *mirror,
                                         const struct file_modes *modes);

/* Encrypts `text` so that only a user who may read all keys of the version can decrypt it. Returns
 * malloc'd base64. Returns NULL for a version without keys, whose secret anyone could compute. */
char *version_encrypt(const struct rollout_version *version, struct bytes text);
/* Decrypts a result of version_encrypt(). Returns a malloc'd string, or NULL if the text was not
 * encrypted with this version's secret. */
char *version_decrypt(const struct rollout_version *version, const char *encrypted);
