#include "service/auth/verified.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/limits.h"

enum { ENTRIES_MAX = USERS_MAX };

/* The two halves of one digest. In an entry of the table, `mask` holds the second half XOR the
 * ticket secret. */
struct verified_password {
    uint8_t tag[SHA512_DIGEST_LENGTH - TICKET_SECRET_SIZE];
    uint8_t mask[TICKET_SECRET_SIZE];
};

static void derive(struct bytes stored_hash, const char *password, struct verified_password *ret) {
    check(HMAC(EVP_sha512(), stored_hash.data, (int)stored_hash.size, (const uint8_t *)password,
               strlen(password), (uint8_t *)ret, NULL));
}

void verified_add(struct verified_passwords *verified, struct bytes stored_hash,
                  const char *password, const struct ticket_secret *secret) {
    struct verified_password *entry;

    if (!verified->entries)
        verified->entries = xcalloc(ENTRIES_MAX, sizeof *entry);
    entry = &verified->entries[verified->added++ % ENTRIES_MAX];
    derive(stored_hash, password, entry);
    for (size_t i = 0; i < TICKET_SECRET_SIZE; i++)
        entry->mask[i] ^= secret->bytes[i];
}

bool verified_find(const struct verified_passwords *verified, struct bytes stored_hash,
                   const char *password, struct ticket_secret *ret_secret) {
    const struct verified_password *found = NULL;
    struct verified_password given;

    derive(stored_hash, password, &given);
    for (size_t i = 0; !found && i < MIN(verified->added, ENTRIES_MAX); i++)
        if (CRYPTO_memcmp(verified->entries[i].tag, given.tag, sizeof given.tag) == 0)
            found = &verified->entries[i];
    for (size_t i = 0; found && i < TICKET_SECRET_SIZE; i++)
        ret_secret->bytes[i] = found->mask[i] ^ given.mask[i];
    OPENSSL_cleanse(&given, sizeof given);
    return found;
}

void verified_deinit(struct verified_passwords *verified) {
    if (verified->entries)
        OPENSSL_cleanse(verified->entries, ENTRIES_MAX * sizeof *verified->entries);
    free(verified->entries);
    *verified = (struct verified_passwords){0};
}
