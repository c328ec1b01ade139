/* replaced_clusters: checks that a member learns from the others which clusters its own cluster has
 * replaced. */
#pragma once

/* Call when all faults have stopped. It restarts a follower. */
void replaced_clusters_check(void);
