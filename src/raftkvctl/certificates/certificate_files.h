/* The default directories for the TLS files of nodes, users and the CA. The functions' return
 * values are described in tls/certificates/files.h. */
#pragma once

#include <sys/stat.h>

#include "raftkvctl/core/options.h"
#include "tls/certificates/files.h"

/*
 * Sets *ret to the directory for the TLS files of this node, user or CA: the value of --directory=,
 * or else the default. Fails with InvalidArgument if the name has no default directory. A user
 * without a name is the caller, whose default is as for path_in_own_home().
 *
 * The default for a node named db-1 is /etc/raftkv/db-1. If this machine has files only under the
 * spelling db_1, the default is /etc/raftkv/db_1 instead.
 */
[[nodiscard]] int certificate_directory(const struct arguments *arguments,
                                        const struct subject *identity, char **ret,
                                        struct failure *failure);
/* Sets *ret to the directory of the user's TLS files (malloc'd). `given` is a value as in
 * $RAFTKV_TLS, or NULL for the default directory. */
[[nodiscard]] int certificate_directory_of_user(const char *given, char **ret,
                                                struct failure *failure);
/* A certificate that was issued for db-1 is saved in /etc/raftkv/db-1. A node named db_1 would not
 * find it there, and would start without TLS. This function therefore creates /etc/raftkv/db_1 as a
 * symbolic link to db-1. It does nothing if db-1.conf exists, or if db_1 already has files. */
[[nodiscard]] int certificate_directory_link(const char *common_name, struct failure *failure);
/* Whether a node cannot have this name, because the directory of that name belongs to the CA or to
 * this machine's clients. */
bool certificate_name_is_reserved(const char *name);
/* The directory of the signing CA. */
const char *authority_directory(const struct arguments *arguments);

/* Replaces the supplementary and effective groups of the process with those of the file's owner. An
 * owner without an account gets only the file's group. Returns 0, or -1 and sets errno. */
[[nodiscard]] int owner_take_groups(const struct stat *owned);
