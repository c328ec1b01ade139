#include "service/auth/ticket.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "base/check.h"
#include "proto/bytes.h"
#include "service/auth/auth.h"
#include "service/core/core.h"

static void hash_secret(const struct ticket_secret *secret,
                        uint8_t ret[static SHA256_DIGEST_LENGTH]) {
    check(SHA256(secret->bytes, sizeof secret->bytes, ret));
}

ProtobufCBinaryData ticket_hash_new(const struct ticket_secret *secret) {
    uint8_t *hash = xmalloc(SHA256_DIGEST_LENGTH);

    hash_secret(secret, hash);
    return bytes_field(hash, SHA256_DIGEST_LENGTH);
}

struct ticket_secret ticket_secret_of_old_password(const Raftkv__V1__PasswordHash *password) {
    struct ticket_secret secret;

    check(SHA256(password->hash.data, password->hash.len, secret.bytes));
    return secret;
}

void ticket_format(const char *user, const struct ticket_secret *secret,
                   char ret[static TICKET_MAX + 1]) {
    char *digits = ret + snprintf(ret, USER_NAME_MAX + 2, "%.*s:", USER_NAME_MAX, user);

    for (size_t i = 0; i < sizeof secret->bytes; i++)
        snprintf(digits + 2 * i, 3, "%02x", secret->bytes[i]);
}

bool ticket_matches(const struct asker *asker, const Raftkv__V1__PasswordHash *password) {
    uint8_t expected[SHA256_DIGEST_LENGTH];

    if (!password || password->hash.len == 0)
        return false;
    if (password->ticket_hash.len == sizeof expected) {
        memcpy(expected, password->ticket_hash.data, sizeof expected);
    } else {
        const struct ticket_secret secret = ticket_secret_of_old_password(password);

        hash_secret(&secret, expected);
    }
    return CRYPTO_memcmp(asker->ticket_hash, expected, sizeof expected) == 0;
}

static bool parse_secret(const char *digits, struct ticket_secret *secret) {
    if (strlen(digits) != 2 * sizeof secret->bytes)
        return false;
    for (size_t i = 0; i < sizeof secret->bytes; i++) {
        int high = OPENSSL_hexchar2int((unsigned char)digits[2 * i]);
        int low = OPENSSL_hexchar2int((unsigned char)digits[2 * i + 1]);

        if (high < 0 || low < 0)
            return false;
        secret->bytes[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

void ticket_identify(const struct service *service, const char *ticket, struct asker *asker) {
    size_t length = strspn(ticket, USER_NAME_CHARACTERS);
    struct ticket_secret secret;
    const struct kv_user *user;

    memset(asker->user, 0, sizeof asker->user);
    asker->password_revision = PASSWORD_UNVERIFIED;
    if (length > USER_NAME_MAX || ticket[length] != ':' ||
        !parse_secret(ticket + length + 1, &secret))
        return;
    memcpy(asker->user, ticket, length);
    hash_secret(&secret, asker->ticket_hash);
    /* From here on it is an ordinary login, which older leaders understand too. */
    user = kv_find_user(service->access, asker->user);
    if (user && ticket_matches(asker, user->stored->password))
        asker->password_revision = user->stored->password_revision;
}
