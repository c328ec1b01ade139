/*
 * A ticket proves a login with each request; etcd calls it a token.
 *
 * scrypt derives 64 bytes from a password. The first half is the stored hash, and the second is the
 * secret, of which the state holds only the SHA-256. A ticket is USER:PROOF followed by the time of
 * the login, in hexadecimal. As in SCRAM (RFC 5802), the proof is the secret XOR a mask:
 *
 *   mask = SHA-256(SHA-256(secret), cluster ID, time of the login)
 *
 * A member removes the mask, and compares the hash of the result. So a login writes nothing, a
 * backup reveals no ticket, and a ticket does not let its holder make one for another time or
 * cluster. A new password has a new salt, which invalidates the ticket.
 *
 * A password from before protocol 5 has no stored SHA-256; its secret is derived from its hash.
 */
#pragma once

#include "service/service.h"

enum {
    TICKET_SECRET_SIZE = 32,
    TICKET_MAX = USER_NAME_MAX + 1 + 2 * (TICKET_SECRET_SIZE + sizeof(uint64_t)),
};

/* Makes this node refuse tickets older than `milliseconds`. With 0, tickets do not expire.
 * If `is_renewed` is set, the age counts from the last use. */
void ticket_set_lifetime(struct service *service, uint64_t milliseconds, bool is_renewed);

/* Replaces the asker's user with the one in the ticket. An invalid ticket is refused later, when a
 * request is authorized: this node may not have applied the password yet. Only this function checks
 * the lifetime, so a stream outlives the ticket that it was opened with. */
void ticket_identify(const struct service *service, const char *ticket, struct asker *asker);
/* Like ticket_identify(), but also accepts an expired ticket, so use the asker only to renew
 * leases. Some clients never log in again for a renewal. And a ticket that is in use on one member
 * has expired on the others, so those clients would lose their leases with that member. */
void ticket_identify_for_renewal(const struct service *service, const char *ticket,
                                 struct asker *asker);

/* ---- private to this folder ---- */

struct ticket_secret {
    uint8_t bytes[TICKET_SECRET_SIZE];
};

/* Returns the value for PasswordHash.ticket_hash. The caller frees the data. */
ProtobufCBinaryData ticket_hash_new(const struct ticket_secret *secret);
struct ticket_secret ticket_secret_of_old_password(const Raftkv__V1__PasswordHash *password);
void ticket_issue(const struct service *service, const char *user,
                  const struct ticket_secret *secret, char ret[static TICKET_MAX + 1]);
/* Whether the asker's ticket was issued for this password. `password` may be NULL. Safe on any
 * thread. */
bool ticket_matches(const struct asker *asker, const Raftkv__V1__PasswordHash *password);
