/* Looks up the certificates in a user's record. */
#pragma once

#include "base/cluster/certificate_id.h"
#include "proto/unpack.h"

enum { CERTIFICATE_ORIGIN_MAX = 64 }; /* bytes of UserCertificate.host and .address */

/* The result points into `id`. */
Raftkv__V1__UserCertificate user_certificate_of(const struct certificate_id *id);
/* For a user's invitation that has been used. The serial is unknown. */
Raftkv__V1__UserCertificate
user_certificate_of_invitation(const Raftkv__V1__Invitation *invitation);
/* The order of User.certificates. Returns 0 for the same certificate. */
int user_certificate_compare(const Raftkv__V1__UserCertificate *a,
                             const Raftkv__V1__UserCertificate *b);
/* Returns the user's record of this certificate, or NULL. */
Raftkv__V1__UserCertificate *user_certificate_find(const Raftkv__V1__User *user,
                                                   const Raftkv__V1__UserCertificate *wanted);
/* Whether it is revoked, by itself or together with all others of the user. */
bool user_certificate_is_revoked(const Raftkv__V1__User *user,
                                 const Raftkv__V1__UserCertificate *certificate);
bool user_has_revocations(const Raftkv__V1__User *user);
