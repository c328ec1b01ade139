#include "offline/revision.h"

#include <stdbool.h>

#include "base/limits.h"

#define SECOND UINT64_C(1000000)
#define CLOCK_START (1735689600 * SECOND) /* 2025-01-01 UTC */
#define CLOCK_END (3976214400 * SECOND)   /* 2096-01-01 UTC: revisions stay below 2^51 */
#define CLOCK_SKEW (60 * SECOND)          /* tolerated between two machines */

/* 0: the time is out of range. */
static uint64_t revision_at(uint64_t time_us) {
    return time_us > CLOCK_START && time_us < CLOCK_END ? time_us - CLOCK_START : 0;
}

static enum revision_doubt find_doubt(uint64_t last, uint64_t at_backup, uint64_t at_present) {
    if (at_present == 0)
        return REVISION_CLOCK_OUT_OF_RANGE;
    if (at_backup > at_present + CLOCK_SKEW)
        return REVISION_CLOCK_BEFORE_BACKUP;
    /* A cluster that was ahead of the clock at the time of the backup may have stayed ahead. */
    if (last >= at_present || (at_backup > 0 && last > at_backup + CLOCK_SKEW))
        return REVISION_DATA_AHEAD_OF_CLOCK;
    return REVISION_NO_DOUBT;
}

static uint64_t higher(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

struct revision_choice revision_choose(const struct revision_options *options, uint64_t revision,
                                       uint64_t taken) {
    uint64_t last = higher(revision, options->later_revision);
    uint64_t at_present = revision_at(options->now_us);
    uint64_t at_backup = revision_at(higher(taken, options->later_time) * SECOND);
    struct revision_choice choice = {
        .revision = higher(at_present, options->minimum),
        .doubt = find_doubt(last, at_backup, at_present),
    };
    /* Even a wrong clock advances, which puts a second restore above the first. */
    bool age_known = at_backup > 0 && at_backup <= at_present;
    uint64_t elapsed = age_known ? at_present - at_backup : options->now_us % RESTORED_REVISION_MIN;

    if (choice.doubt != REVISION_NO_DOUBT)
        choice.revision = higher(choice.revision, last + RESTORED_REVISION_MIN + elapsed);
    return choice;
}
