#include "base/allocator.h"

#include <malloc.h>

#include "base/memory.h"

enum {
    MAPPED_MIN = 12 * 1024 * 1024, /* larger allocations use mmap; every message is smaller */
    KEPT_MAX = 16 * 1024 * 1024,   /* how many free bytes malloc keeps at the end of an arena */
    TRIGGER_SIZE = 128 * 1024,     /* freeing this much makes malloc check the end of the arena */
};

/* Sets malloc's mmap threshold, and then sets its trim threshold to `bytes`. If the mmap threshold
 * is refused, as on 32-bit systems, the trim threshold is left alone too, because setting it would
 * stop malloc from adjusting the mmap threshold dynamically. */
static bool keep_at_most(int bytes) {
    return mallopt(M_MMAP_THRESHOLD, MAPPED_MIN) == 1 && mallopt(M_TRIM_THRESHOLD, bytes) == 1;
}

void allocator_keep_freed(void) {
    keep_at_most(KEPT_MAX);
}

/* malloc_trim() shrinks only the main arena. Other arenas shrink only in free(), so this first
 * frees a block while malloc is set to keep nothing. */
void allocator_trim(void) {
    if (keep_at_most(0)) {
        void *volatile trigger = xmalloc(TRIGGER_SIZE);

        free(trigger);
        allocator_keep_freed();
    }
    malloc_trim(0);
}
