/*
 * replaced: the file replaced.crt, which lets a user catch up with missed rotations. In a CA's
 * directory, it has the earlier CAs and their CRLs. In a user's, it has the CAs that are still to
 * be removed from ca.crt.
 *
 * A user's machine must stop trusting a replaced CA even if it misses the end of the rotation. It
 * cannot count on the nodes to name that CA later, because they report only their latest rotation.
 * So when the machine adds a new CA to its ca.crt, it notes the old CA in replaced.crt. It removes
 * the noted CA from ca.crt as soon as a node's answer shows that the cluster no longer uses that
 * CA.
 *
 * On a member's machine, root may still have a client certificate of a CA that was replaced several
 * rotations ago. So the member keeps all replaced CAs, with their CRLs, in authority/replaced.crt.
 * Root can thus still exchange the old certificate for a current one, unless the old certificate
 * was revoked.
 */
#pragma once

#include "tls/certificates/files.h"
#include "tls/certificates/trust.h"

/* Loads replaced.crt. The result is empty if the file does not exist, and needs trust_deinit() even
 * after a failure. */
[[nodiscard]] int replaced_load(const char *directory, struct trust *replaced,
                                struct failure *failure);
/* Adds a CA with its CRLs from the directory's ca.crl, unless replaced.crt already has that CA. */
[[nodiscard]] int replaced_add(const char *directory, enum certificate_kind kind, X509 *authority,
                               struct failure *failure);
