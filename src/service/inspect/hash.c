/*
 * Hashes this node's data. Members of different versions compare the results, so the encoding below
 * is part of the protocol: numbers have 8 bytes, little-endian, and a byte string is preceded by
 * its length. A hash is the first 8 bytes of the SHA-256. It is not a CRC, because it must detect
 * damage that the files' CRCs have missed.
 */
#include <endian.h>
#include <openssl/evp.h>

#include "base/check.h"
#include "kv/mvcc/history.h"
#include "service/core/core.h"
#include "service/core/read.h"
#include "service/inspect/inspect.h"

static EVP_MD_CTX *digest_new(void) {
    EVP_MD_CTX *digest = EVP_MD_CTX_new();

    check(digest && EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1);
    return digest;
}

static void add_number(EVP_MD_CTX *digest, uint64_t number) {
    number = htole64(number);
    check(EVP_DigestUpdate(digest, &number, sizeof number) == 1);
}

static void add_bytes(EVP_MD_CTX *digest, struct bytes bytes) {
    add_number(digest, bytes.size);
    check(EVP_DigestUpdate(digest, bytes.data, bytes.size) == 1);
}

static void add_text(EVP_MD_CTX *digest, const char *text) {
    add_bytes(digest, (struct bytes){(const uint8_t *)text, strlen(text)});
}

/* Returns the hash, and frees the digest. The result is never 0, because 0 means that there is no
 * hash. */
static uint64_t digest_finish(EVP_MD_CTX *digest) {
    uint8_t bytes[EVP_MAX_MD_SIZE];
    uint64_t hash;

    check(EVP_DigestFinal_ex(digest, bytes, NULL) == 1);
    EVP_MD_CTX_free(digest);
    memcpy(&hash, bytes, sizeof hash);
    return be64toh(hash) ?: 1;
}

/* ---- users and roles: by field, because stored messages may keep unknown ones ---- */

static void add_role(EVP_MD_CTX *digest, const Raftkv__V1__AccessRole *role) {
    add_text(digest, role->name);
    add_number(digest, (role->administer ? 1 : 0) | (role->inspect ? 2 : 0));
    add_number(digest, role->n_permissions);
    for (size_t i = 0; i < role->n_permissions; i++) {
        const Raftkv__V1__Permission *permission = role->permissions[i];
        const struct kv_range range =
            permission->range ? kv_range_of(permission->range) : (struct kv_range){0};

        add_number(digest, permission->read != 0);
        add_number(digest, permission->write != 0);
        add_bytes(digest, range.prefix);
        add_bytes(digest, range.from);
        add_bytes(digest, range.to);
    }
}

static void add_user(EVP_MD_CTX *digest, const Raftkv__V1__StoredUser *stored) {
    add_text(digest, stored->user->name);
    add_number(digest, stored->id);
    add_number(digest, stored->user->account);
    add_number(digest, stored->user->n_roles);
    for (size_t i = 0; i < stored->user->n_roles; i++)
        add_text(digest, stored->user->roles[i]);
    add_number(digest, stored->password_revision);
    if (!stored->password)
        return;
    add_number(digest, stored->password->cost);
    add_bytes(digest, bytes_in(stored->password->salt));
    add_bytes(digest, bytes_in(stored->password->hash));
    add_bytes(digest, bytes_in(stored->password->ticket_hash));
}

static uint64_t hash_access(const struct kv_access *access) {
    EVP_MD_CTX *digest = digest_new();

    add_number(digest, kv_access_version(access));
    add_number(digest, kv_access_is_open(access));
    for (size_t i = 0; kv_role_at(access, i); i++)
        add_role(digest, kv_role_at(access, i));
    for (size_t i = 0; kv_user_at(access, i); i++)
        add_user(digest, kv_user_at(access, i));
    return digest_finish(digest);
}

/* ---- keys ---- */

struct hash_read {
    EVP_MD_CTX *digest; /* NULL before the first slice */
    struct kv_scan scan;
    Raftkv__V1__HashResponse result;
};

static bool add_key(void *data, const uint8_t *key, size_t key_size,
                    const struct state_record *record) {
    struct hash_read *hash = data;

    add_bytes(hash->digest, (struct bytes){key, key_size});
    add_bytes(hash->digest, (struct bytes){record->value, record->value_size});
    add_number(hash->digest, record->create_revision);
    add_number(hash->digest, record->modify_revision);
    add_number(hash->digest, record->version);
    add_number(hash->digest, record->lease);
    hash->result.keys++;
    return true;
}

static int step_hash(struct read *read, size_t *) {
    struct hash_read *hash = read->data;

    if (!hash->digest) {
        hash->digest = digest_new();
        raftkv__v1__hash_response__init(&hash->result);
        hash->result.revision = read->slice.revision;
        hash->result.compacted_revision = kv_compacted_revision(read->state);
        /* Users and roles have no history, so hash them only if they are unchanged since the
         * revision. */
        if (kv_access_version(read->access) <= read->slice.revision)
            hash->result.access_hash = hash_access(read->access);
    }
    return kv_scan(&read->slice, &hash->scan, add_key, hash);
}

static void answer_hash(struct read *read) {
    struct hash_read *hash = read->data;

    check(read->result == 0);
    hash->result.hash = digest_finish(TAKE(hash->digest));
    call_answer(read->call, RESPONSE_OF(HASH, hash, &hash->result));
}

static void release_hash(struct read *read) {
    struct hash_read *hash = read->data;

    EVP_MD_CTX_free(hash->digest);
    buffer_deinit(&hash->scan.resume);
}

static void execute_hash(struct call *call) {
    read_start_at(call, true, call->request->hash->revision, call->request->hash->revision);
}

static const struct reader hash_reader = {
    .size = sizeof(struct hash_read),
    .step = step_hash,
    .answer = answer_hash,
    .release = release_hash,
};

const struct request_handler hash_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_HASH,
        .needs = NEEDS_INSPECTOR,
        .execute = execute_hash,
        .reads_state = true,
        .reader = &hash_reader,
    },
    {0},
};
