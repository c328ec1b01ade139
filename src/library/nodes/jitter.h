/* jitter: random delays that keep clients from all retrying at the same moment. The random numbers
 * are not suitable for cryptography. */
#pragma once

#include <stdint.h>

/* Returns a random number from 0 to limit - 1. */
uint32_t random_below(uint32_t limit);
/* Returns a random number between 75% and 125% of the value. */
uint32_t jitter(uint32_t value);
/* Returns the milliseconds to wait before a retry. `earlier` is the number of earlier failures. The
 * delay is 50 ms if that number is 0, and doubles with each failure, up to `max_ms`. The result is
 * then shortened at random by up to a quarter. */
uint32_t backoff(unsigned earlier, uint32_t max_ms);
