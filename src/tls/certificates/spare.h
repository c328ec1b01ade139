/*
 * spare: keeps a user's certificate when a renewal replaces it.
 *
 * If the clocks were wrong during the renewal, the new certificate is out of date once they are
 * corrected, and its holder could not connect to get another. A client therefore presents the spare
 * certificate while only that one is valid. Both have the same key, name and CA.
 */
#pragma once

#include "tls/certificates/certificates.h"

/* Loads the spare of `own`, which is the certificate in the file `path`. Returns NULL if there is
 * none, or if it was left behind by an unrelated certificate. */
X509 *spare_load(const char *path, X509 *own);
/* Returns the certificate to present now. `spare` may be NULL. */
X509 *spare_choose(X509 *own, X509 *spare);
/* Replaces `own`, the certificate in a user's directory, with `renewed`, and keeps a spare. Fails
 * as the functions of files.h do. */
[[nodiscard]] int spare_save_renewal(const char *directory, X509 *own, X509 *renewed,
                                     struct failure *failure);
