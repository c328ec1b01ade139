/*
 * holds: in a fifth of the seeds, readers hold a revision on one node and list it repeatedly, as
 * the etcd port does for a large Txn. History compaction must not make these lists fail.
 */
#pragma once

#include "machine.h"

void holds_start(uint64_t seed);
void holds_stop(void);
/* Releases the holds on a machine that has died. */
void holds_lose(struct machine *machine);
/* Whether a node still pins a past revision. */
bool holds_remain(void);
/* The number of successful reads of a revision that had been compacted. */
uint64_t holds_count(void);
