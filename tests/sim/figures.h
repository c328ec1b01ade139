/* figures: how much was simulated, of one seed, and of all of a run across their processes. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum figure {
    FIGURE_SECONDS, /* of virtual time */
    FIGURE_EVENTS,
    FIGURE_MESSAGES,
    FIGURE_ENTRIES, /* committed */
    FIGURE_ACKNOWLEDGED,
    FIGURE_REFUSED,
    FIGURE_UNKNOWN,
    FIGURE_READS,
    FIGURE_HELD_READS, /* of revisions that had been compacted */
    FIGURE_TRANSACTIONS,
    FIGURE_CONDITIONS,
    FIGURE_LEASES,
    FIGURE_AGAIN, /* writes of sessions that were sent again */
    FIGURE_WATCHES,
    FIGURE_WATCHED, /* changes */
    FIGURE_CRASHES,
    FIGURE_PARTITIONS,
    FIGURE_PAUSES,
    FIGURE_CLOCKS,
    FIGURE_DAMAGED,
    FIGURE_STRAYS, /* messages that were lost, repeated, or late */
    FIGURE_FULL,
    FIGURE_SHORT_WRITES,
    FIGURE_FAILED, /* writes and syncs */
    FIGURE_CHANGES,
    FIGURE_ANNOUNCEMENTS, /* of nodes that have moved or want to join */
    FIGURE_ACCEPTED,
    FIGURE_WIPES,
    FIGURE_MOVES,
    FIGURE_COPIES,    /* of machines, beside the original */
    FIGURE_OLD_DISKS, /* that were put back */
    FIGURE_STOPS,
    FIGURE_CUTS,
    FIGURE_INSTALLS,
    FIGURE_TABLE_FLUSHES, /* that are not part of a cut */
    FIGURE_SEEDS,
    FIGURE_IMAGE_SEEDS,
    FIGURE_IMAGE_SEEDS_EXCUSED,
    /* Seeds that needed each excuse. All but the first occur only with images. */
    FIGURE_EXCUSED_STRAY,
    FIGURE_EXCUSED_FORK,
    FIGURE_EXCUSED_MEMBER,
    FIGURE_EXCUSED_LISTS,
    FIGURE_EXCUSED_PROMOTION,
    FIGURE_EXCUSED_REMOVALS,
    FIGURE_COUNT
};

struct figures {
    uint64_t count[FIGURE_COUNT];
};

/* A sum that processes which are forked from here on share; zero. */
struct figures *figures_share(void);
/* From any process that shares it. */
void figures_add(struct figures *sum, const struct figures *more);
/* In one line, without its end. */
void figures_print(const struct figures *figures);
