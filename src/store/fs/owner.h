/* owner: as which user the node and the tools work on a data directory. */
#pragma once

#include <stdbool.h>

#include "base/error.h"

/*
 * Root becomes the owner of the data in the directory at the path; where there is none yet, of the
 * directory, or of the one that it is made in, for the rest of the process: so what is written belongs to the user
 * of the service, and links that this user has made lead nowhere where it may not go. Others stay
 * who they are. ERROR_INTERNAL with the reason, also when that user may not read and write a file
 * in the directory.
 */
int owner_become(const char *path, struct failure *failure);
/* The same without checking the files. */
int owner_become_reader(const char *path, struct failure *failure);
/* As owner_become(), but it never makes root fail: root stays root if the owner cannot use the
 * files, and may otherwise call owner_act_as_root(). */
int owner_try_to_become(const char *path, struct failure *failure);
/* Undoes owner_try_to_become(), except that the supplementary groups stay dropped. */
void owner_return_to_root(void);
/* Lets the calling thread open files as root, or ends that. Does nothing in any other case. */
void owner_act_as_root(bool as_root);
