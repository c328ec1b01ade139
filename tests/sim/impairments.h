/* Checks the cluster's availability when a disk is slow or hangs, or a member's data differs. */
#pragma once

#include <stdint.h>

/* Runs these checks, in a quarter of the seeds. The cluster must be idle, and all nodes must
 * agree. */
void impairments_check(uint64_t seed);
/* Checks Leadership=avoid, in an eighth of the seeds. Call it last, so that it does not affect the
 * other checks of those seeds. */
void impairments_check_tie_breakers(uint64_t seed);
