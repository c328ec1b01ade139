#include "backup/format/bcrypt_password.h"

#include <crypt.h>
#include <ctype.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <sys/random.h>

#include "proto/bytes.h"

enum {
    PREFIX_SIZE = sizeof "$2a$10$" - 1,
    TEXT_SIZE = PREFIX_SIZE + BCRYPT_SALT_SIZE + BCRYPT_DIGEST_SIZE,
    SIGNIFICANT_SIZE = 72, /* bcrypt uses only this many bytes of a password */
    HALF = BCRYPT_DERIVED_SIZE / 2,
};

static bool is_in_alphabet(const uint8_t *text, size_t size) {
    for (size_t i = 0; i < size; i++)
        if (!isascii(text[i]) || (!isalnum(text[i]) && text[i] != '.' && text[i] != '/'))
            return false;
    return true;
}

static bool is_valid_cost(uint32_t cost) {
    return cost >= BCRYPT_COST_MIN && cost <= BCRYPT_COST_MAX;
}

static bool is_variant(uint8_t letter) {
    return letter == 'a' || letter == 'b' || letter == 'y';
}

bool bcrypt_parse(struct bytes text, struct bcrypt_hash *ret) {
    const uint8_t *at = text.data;

    if (text.size != TEXT_SIZE || memcmp(at, "$2", 2) != 0 || !is_variant(at[2]) || at[3] != '$' ||
        !isdigit(at[4]) || !isdigit(at[5]) || at[6] != '$' ||
        !is_in_alphabet(at + PREFIX_SIZE, TEXT_SIZE - PREFIX_SIZE))
        return false;
    ret->cost = (uint32_t)((at[4] - '0') * 10 + (at[5] - '0'));
    memcpy(ret->salt, at + PREFIX_SIZE, sizeof ret->salt);
    memcpy(ret->digest, at + PREFIX_SIZE + sizeof ret->salt, sizeof ret->digest);
    return is_valid_cost(ret->cost);
}

static void expand(const char *digest, uint8_t ret[static BCRYPT_DERIVED_SIZE]) {
    SHA512((const uint8_t *)digest, BCRYPT_DIGEST_SIZE, ret);
}

void bcrypt_store(const struct bcrypt_hash *hash, struct bcrypt_record *ret) {
    uint8_t derived[BCRYPT_DERIVED_SIZE];

    expand(hash->digest, derived);
    memcpy(ret->salt, hash->salt, sizeof ret->salt);
    memcpy(ret->hash, derived, HALF);
    SHA256(derived + HALF, HALF, ret->ticket_hash);
    raftkv__v1__password_hash__init(&ret->message);
    ret->message.bcrypt_cost = hash->cost;
    ret->message.salt = bytes_field(ret->salt, sizeof ret->salt);
    ret->message.hash = bytes_field(ret->hash, HALF);
    ret->message.ticket_hash = bytes_field(ret->ticket_hash, HALF);
}

/* Stores a password that no login matches: no input is known whose SHA-512 starts with these zeros,
 * or whose SHA-256 is all zeros. */
void bcrypt_store_locked(struct bcrypt_record *ret) {
    struct bcrypt_hash hash = {.cost = BCRYPT_COST_MIN};

    memset(hash.salt, '.', sizeof hash.salt);
    bcrypt_store(&hash, ret);
    memset(ret->hash, 0, sizeof ret->hash);
    memset(ret->ticket_hash, 0, sizeof ret->ticket_hash);
}

bool bcrypt_load(const Raftkv__V1__PasswordHash *stored, struct bcrypt_hash *ret) {
    if (!is_valid_cost(stored->bcrypt_cost) || stored->salt.len != BCRYPT_SALT_SIZE ||
        stored->hash.len != HALF || !is_in_alphabet(stored->salt.data, BCRYPT_SALT_SIZE))
        return false;
    ret->cost = stored->bcrypt_cost;
    memcpy(ret->salt, stored->salt.data, sizeof ret->salt);
    return true;
}

/* Always computes bcrypt's variant "2b". Go does the same, regardless of the variant in a hash. */
bool bcrypt_derive(const struct bcrypt_hash *setting, const char *password,
                   uint8_t ret[static BCRYPT_DERIVED_SIZE]) {
    _cleanup_free_ struct crypt_data *memory = xcalloc(1, sizeof *memory);
    const char *text;
    bool made;

    snprintf(memory->setting, sizeof memory->setting, "$2b$%02u$%.*s", setting->cost,
             BCRYPT_SALT_SIZE, setting->salt);
    snprintf(memory->input, sizeof memory->input, "%.*s", SIGNIFICANT_SIZE, password);
    text = crypt_rn(memory->input, memory->setting, memory, sizeof *memory);
    made = text && strlen(text) == TEXT_SIZE;
    if (made)
        expand(text + TEXT_SIZE - BCRYPT_DIGEST_SIZE, ret);
    explicit_bzero(memory, sizeof *memory);
    return made;
}

int bcrypt_generate(const char *password, char **ret, struct failure *failure) {
    enum { ETCD_COST = 10 };
    _cleanup_free_ struct crypt_data *memory = xcalloc(1, sizeof *memory);
    const char *text = NULL;
    char salt[16];

    if (strlen(password) > SIGNIFICANT_SIZE)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The password is too long; etcd's limit is %d bytes.", SIGNIFICANT_SIZE);
    if (getentropy(salt, sizeof salt) == 0 &&
        crypt_gensalt_rn("$2b$", ETCD_COST, salt, sizeof salt, memory->setting,
                         sizeof memory->setting))
        text = crypt_rn(password, memory->setting, memory, sizeof *memory);
    if (text)
        *ret = xstrdup(text);
    explicit_bzero(memory, sizeof *memory);
    return text ? 0 : failure_set(failure, ERROR_INTERNAL, "libcrypt cannot compute bcrypt.");
}
