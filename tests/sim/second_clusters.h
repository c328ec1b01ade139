/*
 * Second clusters: a machine boots without its disk, and starts a node with Bootstrap=yes. That
 * node runs on the spare machine, at the address of the original, and the oracle ignores it.
 */
#pragma once

#include "machine.h"

/* Crashes the machine, and starts the second cluster in its place. */
void second_clusters_start(struct machine *original);
void second_clusters_stop(void);
/* Ends the second cluster if it is at the address of this machine, which is about to start. */
void second_clusters_make_way(const struct machine *original);
/* Checks a machine that runs a second cluster, after it has received a hello that was meant for the
 * member `expected`. */
void second_clusters_check_call(const struct machine *machine, const struct peer *expected);
/* Checks a machine whose link has failed. */
void second_clusters_check_refusal(const struct machine *machine, const struct failure *failure);
/* Checks a machine with `second_cluster` at the end of its turn. */
void second_clusters_look(struct machine *machine);
