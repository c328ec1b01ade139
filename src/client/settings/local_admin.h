/* local_admin: gives root a temporary certificate on a machine that init or join has set up.
 *
 * Root may have no certificate there, or one that the cluster refuses. Most commands can use D-Bus
 * instead, but some need TCP or another member. Those commands use the CA's key, which root can
 * read, to sign a certificate for the user admin. That certificate's key never leaves the memory of
 * the process. */
#pragma once

#include "client/transport/login.h"

bool local_admin_is_available(void);
/* Returns why the cluster refuses the admin certificate in `directory`, such as "has been revoked".
 * This applies only to root's own directory on a member, and to a certificate that this cluster has
 * issued. Returns NULL in all other cases, and if `directory` is NULL. */
const char *local_admin_find_defect(const char *directory);

/* Makes the login's TCP connections present a temporary admin certificate, if the CA can sign one,
 * and trust the CAs that the local node `node` trusts. */
void local_admin_enable(struct login *login, const char *node);
