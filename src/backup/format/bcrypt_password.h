/*
 * How a password from etcd is stored. The SHA-512 of its bcrypt digest takes the place of the 64
 * bytes that scrypt derives from other passwords: the first half is the stored hash, and the second
 * is the secret of its tickets (service/auth/ticket.h). The digest itself is not stored, so a
 * backup reveals no ticket. etcd's own file has the digest, so it does reveal the tickets until the
 * password is changed.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "proto/unpack.h"

enum {
    BCRYPT_COST_MIN = 4,
    BCRYPT_COST_MAX = 14, /* hashing then takes about a second; etcd's default is 10 */
    BCRYPT_SALT_SIZE = 22,
    BCRYPT_DIGEST_SIZE = 31,
    BCRYPT_DERIVED_SIZE = 64,
};

/* The parts of "$2a$COST$SALTDIGEST". The texts are not terminated. */
struct bcrypt_hash {
    uint32_t cost;
    char salt[BCRYPT_SALT_SIZE], digest[BCRYPT_DIGEST_SIZE];
};

/* `message` points into the other fields, so the record must not be moved. */
struct bcrypt_record {
    Raftkv__V1__PasswordHash message;
    char salt[BCRYPT_SALT_SIZE];
    uint8_t hash[BCRYPT_DERIVED_SIZE / 2], ticket_hash[BCRYPT_DERIVED_SIZE / 2];
};

/* False if the text is malformed, or its cost is out of range. */
bool bcrypt_parse(struct bytes text, struct bcrypt_hash *ret);
void bcrypt_store(const struct bcrypt_hash *hash, struct bcrypt_record *ret);
/* Stores a password that no login and no ticket matches. */
void bcrypt_store_locked(struct bcrypt_record *ret);

/* Takes the cost and the salt from a stored password. Returns false if it is not a valid bcrypt
 * record. */
bool bcrypt_load(const Raftkv__V1__PasswordHash *stored, struct bcrypt_hash *ret);
/* Hashes a password with the cost and salt of `setting`. Returns false if libcrypt cannot. */
bool bcrypt_derive(const struct bcrypt_hash *setting, const char *password,
                   uint8_t ret[static BCRYPT_DERIVED_SIZE]);

/* Hashes a new password as etcd would, with a random salt. The text is malloc'd.
 * ERROR_INVALID_ARGUMENT: the password is too long. */
[[nodiscard]] int bcrypt_generate(const char *password, char **ret, struct failure *failure);
