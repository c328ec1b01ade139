/* trickles: in a fifth of the seeds, the links to one machine at a time become so slow that
 * ordinary messages arrive in parts. The leadership is often transferred meanwhile. */
#pragma once

#include <stdint.h>

void trickles_start(uint64_t seed);
void trickles_stop(void);
