/* replaced_clusters: a member learns from the others which clusters its own replaces. */
#pragma once

/* Call when all faults have stopped. It restarts a follower. */
void replaced_clusters_check(void);
