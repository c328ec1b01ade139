/* jitter: random delays that keep clients from all retrying at the same moment. The random numbers
 * are not suitable for cryptography. */
#pragma once

#include <stdint.h>

/* Returns a random number from 0 to limit - 1. */
uint32_t random_below(uint32_t limit);
/* Returns a random number between 75% and 125% of the value. */
uint32_t jitter(uint32_t value);
/* Returns the milliseconds to wait before a retry, where `earlier` is the number of earlier
 * failures: 50 for none, then 100, 200 and so on, up to `max_ms`. The result is shortened at random
 * by up to a quarter. */
uint32_t backoff(unsigned earlier, uint32_t max_ms);
