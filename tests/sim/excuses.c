#include "excuses.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/check.h"

enum {
    PERCENT_MAX = 10,
    BATCH_MIN = 50, /* a smaller batch would often exceed PERCENT_MAX by chance */
};

static struct figures needed;

void excuses_note(enum figure excuse) {
    check(excuse >= FIGURE_EXCUSED_STRAY && excuse < FIGURE_COUNT);
    needed.count[excuse] = 1;
    if (excuse != FIGURE_EXCUSED_STRAY)
        needed.count[FIGURE_IMAGE_SEEDS_EXCUSED] = 1;
}

void excuses_gather(struct figures *figures) {
    figures_add(figures, &needed);
}

static bool is_rare(uint64_t excused, uint64_t seeds, const char *kind) {
    if (100 * excused <= PERCENT_MAX * MAX(seeds, BATCH_MIN))
        return true;
    printf("FAILED: %" PRIu64 " of %" PRIu64 " %s have needed an excuse; the limit is %d%%.\n",
           excused, seeds, kind, PERCENT_MAX);
    return false;
}

bool excuses_are_rare(const struct figures *sum) {
    const uint64_t *count = sum->count;

    return is_rare(count[FIGURE_EXCUSED_STRAY], count[FIGURE_SEEDS], "seeds") &&
           is_rare(count[FIGURE_IMAGE_SEEDS_EXCUSED], count[FIGURE_IMAGE_SEEDS],
                   "seeds with images");
}
