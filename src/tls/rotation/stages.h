/* stages: writes the files of a rotation. */
#pragma once

#include "tls/certificates/files.h"
#include "tls/rotation/rotation.h"

[[nodiscard]] int rotation_save(const struct rotation *rotation, const char *directory,
                                enum certificate_kind kind, struct failure *failure);
[[nodiscard]] int rotation_delete(const char *directory, struct failure *failure);
/* Whether the file `rotation` in a node's directory is only a stray copy of the CA's key. That is
 * so if the rotation is finished, or if the CA's directory no longer has a key. */
bool rotation_is_obsolete(const char *node, const char *authority);

/* Checks that the files in the directories of a node and its CA authorize a packed rotation, and
 * then updates those files. It can be repeated after a crash. */
[[nodiscard]] int rotation_install(struct bytes packed, const char *node, const char *authority,
                                   struct failure *failure);
/* If the CA `from` has issued tls.crt, replaces it with a certificate from the CA `to`, for the
 * same key and name. */
[[nodiscard]] int certificate_move(const char *directory, enum certificate_kind kind,
                                   const X509 *from, const struct authority *to,
                                   uint64_t lifetime_ms, struct failure *failure);
/* Calls certificate_move(), from the old CA of a rotation to its new one. */
[[nodiscard]] int rotation_recertify(const struct rotation *rotation, const char *directory,
                                     enum certificate_kind kind, struct failure *failure);
