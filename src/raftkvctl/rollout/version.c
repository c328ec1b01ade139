#include "raftkvctl/rollout/version.h"

#include <endian.h>
#include <inttypes.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <sys/param.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/escape.h"
#include "raftkvctl/output/text.h"

/* Encrypted text is the nonce, the tag and the ciphertext of AES-256-GCM. */
enum { NONCE_SIZE = 12, TAG_SIZE = 16, HEADER_SIZE = NONCE_SIZE + TAG_SIZE };

static void add_bytes(EVP_MD_CTX **digest, struct raftkv_bytes bytes) {
    uint64_t size = htole64(bytes.size);

    if (!*digest) {
        *digest = EVP_MD_CTX_new();
        check(*digest && EVP_DigestInit_ex(*digest, EVP_sha256(), NULL));
    }
    check(EVP_DigestUpdate(*digest, &size, sizeof size) &&
          EVP_DigestUpdate(*digest, bytes.data, bytes.size));
}

static void finish_digest(EVP_MD_CTX **digest, struct raftkv_bytes last, uint8_t *ret) {
    add_bytes(digest, last);
    check(EVP_DigestFinal_ex(*digest, ret, NULL));
    EVP_MD_CTX_free(TAKE(*digest));
}

void version_add(struct version_builder *builder, const struct raftkv_item *item) {
    const struct bytes key = {item->key.data, item->key.size};
    const unsigned mode = builder->modes ? file_modes_find(builder->modes, key) : 0;

    add_bytes(&builder->digest, item->key);
    add_bytes(&builder->digest, item->value);
    if (mode != 0) {
        add_bytes(&builder->modes_digest, item->key);
        add_bytes(&builder->modes_digest, raftkv_text(file_mode_text(mode)));
    }
    builder->key_count++;
    builder->last_write = MAX(builder->last_write, item->modify_revision);
}

struct rollout_version version_finish(struct version_builder *builder) {
    struct rollout_version version = {.key_count = builder->key_count,
                                      .last_write = builder->last_write};
    uint8_t public[SHA256_DIGEST_LENGTH], modes[SHA256_DIGEST_LENGTH] = {0};

    finish_digest(&builder->digest, raftkv_text("raftkv rollout 1"), version.secret);
    check(SHA256(version.secret, sizeof version.secret, public));
    text_put_hex(version.id.text, public, sizeof version.id.text / 2);
    /* The secret keeps readers of the reports from guessing the names of private files. */
    if (builder->modes_digest)
        finish_digest(&builder->modes_digest, raftkv_bytes(version.secret, sizeof version.secret),
                      modes);
    if (builder->modes)
        text_put_hex(version.id.modes, modes, sizeof version.id.modes / 2);
    return version;
}

struct version_id version_name(struct version_id id) {
    const uint64_t modes = strtoull(id.modes, NULL, 16);

    if (modes != 0)
        snprintf(id.text, sizeof id.text, "%012" PRIx64,
                 (uint64_t)(strtoull(id.text, NULL, 16) ^ modes) & UINT64_C(0xffffffffffff));
    return id;
}

void version_infer_modes(struct version_id *id, uint64_t revision,
                         const struct rollout_version *current) {
    if (!*id->modes && version_has_contents(*id, current->id) && current->last_write <= revision)
        *id = current->id;
}

struct rollout_version version_of_mirror(const struct raftkv_mirror *mirror,
                                         const struct file_modes *modes) {
    struct version_builder builder = {.modes = modes};

    for (const struct raftkv_item *item = raftkv_mirror_next(mirror, (struct raftkv_bytes){0});
         item; item = raftkv_mirror_next(mirror, item->key))
        if (item->lease == 0)
            version_add(&builder, item);
    return version_finish(&builder);
}

/* ---- encryption ---- */

/* Encrypts or decrypts `message` in place, and returns whether that has succeeded. `size` includes
 * the header. */
static bool run_cipher(const struct rollout_version *version, uint8_t *message, size_t size,
                       bool encrypts) {
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    uint8_t *tag = message + NONCE_SIZE, *text = message + HEADER_SIZE;
    int written = 0;
    bool ok =
        cipher &&
        EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, version->secret, message, encrypts) &&
        EVP_CipherUpdate(cipher, text, &written, text, (int)(size - HEADER_SIZE)) &&
        (encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_SIZE, tag) > 0) &&
        EVP_CipherFinal_ex(cipher, text + written, &written) &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_SIZE, tag) > 0);

    EVP_CIPHER_CTX_free(cipher);
    return ok;
}

char *version_encrypt(const struct rollout_version *version, struct bytes text) {
    size_t size = HEADER_SIZE + text.size;
    _cleanup_free_ uint8_t *message = xmalloc(size);

    memcpy(message + HEADER_SIZE, text.data, text.size);
    if (version->key_count == 0 || RAND_bytes(message, NONCE_SIZE) != 1 ||
        !run_cipher(version, message, size, true))
        return NULL;
    return text_base64(message, size);
}

char *version_decrypt(const struct rollout_version *version, const char *encrypted) {
    _cleanup_free_ uint8_t *message = xmalloc(base64_decoded_max(strlen(encrypted)) + 1);
    size_t size;

    if (!base64_decode_strict(text_bytes(encrypted), message, &size) || size <= HEADER_SIZE ||
        !run_cipher(version, message, size, false))
        return NULL;
    return xasprintf("%.*s", (int)(size - HEADER_SIZE), (const char *)message + HEADER_SIZE);
}
