/*
 * The revision at which a restored or recovered cluster starts. Fencing tokens are revisions, so it
 * must exceed every revision that the old cluster issued, including the lost ones and those of
 * earlier restores of the same backup. These clusters have nothing in common but the clock. So the
 * first revision is derived from the time, and grows faster than a cluster writes on average.
 *
 * Until July 2027 the first revision is the number of microseconds since 2025, as in releases 0.2.0
 * and 0.3.0. It then grows by 20,000 a second, and so has 14 digits until 2061. That matters
 * because Lua's cjson keeps only 14 digits of a number.
 *
 * If the clock cannot be relied on (enum revision_doubt), the first revision is at least the sum of
 * the data's revision, 2^40, and an allowance for the backup's age. The allowance makes two
 * restores of one backup differ, because even a wrong clock advances.
 *
 * A restore from an archive uses the archive's highest revision and latest time. It does so even to
 * restore an earlier point, because clients have seen the later revisions.
 */
#pragma once

#include <stdint.h>

#include "base/revision_limit.h"

struct revision_options {
    uint64_t now_us; /* since 1970 */
    /* The lowest first revision that the administrator allows, at most REVISION_MINIMUM_MAX; 0 if
     * there is no such limit. */
    uint64_t minimum;
    /* The first revision is at least this far above the data's; at most REVISION_MINIMUM_MAX. */
    uint64_t bump;
    /* Ignore the clock: the administrator knows that no higher revision is in use. */
    bool continues;
    /* The latest revision and time that the old cluster reached after the restored data, according
     * to an archive; 0 if unknown. */
    uint64_t later_revision, later_time; /* in seconds since 1970 */
    /* The first revision must exceed this too, because a new user's ID is a revision. Users from
     * etcd are numbered from 1, so their IDs may be above the data's revision. */
    uint64_t last_user_id;
};

/* Why the clock could not be relied on. */
enum revision_doubt {
    REVISION_NO_DOUBT,
    REVISION_CLOCK_OUT_OF_RANGE, /* before 2025 or after 2095 */
    REVISION_CLOCK_BEFORE_BACKUP,
    REVISION_DATA_AHEAD_OF_CLOCK,
};

struct revision_choice {
    uint64_t revision;
    /* Unless this is REVISION_NO_DOUBT, `revision` is at least 2^40 above the data's revision, but
     * not necessarily above the revisions of other restores. */
    enum revision_doubt doubt;
    /* The bump has put `revision` ahead of the clock. Until the clock has caught up, only a restore
     * of the same data with the same bump is sure to start higher. */
    bool is_bumped;
};

/* Chooses the new cluster's first revision. `revision` is that of the data. `taken` is as in struct
 * backup_header, or 0 without a backup. */
struct revision_choice revision_choose(const struct revision_options *options, uint64_t revision,
                                       uint64_t taken);
