/*
 * known_revocations: carries the revocations that this machine knows into the cluster that a
 * restore, a recovery or a join gives it. They go into the CRL of the machine's CA. The node
 * enforces that from its start, and passes it on to its cluster.
 */
#pragma once

#include "raftkvctl/setup/new_node.h"

/*
 * Adds what the machine's CRLs and those of --authority= revoke to a set (cluster/revoked_set.h),
 * and sorts it. Call it before any file is replaced or set aside.
 *
 * A CRL counts if `authority`, the new cluster's CA, has signed it. If the node's data is from a
 * cluster in `lineage`, the CRLs of that data count with any CA, because certificates keep their
 * terms when the CA is replaced. Both arguments may be NULL.
 */
void known_revocations_collect(const struct new_node *node, X509 *authority,
                               const struct cluster_ids *lineage, struct buffer *set);
/* Adds the set to the CRL of the machine's CA, unless that has all of it. */
[[nodiscard]] int known_revocations_save(struct task *task, const struct buffer *set);
