/* The default directories of nodes, users and the CA. Functions return as in files.h. */
#pragma once

#include "certificates/files.h"
#include "client/core/options.h"

/*
 * The value of --directory=, or the default directory of this node, user or CA. InvalidArgument:
 * there is no default for this name.
 */
int certificate_directory(const struct arguments *arguments, const struct identity *identity,
                          char **ret, struct failure *failure);
/* The directory of the signing CA. */
const char *authority_directory(const struct arguments *arguments);
