/*
 * Each log entry uses one revision. To get ahead of the clock (revision.h), the old cluster would
 * have to average more than a million entries a second, or more than 20,000 from July 2027 on.
 */
#include "offline/revision.h"

#include <sys/param.h>

#include "base/limits.h"

enum : uint64_t {
    SECOND = 1000000,
    CLOCK_START = 1735689600 * SECOND, /* 2025-01-01 UTC */
    CLOCK_SLOWS = 1814400000 * SECOND, /* 2027-07-01 UTC */
    CLOCK_END = 3976214400 * SECOND,   /* 2096-01-01 UTC */
    CLOCK_SKEW = 60 * SECOND,          /* tolerated between two machines */
    SLOW_TICK = 50,                    /* microseconds */
};

/* Converts a time to a revision. Returns 0 if the time is out of range. */
static uint64_t revision_at(uint64_t time_us) {
    uint64_t fast = MIN(time_us, CLOCK_SLOWS);

    if (time_us <= CLOCK_START || time_us >= CLOCK_END)
        return 0;
    return fast - CLOCK_START + (time_us - fast) / SLOW_TICK;
}

static enum revision_doubt find_doubt(uint64_t last, uint64_t taken_us, uint64_t now_us) {
    bool has_time = revision_at(taken_us) > 0;

    if (revision_at(now_us) == 0)
        return REVISION_CLOCK_OUT_OF_RANGE;
    if (has_time && taken_us > now_us + CLOCK_SKEW)
        return REVISION_CLOCK_BEFORE_BACKUP;
    /* The data is ahead of the clock if its revision exceeds revision_at() of the present time, or
     * of the time of the backup. A cluster that was ahead at the time of the backup may have stayed
     * ahead. */
    if (last >= revision_at(now_us) || (has_time && last > revision_at(taken_us + CLOCK_SKEW)))
        return REVISION_DATA_AHEAD_OF_CLOCK;
    return REVISION_NO_DOUBT;
}

struct revision_choice revision_choose(const struct revision_options *options, uint64_t revision,
                                       uint64_t taken) {
    uint64_t last = MAX(MAX(revision, options->later_revision), options->last_user_id);
    uint64_t taken_us = MAX(taken, options->later_time) * SECOND;
    uint64_t at_present = revision_at(options->now_us), at_backup = revision_at(taken_us);
    struct revision_choice choice = {
        .revision = MAX(at_present, options->minimum),
        .doubt = find_doubt(last, taken_us, options->now_us),
    };
    /* If the clock cannot be relied on, `elapsed` is added to the revision. Even a wrong clock
     * advances, so a second restore starts at a higher revision than the first. */
    bool age_known = at_backup > 0 && at_backup <= at_present;
    uint64_t elapsed = age_known ? at_present - at_backup : options->now_us % RESTORED_REVISION_MIN;
    uint64_t bumped = revision + options->bump;

    if (options->continues)
        return (struct revision_choice){.revision = MAX(MAX(last + 1, bumped), options->minimum)};
    if (choice.doubt != REVISION_NO_DOUBT) {
        bumped = MAX(bumped, last + RESTORED_REVISION_MIN) + elapsed;
    } else {
        /* A bumped revision must rise with the time too. It rises at half the clock's rate, so that
         * the clock catches up, and the bump has no effect on data that is far behind it. */
        bumped += (at_present - revision) / 2;
        choice.is_bumped = bumped > at_present;
    }
    choice.revision = MAX(choice.revision, bumped);
    return choice;
}
