/*
 * replaced: the file replaced.crt, which lets a user catch up with missed rotations. In a CA's
 * directory, it has the earlier CAs and their CRLs. In a user's, it has the CAs that are still to
 * be removed from ca.crt.
 */
#pragma once

#include "tls/certificates/files.h"
#include "tls/certificates/trust.h"

/* Loads replaced.crt. The result is empty if the file does not exist, and needs trust_deinit() even
 * after a failure. */
int replaced_load(const char *directory, struct trust *replaced, struct failure *failure);
/* Adds a CA with its CRLs from the directory's ca.crl, unless replaced.crt already has that CA. */
int replaced_add(const char *directory, enum certificate_kind kind, X509 *authority,
                 struct failure *failure);
