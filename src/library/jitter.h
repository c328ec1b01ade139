/* jitter: randomness that keeps clients from acting in step. It is not fit for secrets. */
#pragma once

#include <stdint.h>

/* From 0 to limit - 1. */
uint32_t random_below(uint32_t limit);
/* From three to five quarters of the value. */
uint32_t jitter(uint32_t value);
/* Milliseconds to wait after a failure that follows `earlier` ones: 50, doubled for each of those
 * up to `max_ms`, less up to a quarter. */
uint32_t backoff(unsigned earlier, uint32_t max_ms);
