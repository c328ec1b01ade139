/*
 * expired_authority: the way back after the CA has expired. Each member extends its own copy of the
 * CA's certificate, so that the members can connect again, and replace it.
 */
#pragma once

#include "client/setup/new_node.h"

/* Changes the files of the CA, the nodes and root. `own_directory` may be NULL. */
int expired_authority_extend(struct new_node *node, const char *own_directory);
/* Has the node load those files, or sets the task's `awaits`. Then adds the members that have not
 * done so to the survey. */
int expired_authority_load(struct new_node *node);
