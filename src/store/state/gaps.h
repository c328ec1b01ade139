/* gaps: the ranges of keys or shared records that a damaged state cannot read. */
#pragma once

#include "base/memory.h"

struct gap_bound {
    struct buffer key; /* empty: there is no bound */
    bool included;
};

struct gap {
    bool shared; /* the bounds are names of shared records, not keys */
    struct gap_bound low, high;
    char *file; /* the path of the damaged file */
};

/* Empty when zeroed. */
struct gaps {
    struct gap *items;
    size_t count;
};

/* Adds a gap, and copies the arguments. If the gap continues the last gap, that one is extended
 * instead. */
void gaps_add(struct gaps *gaps, const char *file, bool shared, struct bytes low, bool low_included,
              struct bytes high, bool high_included);
/* Whether a gap may hold a shared record whose name starts with this byte. */
bool gaps_touch_shared(const struct gaps *gaps, uint8_t kind);
void gaps_deinit(struct gaps *gaps);
