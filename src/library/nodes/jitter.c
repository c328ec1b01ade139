#include "library/nodes/jitter.h"

#include <sys/param.h>
#include <sys/random.h>
#include <time.h>

enum { BACKOFF_MIN_MS = 50, DOUBLINGS_MAX = 16 };

uint32_t random_below(uint32_t limit) {
    struct timespec now;
    uint32_t bits;

    if (getrandom(&bits, sizeof bits, GRND_NONBLOCK) == sizeof bits)
        return bits % limit;
    clock_gettime(CLOCK_REALTIME, &now); /* early during boot */
    return (uint32_t)now.tv_nsec % limit;
}

uint32_t jitter(uint32_t value) {
    return value - value / 4 + random_below(value / 2 + 1);
}

uint32_t backoff(unsigned earlier, uint32_t max_ms) {
    uint32_t delay = MIN((uint32_t)BACKOFF_MIN_MS << MIN(earlier, DOUBLINGS_MAX), max_ms);

    return delay - random_below(delay / 4 + 1);
}
