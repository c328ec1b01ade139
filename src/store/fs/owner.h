/* owner: as which user the node and the tools work on a data directory. */
#pragma once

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
