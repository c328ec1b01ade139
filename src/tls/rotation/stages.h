/* stages: writes the files of a rotation. */
#pragma once

#include "tls/certificates/files.h"
#include "tls/rotation/rotation.h"

int rotation_save(const struct rotation *rotation, const char *directory,
                  enum certificate_kind kind, struct failure *failure);

/* Authorizes a packed rotation by the files in the directories of a node and its CA, and then
 * changes them. It can be repeated after a crash. */
int rotation_install(struct bytes packed, const char *node, const char *authority,
                     struct failure *failure);
/* Replaces tls.crt with one of the new CA if it is of the old one, for the same key and name. */
int rotation_recertify(const struct rotation *rotation, const char *directory,
                       enum certificate_kind kind, struct failure *failure);
