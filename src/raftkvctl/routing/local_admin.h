/* local_admin: gives root a temporary certificate on a machine that init or join has set up.
 *
 * Root may have no certificate there, or one that the cluster refuses. Most commands can use D-Bus
 * instead, but some need TCP or another member. Those commands use the CA's key, which root can
 * read, to sign a certificate for the user admin. That certificate's key never leaves the memory of
 * the process. */
#pragma once

#include "raftkvctl/transport/login.h"
#include "tls/certificates/certificates.h"

bool local_admin_is_available(void);
/* Whether `directory`, which may be NULL, is root's own, and has the certificate that init or join
 * has made for root on this machine. */
bool local_admin_is_from_set_up(const char *directory);
/*
 * Checks whether root's admin certificate in `directory` is revoked or not valid yet. If so,
 * returns a phrase for a message, such as "has been revoked", and otherwise NULL.
 *
 * The check applies only if this machine is a member, `directory` is root's own, and the
 * certificate is for that member's cluster. In all other cases, including a NULL `directory`, the
 * result is NULL.
 */
const char *local_admin_find_defect(const char *directory);

/* If root's admin certificate in `directory` is not valid yet and has no spare, tries to replace it
 * with one that is valid now. This applies in the same cases as local_admin_find_defect(). */
void local_admin_renew_early(const char *directory);

/* Sets up `login` to connect as the user admin, with a temporary certificate, provided that this
 * machine's CA can sign one. Servers are then verified against the ca.crt of the local node named
 * `node`. */
void local_admin_enable(struct login *login, const char *node);
