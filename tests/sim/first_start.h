/*
 * The first start of two to five machines with InitialCluster=: in any order, with crashes, pauses,
 * partitions and wiped disks. Exactly one cluster must form, and all machines must become voters.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Once in a process. A violation ends it. */
void first_start_run(uint64_t seed, bool trace);
