/*
 * A ticket proves a login with each request; etcd calls it a token. Its form is USER:SECRET.
 *
 * scrypt derives 64 bytes from a password. The first half is the stored hash, and the second is the
 * secret, of which the state holds only the SHA-256 (as SCRAM does, RFC 5802). So every member can
 * check a ticket with one fast hash, a login writes nothing, and a backup reveals no ticket. A new
 * password has a new salt, which invalidates the ticket.
 *
 * A password from before protocol 5 has no stored SHA-256. Its secret is derived from its hash.
 */
#pragma once

#include "service/service.h"

enum { TICKET_SECRET_SIZE = 32, TICKET_MAX = USER_NAME_MAX + 1 + 2 * TICKET_SECRET_SIZE };

/* Replaces the asker's user with the one in the ticket. An invalid ticket is refused later, when a
 * request is authorized: this node may not have applied the password yet. */
void ticket_identify(const struct service *service, const char *ticket, struct asker *asker);

/* ---- private to this folder ---- */

struct ticket_secret {
    uint8_t bytes[TICKET_SECRET_SIZE];
};

/* For PasswordHash.ticket_hash; the caller frees the data. */
ProtobufCBinaryData ticket_hash_new(const struct ticket_secret *secret);
struct ticket_secret ticket_secret_of_old_password(const Raftkv__V1__PasswordHash *password);
void ticket_format(const char *user, const struct ticket_secret *secret,
                   char ret[static TICKET_MAX + 1]);
/* Whether asker->ticket_hash belongs to the password, which may be NULL. On any thread. */
bool ticket_matches(const struct asker *asker, const Raftkv__V1__PasswordHash *password);
