/* jitter: randomness that keeps clients from acting in step. It is not fit for secrets. */
#pragma once

#include <stdint.h>

/* Returns a random number from 0 to limit - 1. */
uint32_t random_below(uint32_t limit);
/* Returns a random number between 75% and 125% of the value. */
uint32_t jitter(uint32_t value);
/* Returns the milliseconds to wait before a retry. The delay starts at 50, doubles with each of the
 * `earlier` failures up to `max_ms`, and is then shortened at random by up to a quarter. */
uint32_t backoff(unsigned earlier, uint32_t max_ms);
