/* Looks up the certificates in a user's record. */
#pragma once

#include "cluster/revoked_set.h"
#include "proto/unpack.h"

enum { CERTIFICATE_ORIGIN_MAX = 64 }; /* bytes of UserCertificate.host and .address */

/* Converts a certificate's ID to a UserCertificate, which points into `id`. */
Raftkv__V1__UserCertificate user_certificate_of(const struct certificate_id *id);
/* Describes the certificate that a user has obtained with this invitation, which must have been
 * used. The serial is left empty. */
Raftkv__V1__UserCertificate
user_certificate_of_invitation(const Raftkv__V1__Invitation *invitation);
/* Compares in the order of User.certificates. Returns 0 if both are the same certificate. */
[[nodiscard]] int user_certificate_compare(const Raftkv__V1__UserCertificate *a,
                                           const Raftkv__V1__UserCertificate *b);
/* Returns the user's record of this certificate, or NULL. */
Raftkv__V1__UserCertificate *user_certificate_find(const Raftkv__V1__User *user,
                                                   const Raftkv__V1__UserCertificate *wanted);
/* Whether the certificate is revoked, either individually or through User.revoked_until. */
bool user_certificate_is_revoked(const Raftkv__V1__User *user,
                                 const Raftkv__V1__UserCertificate *certificate);
bool user_has_revocations(const Raftkv__V1__User *user);

/* The revocations that belong to no current user are the certificates of a user with this name.
 * No real user can have it, and it sorts after all others. */
#define REVOCATION_LIST "~revoked"

/* Both add to a set, and leave it unsorted. A certificate without a serial number is skipped. */
void certificates_collect_revoked(Raftkv__V1__UserCertificate *const *certificates, size_t count,
                                  struct buffer *set);
void user_collect_revoked(const Raftkv__V1__User *user, user_serial_function *serial_of_user,
                          struct buffer *set);
/* Returns the entries of a set as a list of certificates, which points into the set. It is one
 * allocation, for free(). */
Raftkv__V1__UserCertificate **certificates_of_revoked_set(const struct buffer *set);
