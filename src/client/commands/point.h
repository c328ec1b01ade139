/* Turns the times that commands accept in place of a revision into revisions of the cluster. */
#pragma once

#include "base/moment.h"
#include "client/core/invocation.h"

/* Returns an exit status. For a time, it asks the cluster and prints the revision as a remark. */
int point_resolve(struct invocation *invocation, struct point point, uint64_t *ret_revision);
/* The same for --revision and --from-revision. Sets `revision` and `from_revision`. */
int points_resolve(struct invocation *invocation, struct arguments *arguments);
