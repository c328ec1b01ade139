/* local_admin: gives root a temporary certificate on a machine that init or join has set up.
 *
 * Root may have no certificate there, or one that the cluster refuses. Most commands can use D-Bus
 * instead, but some need TCP or another member. Those commands use the CA's key, which root can
 * read, to sign a certificate for the user admin. That certificate's key never leaves the memory of
 * the process.
 *
 * Root administers the cluster because its machine is a member. So that certificate and the one in
 * root's home directory name the machine's node, and the nodes revoke them when they remove it. The
 * certificates claim to follow the last such revocation that the machine knows. A removed machine
 * never learns of its own, whereas a later member of that name does when it joins. So no clock is
 * involved, and root regains its access if a member's machine is revoked by mistake. */
#pragma once

#include "raftkvctl/transport/login.h"
#include "tls/certificates/certificates.h"

bool local_admin_is_available(void);
/* If `directory` is root's own, and has a renewable certificate for admin from this machine's CA,
 * makes that name the machine's node, with current terms. `directory` may be NULL. */
void local_admin_name_machine(const char *directory);
/* Returns the descriptor of an in-memory copy of root's certificate that names no node, or -1 if it
 * names none. With that copy, a removed machine can revoke the certificate's key. */
int local_admin_open_without_machine(X509 *own);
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
